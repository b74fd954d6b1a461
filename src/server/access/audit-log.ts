/**
 * Records refusals, logins with rights over others, and every act upon the cluster with its result
 * (core/reports/audit-format.ts). Lines are written in batches, never by this thread. The head of the chain moves only
 * when a batch is durable.
 *
 * An act is recorded before it is executed, and is not executed if that fails. Refusals are recorded while there is
 * room, at most a hundred lines per second and fifty per minute for connections, so that a flood of refusals cannot
 * push out earlier lines. The next line contains the number of omitted ones. Main thread only.
 */
import { plainBytes } from "../../core/bytes/bytes.ts";
import {
  AUDIT_START,
  type AuditDetails,
  type AuditEvent,
  type AuditHead,
  auditHeadOf,
  auditHeadsOf,
  decodeAuditHead,
  encodeAuditHead,
  encodeAuditLine,
} from "../../core/reports/audit-format.ts";
import type { AppendFile, FoundLines } from "../../env/append-file.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { EnvelopeError, messageOf } from "../../core/errors.ts";

const WAITING_MAX = 1_024;
const BATCH_MAX = 256;
const REFUSALS_PER_SECOND = 100;
const SECOND_MS = 1_000;
const CONNECTIONS_PER_MINUTE = 50;
const MINUTE_MS = 60_000;
const BY_THE_NODE = { user: "", address: "", command: "", bucket: "" } as const;

export interface AuditOptions {
  /** Size at which a new file begins. */
  readonly fileBytesMax: number;
  /** Number of old files that are kept. */
  readonly filesKept: number;
}

interface Waiting {
  readonly event: AuditEvent;
  readonly timeMs: number;
  readonly done: ((sequence: number) => void) | null;
}

export class AuditLog {
  readonly #file: AppendFile;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #options: AuditOptions;
  #head: AuditHead;
  #waiting: Waiting[] = [];
  #isWriting = false;
  #secondMs = 0;
  #inSecond = 0;
  #minuteMs = Number.NEGATIVE_INFINITY;
  #inMinute = 0;
  #leftOut = 0;
  /** Number of lines that could not be written. */
  lostCount = 0;
  #idle: (() => void)[] = [];

  constructor(file: AppendFile, found: FoundLines, clock: Clock, log: Logger, options: AuditOptions) {
    this.#file = file;
    this.#clock = clock;
    this.#log = log;
    this.#options = options;
    const noted = found.noted === null ? null : decodeAuditHead(found.noted);
    const heads = auditHeadsOf(found.lastLines);
    const isWhole = noted === null || noted.sequence === 0 || heads.some((head) => isSame(head, noted));
    // Continues after the existing lines, which leaves the gap in the chain visible.
    this.#head = isWhole ? headOf(heads.at(-1), found.firstLine) : noted;
    if (!isWhole) log.error("the end of the audit log is missing or was replaced", { expected: noted.sequence });
  }

  /** The end of the chain, to be noted elsewhere. */
  get head(): AuditHead {
    return this.#head;
  }

  /** Records that a node begins to write, and logs the end of the chain. */
  start(node: string): void {
    this.#add({ ...BY_THE_NODE, event: "start", command: "node", outcome: node }, null);
    this.#tellHead();
  }

  /** Records the event if there is room. */
  note(event: AuditEvent): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#secondMs >= SECOND_MS) {
      this.#secondMs = nowMs;
      this.#inSecond = 0;
    }
    // Refusals must not hide logins and the results of acts.
    const isRefusal = event.event !== "login" && event.event !== "ended";
    if (isRefusal) this.#inSecond += 1;
    const isWithinRate = !isRefusal || this.#inSecond <= REFUSALS_PER_SECOND;
    const hasRoom = isWithinRate && this.#waiting.length < (isRefusal ? WAITING_MAX / 2 : WAITING_MAX);
    if (!hasRoom) this.#leaveOut();
    else {
      if (this.#leftOut > 0) this.#add(leftOut(this.#leftOut), null);
      this.#leftOut = 0;
      this.#add(event, null);
    }
  }

  /** Records a refused connection, which anyone who reaches a port can cause. */
  noteConnection(port: string, address: string, why: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#minuteMs >= MINUTE_MS) {
      this.#minuteMs = nowMs;
      this.#inMinute = 0;
    }
    this.#inMinute += 1;
    const event = { event: "refused", user: "", address, command: "connect", bucket: "" } as const;
    if (this.#inMinute <= CONNECTIONS_PER_MINUTE) this.note({ ...event, outcome: `${port} port: ${why}` });
    else this.#leaveOut();
  }

  /** `done` gets the sequence of the line when it is durable, or 0: then the act must not be executed. */
  record(event: AuditEvent, done: (sequence: number) => void): void {
    if (this.#waiting.length >= WAITING_MAX) done(0);
    else this.#add(event, done);
  }

  /** Resolves when all lines are written. */
  async close(): Promise<void> {
    if (this.#isWriting || this.#waiting.length > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
    await this.#file.close();
    this.#tellHead();
  }

  #tellHead(): void {
    const { sequence, hash } = this.#head;
    if (sequence > 0) this.#log.info("the audit log ends here", { sequence, hash });
  }

  #leaveOut(): void {
    this.#leftOut += 1;
    this.lostCount += 1;
  }

  #add(event: AuditEvent, done: Waiting["done"]): void {
    this.#waiting.push({ event, timeMs: this.#clock.wallMs(), done });
    if (!this.#isWriting) void this.#write();
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, BATCH_MAX);
      const isRecorded = await this.#tryToWrite(batch);
      if (!isRecorded) this.lostCount += batch.length;
      const before = this.#head.sequence - batch.length;
      for (const [at, { done }] of batch.entries()) done?.(isRecorded ? before + at + 1 : 0);
    }
    this.#isWriting = false;
    for (const run of this.#idle.splice(0)) run();
  }

  async #tryToWrite(batch: readonly Waiting[]): Promise<boolean> {
    try {
      if (this.#file.size >= this.#options.fileBytesMax) await this.#rotate();
      await this.#append(batch);
      return true;
    } catch (cause) {
      const why = messageOf(cause);
      this.#log.error("the audit log cannot be written: acts upon the cluster are refused", { why });
      return false;
    }
  }

  /** The chain names the lines that may be deleted before they are deleted. */
  async #rotate(): Promise<void> {
    const { filesKept } = this.#options;
    const last = await this.#file.lastLineToRemove(filesKept);
    const first = 1 + ((last === null ? null : auditHeadOf(last))?.sequence ?? 0);
    if (first > this.#head.first) {
      const before = this.#head;
      this.#head = { ...before, first };
      const event = { ...BY_THE_NODE, event: "rotate", outcome: `lines before ${first} are deleted` } as const;
      try {
        await this.#append([{ event, timeMs: this.#clock.wallMs(), done: null }]);
      } catch (cause) {
        this.#head = before;
        throw cause;
      }
    }
    await this.#file.rotate(filesKept);
    this.#tellHead();
  }

  async #append(batch: readonly Waiting[]): Promise<void> {
    let head = this.#head;
    const lines: Uint8Array[] = [];
    for (const { event, timeMs } of batch) {
      const next = encodeAuditLine(head, timeMs, event);
      lines.push(next.line);
      head = next.head;
    }
    const isOurs = await this.#file.append(plainBytes(Buffer.concat(lines)));
    this.#head = head;
    if (!isOurs) this.#log.error("the audit log was changed by others; audit verify tells what is missing");
    await this.#file.note(encodeAuditHead(head));
  }
}

/**
 * The last line of an earlier version does not tell where the log begins, so it begins with the oldest existing line.
 */
function headOf(last: AuditHead | undefined, firstLine: Uint8Array | null): AuditHead {
  if (last === undefined || last.first > 0) return last ?? AUDIT_START;
  const oldest = firstLine === null ? null : auditHeadOf(firstLine);
  return { ...last, first: oldest?.sequence ?? last.sequence };
}

function isSame(one: AuditHead, other: AuditHead): boolean {
  return one.sequence === other.sequence && one.hash === other.hash;
}

function leftOut(count: number): AuditEvent {
  const outcome = `${count} lines left out, for there were too many`;
  return { event: "denied", user: "", address: "", command: "", bucket: "", outcome };
}

// An act whose line is in the audit log, until its result is recorded too.

/** Errors quote arguments, and a misplaced argument may be a password. */
const QUOTED = /'.*'/s;

export class RecordedAct {
  readonly #audit: AuditLog | null;
  readonly #event: AuditEvent;
  readonly #sequence: number;
  #isBegun = false;
  #isOver = false;
  #made: AuditDetails = {};

  /** `audit` null: nothing is recorded here. */
  constructor(audit: AuditLog | null, event: AuditEvent, sequence: number) {
    this.#audit = audit;
    this.#event = event;
    this.#sequence = sequence;
  }

  /** Adds what the act has created, such as the id of a token. */
  add(made: AuditDetails): void {
    this.#made = { ...this.#made, ...made };
  }

  /** The act begins. */
  begin(): void {
    this.#isBegun = true;
  }

  /** The client has disconnected. An act that has begun continues. */
  abandon(): void {
    if (!this.#isBegun) this.end("not done, for the client had gone");
  }

  /** Only the first call counts. `error`: why it failed; null if it succeeded. */
  end(error: string | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { details: _, ...event } = this.#event;
    const details = Object.keys(this.#made).length === 0 ? {} : { details: this.#made };
    this.#audit?.note({
      ...event,
      ...details,
      event: "ended",
      outcome: error?.replace(QUOTED, "'…'") ?? "done",
      act: this.#sequence,
    });
  }
}

export const NOT_RECORDED = new EnvelopeError("IO", "the audit log cannot be written, so this is not done");

/** Stands for an act that needs no record of its own. */
export const UNRECORDED = new RecordedAct(
  null,
  { event: "act", user: "", address: "", command: "", bucket: "", outcome: "" },
  0,
);

/**
 * Shares the main thread and the memory among a node's scripts. In each turn all quick scripts together get one slice,
 * and one slow script gets another, so the delay of other clients does not grow with the number of scripts. Slices are
 * processor time. Main thread only.
 */
import { collectIfDue, noteWork } from "../../../core/bytes/allocation.ts";
import { Random } from "../../../core/random.ts";
import { RepeatedLine } from "../../../core/text/repeated-line.ts";
import type { Wait, Waiting } from "../../../core/waiting.ts";
import type { Principal } from "../../../server/access/principal.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import type { Clock } from "../../../env/clock.ts";
import type { Logger } from "../../../env/environment.ts";
import { MicroClock } from "../../../server/port/micro-clock.ts";
import { WorkTimer } from "../../../server/port/work-timer.ts";
import type { CommandPort } from "../../../server/command-api/command-client.ts";
import type { CommandTable } from "../../../server/command-api/command-table.ts";
import type { Invocation } from "../../../server/command-api/scripting.ts";
import type { ScanCursors } from "../../../server/command-api/scan-cursors.ts";
import type { ClientPortSettings } from "../../../server/port/settings.ts";

/** The interface of the node for scripts. */
export interface ScriptHost {
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly commands: CommandTable;
  readonly cursors: ScanCursors;
  readonly maxMemoryBytes: number;
  readonly intake: { readonly roomShare: number };
  readonly messaging: { readonly channels: Pick<CommandPort["messaging"]["channels"], "publish" | "receivers"> };
  readonly settings: Pick<
    ClientPortSettings,
    | "keyBytesMax"
    | "valueBytesMax"
    | "outputBytesMax"
    | "scriptTimeMs"
    | "scriptStallMs"
    | "scriptMemoryBytes"
    | "notifyKeyspaceEvents"
  >;
}

/** A slice as a share of `scriptStallMs`. A write takes several turns, and each may have two slices. */
const SLICE_SHARE = 1 / 25;
/** All unfinished scripts may have so many times the memory of one, but not more than the node's pool. */
const MEMORY_SHARES = 4;
/** The scripts of a user with any right may hold this much together, whatever those of other users hold. */
const ASSURED_BYTES = 4 * 1024 * 1024;
/** A millisecond of a script leaves about as much garbage as this much traffic. */
const TRAFFIC_BYTES_PER_MS = 32 * 1024;
/** For shorter work the real traffic causes enough collections. */
const UNCOUNTED_MS = 0.1;

/** A job that has become slow. */
export interface SlowJob {
  readonly user: string;
  /** The script that has made it slow, and its start. */
  readonly invocation: Invocation;
  readonly startedMs: number;
  isKilled: boolean;
}

export class ScriptScheduler {
  readonly host: ScriptHost;
  readonly micros: MicroClock;
  readonly random: Random;
  readonly logged: RepeatedLine;
  /** Measures the work between `start` and `stop`. */
  readonly timer: WorkTimer;
  readonly slowJobs = new Set<SlowJob>();
  /** The scripts whose last reply was long, and its size. */
  readonly longReplies = new WeakMap<object, number>();
  /** The memory of paused and waiting scripts, in total and by user. */
  #heldBytes = 0;
  readonly #heldBy = new Map<string, number>();
  #isOverdraftTaken = false;
  readonly #waitingForOverdraft: (() => void)[] = [];
  readonly #quick: (() => void)[] = [];
  readonly #slow: (() => void)[] = [];
  #spentMs = 0;
  #isTurnDue = false;

  constructor(host: ScriptHost) {
    const { clock, log } = host;
    this.host = host;
    this.micros = new MicroClock(host.coordinator, clock);
    this.random = new Random(clock.wallMs() ^ (clock.monotonicMs() * 1e6));
    this.logged = new RepeatedLine(clock, log, "info", "script log");
    this.timer = new WorkTimer(clock);
  }

  get hasTime(): boolean {
    return this.#spentMs < this.#sliceMs;
  }

  /** Counts the memory of a user's script that begins to wait; a negative number when it continues. */
  hold(user: string, byteCount: number): void {
    const ofUser = (this.#heldBy.get(user) ?? 0) + byteCount;
    this.#heldBytes += byteCount;
    if (ofUser > 0) this.#heldBy.set(user, ofUser);
    else this.#heldBy.delete(user);
  }

  /** Whether a script that holds so many bytes may continue. */
  hasMemoryFor(principal: Principal, byteCount: number): boolean {
    const { settings, coordinator, intake } = this.host;
    const { scriptMemoryBytes } = settings;
    const bytesMax = intake.roomShare * Math.min(MEMORY_SHARES * scriptMemoryBytes, coordinator.memory.capacityBytes);
    if (this.#heldBytes <= Math.max(bytesMax, byteCount)) return true;
    return principal.hasRights && (this.#heldBy.get(principal.name) ?? 0) <= Math.min(ASSURED_BYTES, scriptMemoryBytes);
  }

  /** Waits in turn for the right to overdraw the memory of scripts. The other scripts give way to its holder. */
  *takeOverdraft(): Waiting {
    if (this.#isOverdraftTaken) yield (resume) => this.#waitingForOverdraft.push(resume);
    this.#isOverdraftTaken = true;
  }

  returnOverdraft(): void {
    const next = this.#waitingForOverdraft.shift();
    if (next === undefined) this.#isOverdraftTaken = false;
    else this.host.clock.soon(next);
  }

  /** Work begins. */
  start(): void {
    this.timer.start();
  }

  isSliceOver(): boolean {
    return this.timer.hasWorked(this.#sliceMs - this.#spentMs);
  }

  /** Returns the processor time of the work. */
  stop(): number {
    const durationMs = this.timer.workedMs();
    this.#spentMs += durationMs;
    if (durationMs > UNCOUNTED_MS) noteWork(durationMs * TRAFFIC_BYTES_PER_MS);
    return durationMs;
  }

  /** For work that holds locks and cannot pause. */
  extendSlice(): void {
    this.#spentMs = this.#sliceMs - this.host.settings.scriptStallMs / 2;
  }

  endSlice(): void {
    this.#spentMs = this.#sliceMs;
  }

  nextSlice(isSlow: boolean): Wait {
    return (resume) => {
      (isSlow ? this.#slow : this.#quick).push(resume);
      this.#turnSoon();
    };
  }

  get #sliceMs(): number {
    return SLICE_SHARE * this.host.settings.scriptStallMs;
  }

  #turnSoon(): void {
    if (!this.#isTurnDue) this.host.clock.soon(() => this.#turn());
    this.#isTurnDue = true;
  }

  #turn(): void {
    this.#isTurnDue = false;
    collectIfDue();
    this.#spentMs = 0;
    this.#slow.shift()?.();
    this.#spentMs = 0;
    const beganMs = this.host.clock.monotonicMs();
    for (let left = this.#quick.length; left > 0 && this.hasTime; left--) {
      this.#quick.shift()?.();
      // Reading and committing count too.
      this.#spentMs = Math.max(this.#spentMs, this.host.clock.monotonicMs() - beganMs);
    }
    if (this.#quick.length + this.#slow.length > 0) this.#turnSoon();
  }
}

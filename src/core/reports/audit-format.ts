/**
 * The audit log: lines of JSON, each with the SHA-256 of the line before it, so that a line changed, left out, added or
 * moved breaks the chain at that place.
 *
 *   {"sequence":7,"time":"2026-01-02T03:04:05.678Z","event":"act","user":"ann","address":"10.0.0.7",
 *    "command":"user|set bob",
 *    "bucket":"0","outcome":"asked","details":{"roles":["clerk"]},"first":1,"previous":"<64 hexadecimal digits>"}
 *
 *   sequence   one more than that of the line before it; 1 at the very beginning
 *   details    of an act: what is granted or set; absent if there is nothing to add
 *   act        of an `ended` line alone: the sequence of the act that has ended
 *   first      the oldest line that is kept: rotation may have deleted those before it, and nothing else may have
 *   previous   SHA-256 of the line before it without its line feed; 64 zeros at the very beginning
 *
 * The chain continues over files: `audit.log` follows `audit.log.1`. Each line proves all lines before it. The end of
 * the chain is in `audit.head`, and wherever operators have noted it:
 *
 *   {"sequence":7,"hash":"<SHA-256 of line 7>","first":1}     padded to 160 bytes, to be overwritten in place
 *
 * Lines of earlier versions have no `first`: for them, lines removed at the start cannot be detected. No thread of its
 * own.
 */
import { text, utf8 } from "../bytes/bytes.ts";
import { visibleJson } from "../text/visible-text.ts";

type DetailValue = string | number | boolean | readonly DetailValue[] | { readonly [name: string]: DetailValue };
export type AuditDetails = Readonly<Record<string, DetailValue>>;

export interface AuditEvent {
  /**
   * `refused`: a connection was refused before login. `start`: a node begins to write. `rotate`: the next line is in a
   * new file, and old files may be deleted.
   */
  readonly event: "login" | "login-failed" | "denied" | "act" | "ended" | "refused" | "start" | "rotate";
  /** Empty before a login. */
  readonly user: string;
  readonly address: string;
  /** Without its arguments, except the name of its target. */
  readonly command: string;
  readonly bucket: string;
  readonly outcome: string;
  readonly details?: AuditDetails;
  readonly act?: number;
}

/** The end of a chain. */
export interface AuditHead {
  readonly sequence: number;
  /** SHA-256 of the last line, in hexadecimal. */
  readonly hash: string;
  /** The oldest line that is kept; 0 if the last line has no `first`. */
  readonly first: number;
}

export const AUDIT_START: AuditHead = { sequence: 0, hash: "0".repeat(64), first: 1 };

const HEAD_BYTES = 160;

const LINE_FEED = 0x0a;
/** Longer names are cut, so that a line stays small. */
const FIELD_LENGTH_MAX = 512;

/** An act with longer details is written without them. No catalog entry is that long, so such an act fails anyway. */
const DETAILS_LENGTH_MAX = 16 * 1024;

/** The next line, with its line feed, and the head after it. */
export function encodeAuditLine(
  head: AuditHead,
  timeMs: number,
  { event, user, address, command, bucket, outcome, details, act }: AuditEvent,
): { readonly line: Uint8Array; readonly head: AuditHead } {
  const sequence = head.sequence + 1;
  const time = new Date(timeMs).toISOString();
  const fields = { event, user, address, command, bucket, outcome };
  for (const [name, value] of Object.entries(fields)) fields[name as "user"] = value.slice(0, FIELD_LENGTH_MAX);
  const isShort = JSON.stringify(details ?? {}).length <= DETAILS_LENGTH_MAX;
  const more = { details: isShort ? details : { tooLong: true }, act, first: head.first, previous: head.hash };
  const bare = utf8(visibleJson(JSON.stringify({ sequence, time, ...fields, ...more })));
  const line = new Uint8Array(bare.length + 1);
  line.set(bare);
  line[bare.length] = LINE_FEED;
  return { line, head: { sequence, hash: hashOf(bare), first: head.first } };
}

/** The head after a line (without its line feed); null if this is no line of the log. */
export function auditHeadOf(line: Uint8Array): AuditHead | null {
  const { sequence, first } = fieldsOf(line) ?? {};
  return isSequence(sequence) ? { sequence, hash: hashOf(line), first: isSequence(first) ? first : 0 } : null;
}

/** The head after each line of `lines`. Lines of another form are skipped. */
export function auditHeadsOf(lines: Uint8Array): readonly AuditHead[] {
  const heads: AuditHead[] = [];
  for (
    let start = 0, end = lines.indexOf(LINE_FEED);
    end >= 0;
    start = end + 1, end = lines.indexOf(LINE_FEED, start)
  ) {
    const head = auditHeadOf(lines.subarray(start, end));
    if (head !== null) heads.push(head);
  }
  return heads;
}

/** The content of `audit.head`. */
export function encodeAuditHead({ sequence, hash, first }: AuditHead): Uint8Array {
  return utf8(JSON.stringify({ sequence, hash, first }).padEnd(HEAD_BYTES));
}

/** Null if the bytes are no head. */
export function decodeAuditHead(bytes: Uint8Array): AuditHead | null {
  const { sequence, hash, first } = fieldsOf(bytes) ?? {};
  const isWhole = Number.isSafeInteger(sequence) && isSequence(first) && typeof hash === "string";
  return isWhole ? { sequence: sequence as number, hash, first } : null;
}

/** A break in the chain. */
export interface AuditBreak {
  readonly file: string;
  /** Line number, from 1. */
  readonly line: number;
  readonly what: string;
}

/** Checks the chain through files, in the order in which they were written. */
export class AuditChain {
  /** Null before the first line. */
  head: AuditHead | null = null;
  readonly breaks: AuditBreak[] = [];
  lineCount = 0;
  /** Sequence of the first line found; 0 if there is none. */
  firstSequence = 0;
  readonly #noted: readonly AuditHead[];
  #beginning = { file: "", line: 1 };

  /** `noted`: heads of the chain that are known from elsewhere. */
  constructor(noted: readonly AuditHead[] = []) {
    this.#noted = noted;
  }

  /** All bytes of one file. */
  follow(file: string, bytes: Uint8Array): void {
    let start = 0;
    for (let number = 1; start < bytes.length; number++) {
      const end = bytes.indexOf(LINE_FEED, start);
      if (end < 0) {
        this.breaks.push({ file, line: number, what: "a line without an end" });
        return;
      }
      this.#take(file, number, bytes.subarray(start, end));
      start = end + 1;
    }
  }

  /** Call this after the last file. Reports lines that are missing at either end. */
  finish(): void {
    const { sequence, first } = this.head ?? AUDIT_START;
    const stated = Math.max(first, ...this.#noted.map((noted) => noted.first));
    if (stated > 0 && this.firstSequence > stated) {
      const what = `lines ${stated} to ${this.firstSequence - 1} are missing before it`;
      this.breaks.unshift({ ...this.#beginning, what });
    }
    const last = Math.max(0, ...this.#noted.map((noted) => noted.sequence));
    if (last > sequence) {
      this.breaks.push({ file: "the end", line: this.lineCount, what: `lines ${sequence + 1} to ${last} are missing` });
    }
  }

  #take(file: string, number: number, line: Uint8Array): void {
    this.lineCount += 1;
    const head = auditHeadOf(line);
    const before = this.head;
    const tell = (what: string): void => {
      this.breaks.push({ file, line: number, what });
    };
    if (head === null) return tell("no line of an audit log");
    const { sequence, hash } = head;
    if (before === null) {
      this.firstSequence = sequence;
      this.#beginning = { file, line: number };
    }
    const expected = before === null && sequence === 1 ? AUDIT_START : before;
    if (expected !== null && sequence !== expected.sequence + 1) {
      tell(`sequence ${sequence} where ${expected.sequence + 1} belongs`);
    } else if (expected !== null && fieldsOf(line)?.["previous"] !== expected.hash) {
      tell("the line before it is not the one that it followed");
    }
    if (this.#noted.some((noted) => noted.sequence === sequence && noted.hash !== hash)) {
      tell(`line ${sequence} was another one when it was noted`);
    }
    // A line of an earlier version has no `first`: keep the known start of the chain.
    this.head = { ...head, first: Math.max(head.first, before?.first ?? 0) };
  }
}

function fieldsOf(line: Uint8Array): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text(line));
    return value !== null && typeof value === "object" ? (value as Record<string, unknown>) : null;
  } catch (cause) {
    if (cause instanceof SyntaxError) return null;
    throw cause;
  }
}

function isSequence(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value > 0;
}

function hashOf(bytes: Uint8Array): string {
  return new Bun.CryptoHasher("sha256").update(bytes).digest("hex");
}

/**
 * The calls of a run's clients and the answers. Calls and returns are numbered in the order in which they happened,
 * which in one thread is the real-time order of linearizability.
 *
 * A *session* is one connection. Its operations on one key take effect in the order in which they were sent, even if
 * several are open: a read sees the writes that its connection sent before, answered or not, or something newer, and
 * never a later one. A write with an unknown outcome is ordered only while its client waited for it: it may not come
 * after an operation that was sent later and answered meanwhile.
 *
 * A read that may show older values is modelled as an ordinary read that was called earlier by its bound, in its own
 * session.
 *
 * A command of a client session (client-session.ts) is one call, however often it was sent. It takes effect once,
 * between its first call and the answer to one of its attempts. If it is sent again, later operations of its connection
 * may come before it. If its session ends first, its outcome stays unknown, but it cannot take effect any more.
 */
import type { OrderedPair } from "./linearizability.ts";
import { isRead, type KeyInput } from "./key-model.ts";

export interface Call {
  readonly bucket: string;
  readonly key: string;
  readonly input: KeyInput;
  readonly session: number;
  readonly calledAt: number;
  /** Null if unknown. */
  outcome: { readonly output: string; readonly returnedAt: number } | null;
  /** When the client stopped waiting for it. */
  forsakenAt: number;
  /** A session command with more than one attempt. */
  wasSentAgain: boolean;
  /** The call cannot take effect after this. */
  goneAt: number;
  /** The call had certainly no effect, or was a read without an answer. */
  void: boolean;
}

/** A bucket was emptied, or may have been. */
export interface Renewal {
  readonly bucket: string;
  readonly calledAt: number;
  /** Null if it is unknown whether and when it ended. */
  returnedAt: number | null;
  void: boolean;
}

export class History {
  readonly #calls: Call[] = [];
  readonly #renewals: Renewal[] = [];
  readonly #nowMs: () => number;
  /** The time of each call or return, ascending. Their numbers start at 1. */
  readonly #timesMs: number[] = [];
  #sessionCount = 0;
  #answeredCount = 0;

  /** `nowMs`: the time that measures the age of reads. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get callCount(): number {
    return this.#calls.length;
  }

  /** Calls with a known outcome. */
  get answeredCount(): number {
    return this.#answeredCount;
  }

  /** Number of buckets that were certainly emptied. */
  get renewalCount(): number {
    return this.#renewals.filter(({ returnedAt }) => returnedAt !== null).length;
  }

  newSession(): number {
    return ++this.#sessionCount;
  }

  /** The outcome is unknown until it is reported. */
  call(bucket: string, key: string, input: KeyInput, session: number): Call {
    return this.#called(bucket, key, input, session, this.#nextEvent());
  }

  /** A read that may show any value that was current within the last `staleMs`. */
  staleRead(bucket: string, key: string, input: KeyInput, staleMs: number): Call {
    this.#nextEvent();
    const sinceMs = this.#nowMs() - staleMs;
    const earlierCount = this.#timesMs.findLastIndex((ms) => ms < sinceMs) + 1;
    // It counts as called before all events within the bound, so it must show only what had returned earlier.
    return this.#called(bucket, key, input, this.newSession(), earlierCount + 0.5);
  }

  /** Numbers an event that happens now. */
  #nextEvent(): number {
    return this.#timesMs.push(this.#nowMs());
  }

  #called(bucket: string, key: string, input: KeyInput, session: number, calledAt: number): Call {
    const fate = { outcome: null, forsakenAt: Infinity, wasSentAgain: false, goneAt: Infinity, void: false };
    const call = { bucket, key, input, session, calledAt, ...fate };
    this.#calls.push(call);
    return call;
  }

  returned(call: Call, output: string): void {
    call.outcome = { output, returnedAt: this.#nextEvent() };
    this.#answeredCount += 1;
  }

  notExecuted(call: Call): void {
    call.void = true;
  }

  /** No answer will arrive any more. */
  forsaken(call: Call): void {
    call.forsakenAt = this.#nextEvent();
  }

  sentAgain(call: Call): void {
    call.wasSentAgain = true;
  }

  /** The call has taken effect, or never will. */
  gone(call: Call): void {
    this.forsaken(call);
    call.goneAt = call.forsakenAt;
  }

  renew(bucket: string): Renewal {
    const renewal = { bucket, calledAt: this.#nextEvent(), returnedAt: null, void: false };
    this.#renewals.push(renewal);
    return renewal;
  }

  renewed(renewal: Renewal): void {
    renewal.returnedAt = this.#nextEvent();
  }

  /** All calls that took effect or may have, by key. */
  keys(): readonly KeyHistory[] {
    const byName = new Map<string, KeyHistory & { readonly calls: Call[] }>();
    for (const call of this.#calls) {
      if (call.void || (call.outcome === null && isRead(call.input))) continue;
      const { bucket, key } = call;
      const name = `${bucket}/${key}`;
      const renewals = this.#renewals.filter((renewal) => renewal.bucket === bucket && !renewal.void);
      byName.getOrInsert(name, { bucket, key, renewals, calls: [] }).calls.push(call);
    }
    return [...byName.values()];
  }
}

/** The calls on one key, or one set of keys, and the renewals of its bucket. */
export interface KeyHistory {
  readonly bucket: string;
  readonly key: string;
  readonly calls: readonly Call[];
  readonly renewals: readonly Renewal[];
}

/**
 * The order in which these calls on one key must take effect, because a connection sent them in that order, or because
 * one was known to have ended before the other was sent.
 */
export function sessionOrder(
  calls: readonly Pick<Call, "session" | "outcome" | "calledAt" | "forsakenAt" | "wasSentAgain" | "goneAt">[],
): OrderedPair[] {
  const pairs: OrderedPair[] = [];
  for (const [second, later] of calls.entries()) {
    const { outcome } = later;
    for (const [first, earlier] of calls.entries()) if (earlier.goneAt < later.calledAt) pairs.push([first, second]);
    if (outcome === null) continue;
    let chained = false;
    for (let first = second - 1; first >= 0; first--) {
      const earlier = calls[first]!;
      if (earlier.session !== later.session || earlier.wasSentAgain) continue;
      if (earlier.outcome === null) {
        if (earlier.forsakenAt > outcome.returnedAt) pairs.push([first, second]);
      } else if (!chained) {
        chained = true;
        // Otherwise real time orders them.
        if (earlier.outcome.returnedAt > later.calledAt) pairs.push([first, second]);
      }
    }
  }
  return pairs;
}

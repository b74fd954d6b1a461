/**
 * Sessions and sequences for writes that must be executed once. A session permits SESSION_WINDOW unanswered writes: a
 * sequence is used only after the one lower by that number has ended. So there are several sessions, and a new one is
 * opened when the others are full.
 *
 * A session is replaced long before the cluster could forget it. After half of its lifetime it takes no new writes, and
 * after all of it its writes are not repeated any more.
 */

import type { EnvelopeError } from "../../core/errors.ts";
import { SESSION_WINDOW } from "../../core/sessions.ts";
import type { Once } from "../../wire/binary-messages.ts";
import type { CallDeadline } from "./call-deadline.ts";
import { deadlineError } from "./retry-policy.ts";

const SESSIONS_MAX = 16;

export interface SessionCalls {
  /** Passes the error of each attempt that it repeats to `onRetry`. */
  open(onRetry: (error: EnvelopeError) => void): Promise<number>;
  close(session: number): Promise<void>;
}

type Waiter = (claim: SessionClaim | EnvelopeError) => void;

/** Permission to send one write any number of times until `endsAt` (monotonic). */
export interface SessionClaim {
  readonly session: OpenSession;
  readonly once: Once;
}

export interface OpenSession {
  readonly number: number;
  readonly openedAt: number;
  /** The session's writes may be repeated until this time. */
  readonly endsAt: number;
  nextSequence: number;
  readonly busy: Uint8Array;
  busyCount: number;
}

export class Sessions {
  readonly #calls: SessionCalls;
  readonly #ttlMs: number;
  /** Sessions for new writes. */
  #sessions: OpenSession[] = [];
  /** Sessions without new writes, until their last write has ended. */
  readonly #retired = new Set<OpenSession>();
  readonly #waiters = new Set<Waiter>();
  #isOpening = false;
  /** The last refusal of the session that is being opened. The errors of its waiters name it. */
  #refusal: EnvelopeError | null = null;

  constructor(calls: SessionCalls, ttlMs: number) {
    this.#calls = calls;
    this.#ttlMs = ttlMs;
  }

  /** Null after the timeout. An error if no session could be opened. */
  async acquire(deadline: CallDeadline): Promise<SessionClaim | EnvelopeError | null> {
    const claim = this.claim();
    if (claim !== null) return claim;
    let waiter: Waiter | null = null;
    const outcome = await deadline.until<SessionClaim | EnvelopeError>((finish) => {
      waiter = finish;
      this.#waiters.add(waiter);
      this.#openAnother();
    });
    if (waiter !== null) this.#waiters.delete(waiter);
    return outcome;
  }

  /** The error of a write for which `acquire` has returned null. */
  lateError(deadline: CallDeadline): EnvelopeError {
    return deadlineError(deadline, false, this.#refusal);
  }

  /** The write has ended and will not be repeated. */
  release({ session, once }: SessionClaim): void {
    session.busy[once.sequence % SESSION_WINDOW] = 0;
    session.busyCount -= 1;
    if (this.#retired.has(session)) this.#closeIfDone(session);
    this.#serve();
  }

  /**
   * A shard has refused the session. After a move or a growth the other shards still have it, so it is closed when its
   * last write has ended. Call this before `release`.
   */
  gone(session: OpenSession): void {
    if (this.#sessions.includes(session)) this.#retired.add(session);
    this.#sessions = this.#sessions.filter((other) => other !== session);
  }

  /** Closes all sessions. `acquire` must not be called afterwards. */
  async close(): Promise<void> {
    const sessions = [...this.#sessions, ...this.#retired];
    this.#sessions = [];
    this.#retired.clear();
    await Promise.all(sessions.map((session) => this.#calls.close(session.number)));
  }

  /** Null if `acquire` would have to wait. */
  claim(): SessionClaim | null {
    this.#retireOld();
    for (const session of this.#sessions) {
      const sequence = session.nextSequence;
      const place = sequence % SESSION_WINDOW;
      if (session.busy[place] !== 0) continue;
      session.busy[place] = 1;
      session.busyCount += 1;
      session.nextSequence += 1;
      return { session, once: { session: session.number, sequence } };
    }
    return null;
  }

  #retireOld(): void {
    const oldest = performance.now() - this.#ttlMs / 2;
    if (!this.#sessions.some((session) => session.openedAt < oldest)) return;
    const old = this.#sessions.filter((session) => session.openedAt < oldest);
    this.#sessions = this.#sessions.filter((session) => session.openedAt >= oldest);
    for (const session of old) {
      this.#retired.add(session);
      this.#closeIfDone(session);
    }
  }

  #closeIfDone(session: OpenSession): void {
    if (session.busyCount > 0) return;
    this.#retired.delete(session);
    void this.#calls.close(session.number);
  }

  #serve(): void {
    for (const waiter of this.#waiters) {
      const claim = this.claim();
      if (claim === null) {
        this.#openAnother();
        return;
      }
      this.#waiters.delete(waiter);
      waiter(claim);
    }
  }

  #openAnother(): void {
    if (this.#isOpening || this.#sessions.length >= SESSIONS_MAX) return;
    this.#isOpening = true;
    const openedAt = performance.now();
    const onRetry = (error: EnvelopeError): void => {
      // Any other error says that something may have been executed, which is not true of the waiting writes.
      if (error.retry === "safe") this.#refusal = error;
    };
    this.#calls.open(onRetry).then(
      (number) => {
        this.#isOpening = false;
        this.#refusal = null;
        const endsAt = openedAt + this.#ttlMs;
        const busy = new Uint8Array(SESSION_WINDOW);
        this.#sessions.push({ number, openedAt, endsAt, nextSequence: 1, busy, busyCount: 0 });
        this.#serve();
      },
      (error: EnvelopeError) => {
        this.#isOpening = false;
        // Each waiter has a timeout of its own.
        if (error.code === "DEADLINE_EXCEEDED" && this.#waiters.size > 0) return this.#serve();
        this.#refusal = null;
        const waiters = [...this.#waiters];
        this.#waiters.clear();
        for (const waiter of waiters) waiter(error);
      },
    );
  }
}

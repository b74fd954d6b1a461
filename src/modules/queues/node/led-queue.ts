/**
 * One queue at the leader of its shard. It tells waiting nodes when jobs are due, and takes back the jobs whose leases
 * have ended. It knows two times, each a lower bound that the writes of the queue lower. It reads the shard only when
 * one of them has come, so an idle queue costs nothing. Main thread only.
 */
import { awaitedValue, resultOf } from "../../../cluster/api/request.ts";
import { Write } from "../../../cluster/api/write.ts";
import type { ShardGroup } from "../../../cluster/group/shard-group.ts";
import type { ModuleHost } from "../../../cluster/node-module.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { awaited, runCatching, type Waiting } from "../../../core/waiting.ts";
import type { Timer } from "../../../env/clock.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import { entryKey, Stage, timedPlace, timeOfPlace } from "../../../record/job-format.ts";
import { type Done, errorResult, integerResult, OK, orThrow, type Result } from "../../../record/result.ts";
import { encodeTransaction } from "../../../record/transaction-format.ts";
import {
  type FoundJob,
  inTransactions,
  jobsIn,
  type KeySpan,
  type Move,
  type Page,
  pageOf,
  scanOf,
} from "./job-steps.ts";

/** A waiting node learns the number of due jobs up to this one. */
export const DUE_COUNT_MAX = 64;
const NONE_DUE = integerResult(0);

const SWEPT_PAGE_JOBS = 256;
const RETRY_MS = 1_000;
/** A timer follows a jump of the clock after at most this time. */
const SLEEP_MS_MAX = 10_000;
const LEASE_ENDED = "the lease has ended before its worker reported an outcome";

export class LedQueue {
  /** Whether a node has asked about it since its gate last looked. */
  isUsed = true;
  readonly #host: Pick<ModuleHost, "node" | "dispatcher">;
  readonly #group: ShardGroup;
  readonly #bucket: number;
  readonly #queue: string;
  readonly #waiters = new Map<Done, Timer>();
  /** No job is due before this time, and no lease ends before that one. */
  #dueMs = 0;
  #leaseEndMs: number;
  #timer: Timer | null = null;
  #isWorking = false;
  #isEnded = false;

  /** It looks for ended leases at `firstSweepMs`, or when a lease ends that it has seen begin. */
  constructor(
    host: Pick<ModuleHost, "node" | "dispatcher">,
    group: ShardGroup,
    bucket: number,
    queue: string,
    firstSweepMs: number,
  ) {
    this.#host = host;
    this.#group = group;
    this.#bucket = bucket;
    this.#queue = queue;
    this.#leaseEndMs = host.node.settings.isReadOnly === true ? Infinity : firstSweepMs;
  }

  get isIdle(): boolean {
    return this.#waiters.size === 0 && !this.#isWorking && this.#leaseEndMs === Infinity;
  }

  /** Answers with the number of due jobs as soon as there are any, or with 0 after `waitMs`. */
  wait(waitMs: number, answer: Done): void {
    this.isUsed = true;
    if (waitMs === 0) answer(NONE_DUE);
    else {
      const timer = this.#host.node.time.after(waitMs, () => {
        this.#waiters.delete(answer);
        answer(NONE_DUE);
      });
      this.#waiters.set(answer, timer);
    }
    this.#schedule();
  }

  /** A write is being admitted that may make a job due at this time. */
  noteDue(timeMs: number): void {
    if (timeMs >= this.#dueMs) return;
    this.#dueMs = timeMs;
    if (this.#waiters.size > 0) this.#schedule();
  }

  /** A write is being admitted that may begin a lease with this end. */
  noteLease(endMs: number): void {
    if (endMs >= this.#leaseEndMs) return;
    this.#leaseEndMs = endMs;
    this.#schedule();
  }

  /** The waiting nodes ask again, and so find the next leader or the bucket's new id. */
  end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#answerAll(NONE_DUE);
  }

  #schedule(): void {
    if (this.#isWorking || this.#isEnded) return;
    const { time } = this.#host.node;
    const sleepMs = Math.min(this.#leaseEndMs, this.#waiters.size > 0 ? this.#dueMs : Infinity) - time.wallMs();
    this.#timer?.cancel();
    this.#timer = null;
    if (sleepMs <= 0) {
      this.#isWorking = true;
      // The write that has caused this is not in the log yet.
      time.soon(() => runCatching(this.#work(), (failure) => this.#worked(failure)));
    } else if (sleepMs < Infinity) this.#timer = time.after(Math.min(sleepMs, SLEEP_MS_MAX), () => this.#schedule());
  }

  #worked(failure: unknown): void {
    this.#isWorking = false;
    if (failure instanceof EnvelopeError) {
      this.#dueMs = 0;
      this.#leaseEndMs = this.#host.node.time.wallMs() + RETRY_MS;
      this.#answerAll(failure.code === "FENCED" ? NONE_DUE : errorResult(failure.code, failure.message));
    }
    this.#schedule();
  }

  *#work(): Waiting {
    const { time } = this.#host.node;
    if (this.#leaseEndMs <= time.wallMs()) yield* this.#sweep();
    if (this.#waiters.size === 0 || this.#dueMs > time.wallMs()) return;
    this.#dueMs = Infinity;
    const page = yield* this.#scan({ prefix: entryKey(this.#queue, Stage.waiting) }, DUE_COUNT_MAX);
    const times = jobsIn(page).map(({ place }) => timeOfPlace(place));
    const nowMs = time.wallMs();
    const dueCount = times.filter((timeMs) => timeMs <= nowMs).length;
    this.#dueMs = Math.min(this.#dueMs, ...times);
    if (dueCount > 0) this.#answerAll(integerResult(dueCount));
  }

  /** Takes back the jobs whose leases have ended, and finds the next end. */
  *#sweep(): Waiting {
    const { node, dispatcher } = this.#host;
    const prefix = entryKey(this.#queue, Stage.running);
    this.#leaseEndMs = Infinity;
    let after: string | null = null;
    do {
      const page: Page = yield* this.#scan({ prefix, after }, SWEPT_PAGE_JOBS);
      const jobs = jobsIn(page);
      const nowMs = node.time.wallMs();
      const ends = jobs.map(({ entry }) => entry.leaseEndMs);
      this.#leaseEndMs = Math.min(this.#leaseEndMs, ...ends.filter((endMs) => endMs > nowMs));
      const moves = jobs.filter(({ entry }) => entry.leaseEndMs <= nowMs).map(takenBack);
      for (const operations of inTransactions(moves, node.commonValueBytesMax)) {
        const value = encodeTransaction({ conditions: [], operations });
        const write = new Write().set(CommandType.transaction, rangeOf(operations[0]!.key), rangeOf(value));
        write.bucket = this.#bucket;
        yield* awaitedValue((done) => dispatcher.submitOwn(this.#group.shard, write, done));
      }
      after = page.isCut ? jobs.at(-1)!.key : null;
    } while (after !== null && !this.#isEnded);
  }

  /**
   * Sees every write that was noted before. The first read waits for the log, and the second one for the two-phase
   * commits that have locks in the bucket.
   */
  *#scan(span: KeySpan, entriesMax: number): Waiting<Page> {
    const { shard, admission } = this.#group;
    const bucket = this.#bucket;
    const barrier = { type: "get", bucket, key: EMPTY_BYTES, metadataOnly: true } as const;
    yield* resultOf((waiter, tag) => admission?.readLatest(barrier, waiter) || waiter.resolve(tag, OK));
    const read = { type: "scan", bucket, asOf: null, ...scanOf(span, entriesMax) } as const;
    return orThrow(
      yield* awaited<ReturnType<typeof pageOf>>((done) =>
        this.#host.dispatcher.submitOwn(shard, { kind: "read", read }, (result) => done(pageOf(result))),
      ),
    );
  }

  #answerAll(result: Result): void {
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const [answer, timer] of waiters) {
      timer.cancel();
      answer(result);
    }
  }
}

/** The job is due again at the end of its lease, unless that was its last attempt. A renewal prevents the move. */
function takenBack({ queue, id, place, entry }: FoundJob): Move {
  const stage = entry.attempt < entry.attempts ? Stage.waiting : Stage.failed;
  const to = { place: timedPlace(stage, entry.leaseEndMs), entry: { ...entry, leaseEndMs: 0, note: LEASE_ENDED } };
  return { queue, id, from: place, to, expected: entry };
}

/**
 * Takes moments for the whole cluster, on the leader of shard 0. Holders that ask while one is being taken share the
 * next one, so pauses never overlap, and a commit lies between two of them.
 *
 *   probe   only at first and after a failure: the other leaders answer without a pause, so a silent node does not
 *           stall the rest
 *   pause   the other leaders stop stamping and report their newest stamps
 *   pin     S is at least these and this node's own; every leader logs the pin and goes on above S
 *
 * At the instant when S is chosen, every command so far has a stamp of at most S, and every later one gets a larger
 * stamp. Without the pause, a shard whose clock is behind could give a write a stamp below S after another had
 * acknowledged one above S. This node's own shards report and pin at that instant, so they never pause. Main thread
 * only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import { laterStamp, type Stamp, stampNumber, stampOf, stampOfNumber, ZERO_STAMP } from "../../core/stamp.ts";
import { catching, run, runCatching, type Waiting } from "../../core/waiting.ts";
import { type Holder, isExempt } from "../../record/system/pin-format.ts";
import { type Done, errorResult, orThrow, type Result, writtenResult } from "../../record/result.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import type { NodeParts } from "../node-parts.ts";
import { LEADER_MISSING } from "./barrier.ts";
import type { LeaderBarriers, Leaders } from "./leader-barriers.ts";
import { logEverywhere, renewCommand } from "./pin-commands.ts";

/** A pause ends by itself after this time, or after PAUSE_TRIPS round trips if that is longer. */
const PAUSE_MS = 50;
const PAUSE_TRIPS = 4;
const RETRY_MS = 20;
/**
 * The most holders of one moment. The smallest memtable must have room for so many durable pins
 * (shard/apply/apply-pins.ts).
 */
const HOLDERS_MAX = 256;
const WAITING_MAX = 65_536;

const TOO_MANY = errorResult(
  "OVERLOADED",
  "there are as many snapshots as snapshotsMax allows: release one and try again",
);
const CROWDED = errorResult("OVERLOADED", "too many snapshots are being taken");

interface Requester {
  readonly holder: Holder;
  readonly deadlineMs: number;
  readonly answer: Done;
}

interface Attempt {
  readonly requesters: readonly Requester[];
  readonly own: Leaders;
  readonly others: Leaders;
  readonly shardCount: number;
}

export class Taker {
  readonly #node: NodeParts;
  readonly #dispatcher: Dispatcher;
  readonly #barriers: LeaderBarriers;
  readonly #waiting: Requester[] = [];
  #isBusy = false;
  /** Null until a probe has succeeded. */
  #pauseMs: number | null = null;
  /** Above the stamps of failed attempts. The removal of their pins may arrive late, and must not hit a retry. */
  #leastStamp = ZERO_STAMP;

  constructor(node: NodeParts, dispatcher: Dispatcher, barriers: LeaderBarriers) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    this.#barriers = barriers;
  }

  /** The answer is `written` with the stamp of the moment. */
  take(holder: Holder, answer: Done): void {
    const { time, settings } = this.#node;
    if (this.#waiting.length >= WAITING_MAX) return answer(CROWDED);
    this.#waiting.push({ holder, answer, deadlineMs: time.monotonicMs() + settings.requestTimeoutMs });
    if (!this.#isBusy) this.#next(0);
  }

  #next(delayMs: number): void {
    this.#isBusy = this.#waiting.length > 0;
    if (!this.#isBusy) return;
    if (delayMs === 0) this.#node.time.soon(() => this.#begin());
    else this.#node.time.after(delayMs, () => this.#begin());
  }

  #begin(): void {
    const { lanes, identity } = this.#node;
    const own = new Map<NodeId, number[]>();
    const others = new Map<NodeId, number[]>();
    const { shardCount } = this.#dispatcher;
    for (const [shard, { leader }] of lanes.slice(0, shardCount).entries()) {
      const leaders = leader === identity.nodeId ? own : others;
      if (!leaders.has(leader)) leaders.set(leader, []);
      leaders.get(leader)!.push(shard);
    }
    const attempt = { requesters: this.#waiting.splice(0, HOLDERS_MAX), own, others, shardCount };
    runCatching(this.#takeFor(attempt), (answers) => {
      if (answers instanceof EnvelopeError) return this.#fail(attempt, answers);
      for (const [place, { answer }] of attempt.requesters.entries()) answer(answers[place]!);
      this.#next(0);
    });
  }

  /** Returns the answer for each requester. */
  *#takeFor(attempt: Attempt): Waiting<Result[]> {
    const { random, transport, turns } = this.#node;
    const { own, others } = attempt;
    if (turns.isStopped || ![...others.keys()].every((node) => transport.connected(node))) orThrow(LEADER_MISSING);
    this.#pauseMs ??= yield* this.#probe(attempt);
    const askId = random.u32();
    const theirs = yield* this.#report(others, askId, this.#pauseMs);
    const ours = yield* this.#report(own, askId, 0);
    return yield* this.#pin(attempt, askId, [theirs, ours, this.#leastStamp].reduce(laterStamp));
  }

  /** Returns the length of a pause. */
  *#probe(attempt: Attempt): Waiting<number> {
    const { time, random } = this.#node;
    const beganMs = time.monotonicMs();
    yield* this.#report(everyLeader(attempt), random.u32(), 0);
    return Math.ceil(Math.max(PAUSE_MS, PAUSE_TRIPS * (time.monotonicMs() - beganMs)));
  }

  /** Gets the newest stamp of these leaders. */
  *#report(leaders: Leaders, askId: number, pauseMs: number): Waiting<Stamp> {
    const { time, settings } = this.#node;
    const deadlineMs = time.monotonicMs() + settings.electionMs;
    const results = yield* this.#barriers.ask(leaders, { kind: "pause", askId, shards: [], pauseMs }, deadlineMs);
    const stamps = results.map((result) => (result.kind === "written" ? stampOf(result) : ZERO_STAMP));
    return stamps.reduce(laterStamp, ZERO_STAMP);
  }

  *#pin(attempt: Attempt, paused: number, stamp: Stamp): Waiting<Result[]> {
    // Shards that this node has reached meanwhile may be usable at the stamp, and would lack the pin.
    if (attempt.shardCount !== this.#dispatcher.shardCount) orThrow(LEADER_MISSING);
    const { requesters } = attempt;
    const holders = requesters.map(({ holder }) => holder);
    const question = { kind: "pin", askId: (paused + 1) >>> 0, paused, moment: { stamp, holders } } as const;
    const results = yield* catching(this.#barriers.ask(everyLeader(attempt), question, requesters.at(-1)!.deadlineMs));
    if (results instanceof EnvelopeError) {
      this.#leastStamp = stampOfNumber(stampNumber(stamp) + 1n);
      this.#unpin(stamp, holders);
      throw results;
    }
    const isOverLimit = results.some((result) => result.kind === "integer" && result.value > 0n);
    const limited = holders.filter((holder) => !isExempt(holder));
    if (isOverLimit) this.#unpin(stamp, limited);
    const taken = writtenResult(stamp);
    return holders.map((holder) => (isOverLimit && !isExempt(holder) ? TOO_MANY : taken));
  }

  /** Removes pins that some shards may have. If this fails too, the pins end with their leases. */
  #unpin(stamp: Stamp, holders: readonly Holder[]): void {
    if (this.#node.turns.isStopped) return;
    const renewals = holders.map(({ holder }) => ({ stamp, holder, leaseMs: 0 }));
    run(logEverywhere(this.#dispatcher, renewCommand(renewals, this.#node.settings.syncsAllPins)));
  }

  #fail({ requesters, others }: Attempt, { code, message }: EnvelopeError): void {
    const { time, turns, transport } = this.#node;
    this.#pauseMs = null;
    for (const node of others.keys()) if (transport.connected(node)) this.#barriers.resume(node);
    const isPassing = code === "UNAVAILABLE" || code === "UNKNOWN_OUTCOME";
    const retryMs = isPassing && !turns.isStopped ? time.monotonicMs() + RETRY_MS : Number.POSITIVE_INFINITY;
    this.#waiting.unshift(...requesters.filter(({ deadlineMs }) => deadlineMs > retryMs));
    for (const { deadlineMs, answer } of requesters)
      if (deadlineMs <= retryMs) answer(isPassing ? LEADER_MISSING : errorResult(code, message));
    this.#next(RETRY_MS);
  }
}

function everyLeader({ own, others }: Attempt): Leaders {
  return new Map([...others, ...own]);
}

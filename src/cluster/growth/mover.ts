/**
 * Works through the catalog's record of moves on the leader of shard 0: first the orders for single buckets, then the
 * goal of a growth. One move runs at a time. Main thread only.
 */
import { readU32 } from "../../core/bytes/bytes.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import type { MoveProgress, MoveTarget } from "../../core/reports/growth-report.ts";
import { catching, runCatching, type Waiting } from "../../core/waiting.ts";
import { FIRST_FREE_BUCKET, NEXT_BUCKET_KEY } from "../../record/system/catalog-format.ts";
import type { Goal, Move, Moves, Order } from "../../record/system/move-format.ts";
import type { BucketRef } from "../api/request.ts";
import { catalogValue } from "../catalog/system-access.ts";
import { afterMove, withOutcome } from "./move-records.ts";
import { changeInPlace, isWidened, liesAt, lostPast, moveRefusal, placeFor, widening } from "./move-rules.ts";
import { Targets } from "./round-copy.ts";
import { type MoveHost, RunningMove, SUPERSEDED } from "./running-move.ts";
import { usedPast } from "./used-past.ts";

/** The pause after an error that may pass. */
const RETRY_MS = 50;
/** A copy begins slowly, so its rate is not reported before it has this many keys or has run this long. */
const SAMPLE = { keyCount: 1000, ms: 10_000 } as const;
/** These errors end a move for good. */
const FAILURES: ReadonlySet<ErrorCode> = new Set(["DISKFULL", "QUOTA_EXCEEDED", "TOO_LARGE", "INVALID_ARGUMENT"]);

/** What only the leader of shard 0 knows. */
export interface MoverState {
  /** Null also while this leader does not know how far the targets are. */
  readonly move: Omit<MoveProgress, "keysExpected"> | null;
  readonly obstacle: string | null;
  /** 0 while it is unknown. */
  readonly keysPerSecond: number;
  /** The time since the work has last advanced. */
  readonly idleMs: number;
}

export class Mover {
  readonly counts = { moves_finished: 0, moves_abandoned: 0 };
  readonly #host: MoveHost;
  #isRunning = false;
  #retryMs = 0;
  #obstacle: string | null = null;
  #present: RunningMove | null = null;
  /** The first progress that was asked for in the present copy, from which its rate follows. */
  #sample: { readonly of: RunningMove; readonly atMs: number; readonly keysCopied: number } | null = null;
  #keysPerSecond = 0;
  /** The targets of the latest move. They outlast its errors, so its progress stays known. */
  #targets: Targets | null = null;
  /** Everything whose change counts as progress, and when it was first seen. It is empty without work. */
  #advanced = { state: "", atMs: 0 };

  constructor(host: MoveHost) {
    this.#host = host;
  }

  tick(): void {
    const { node, leadsCatalog } = this.#host;
    const { goal, orders, move } = node.catalog.moves;
    const hasWork = (goal !== null || move !== null || orders.length > 0) && leadsCatalog();
    if (hasWork) this.#noteProgress();
    else this.#advanced.state = "";
    if (!hasWork || this.#isRunning || node.time.monotonicMs() < this.#retryMs) return;
    this.#isRunning = true;
    runCatching(this.#work(), (error) => {
      this.#isRunning = false;
      if (error === undefined) return;
      this.#obstacle = error === SUPERSEDED ? null : error.message;
      this.#retryMs = node.time.monotonicMs() + RETRY_MS;
    });
  }

  /** A further order is no progress, and neither is a page that is read again after an error. */
  #noteProgress(): void {
    const { node } = this.#host;
    const { move, outcomes } = node.catalog.moves;
    const parts = [move?.newId, move?.round, move?.isSwitched, outcomes.at(-1)?.ticket, this.#targets?.advanceCount];
    const state = [node.membership.shards.usableCount, ...parts].join();
    if (state !== this.#advanced.state) this.#advanced = { state, atMs: node.time.monotonicMs() };
  }

  state(): MoverState {
    const present = this.#present;
    const move = this.#targets?.areKnown === true ? (present?.progress ?? null) : null;
    const nowMs = this.#host.node.time.monotonicMs();
    if (present !== null && move?.phase === "copying" && move.keysCopied > 0) {
      if (this.#sample?.of !== present) this.#sample = { of: present, atMs: nowMs, keysCopied: move.keysCopied };
      const { atMs, keysCopied } = this.#sample;
      const [keyCount, elapsedMs] = [move.keysCopied - keysCopied, nowMs - atMs];
      const isEnough = keyCount >= SAMPLE.keyCount || (keyCount > 0 && elapsedMs >= SAMPLE.ms);
      if (isEnough) this.#keysPerSecond = (1000 * keyCount) / elapsedMs;
    }
    const idleMs = this.#advanced.state === "" ? 0 : nowMs - this.#advanced.atMs;
    return { move, obstacle: present?.obstacle ?? this.#obstacle, keysPerSecond: this.#keysPerSecond, idleMs };
  }

  *#work(): Waiting {
    const { records, leadsCatalog } = this.#host;
    for (let hasWork = true; hasWork && leadsCatalog(); ) {
      const moves = yield* records.read();
      const [order] = moves.orders;
      if (moves.move !== null) yield* this.#advance(moves.move);
      else if (order !== undefined) yield* this.#beginOrder(moves, order);
      else hasWork = moves.goal !== null && (yield* this.#grow(moves, moves.goal));
    }
  }

  *#advance(move: Move): Waiting {
    const { bucket, newId } = move;
    const { node, records } = this.#host;
    const { log } = node.environment;
    if (this.#targets?.bucket !== newId) this.#targets = new Targets(this.#host.dispatcher, move);
    const running = new RunningMove(this.#host, move, this.#targets);
    this.#present = running;
    // An error that comes back at once stays visible. One that has passed is forgotten.
    const clearing = node.time.after(10 * RETRY_MS, () => (this.#obstacle = null));
    let error = yield* catching(running.run());
    clearing.cancel();
    if (error === undefined) {
      this.#present = null;
      this.#obstacle = null;
      this.counts.moves_finished += 1;
      return log.info("bucket moved", { bucket, keys: running.progress.keysCopied, rounds: running.progress.round });
    }
    if (error.code === "FENCED") error = yield* catching(running.switchIfFenced());
    if (error === undefined) return;
    const { code, message } = error;
    // Damage passes only if another member can repair it.
    const isFailure = FAILURES.has(code) || (code === "CORRUPTION" && this.#host.moments.isLocal);
    if (!isFailure && code !== "CONFLICT" && code !== "HISTORY_GONE") throw error;
    yield* records.change((moves) => {
      if (moves.move?.newId !== newId || moves.move.isSwitched) throw error;
      // A move whose pins are lost begins again. So does that of a growth, whose bucket has been changed.
      const isFinal = isFailure || (code === "CONFLICT" && moves.goal?.ticket !== move.ticket);
      return isFinal ? afterMove(moves, move, message) : { ...moves, move: null };
    });
    this.#present = null;
    this.counts.moves_abandoned += 1;
    log.warn("move abandoned", { bucket, message });
  }

  *#beginOrder(moves: Moves, { ticket, bucket: name, target, forgetPast }: Order): Waiting {
    const { node, dispatcher, records } = this.#host;
    const bucket = node.catalog.ref(name);
    const lost = forgetPast ? null : yield* usedPast(this.#host, bucket);
    const { usableCount } = node.membership.shards;
    const isCopied = !liesAt(bucket, target, usableCount);
    const failure =
      bucket.id === 0
        ? "the bucket has been dropped"
        : (moveRefusal(bucket, target, usableCount) ?? (isCopied ? lost : null));
    if (failure === null && isCopied) return yield* this.#begin(moves, ticket, bucket, target);
    const change = failure === null ? changeInPlace(bucket, target) : null;
    if (change !== null) yield* dispatcher.buckets.alter(name, change);
    yield* records.replace(moves, withOutcome(moves, { ticket, bucket: name, failure }));
  }

  /** Takes the next step of a growth. Returns false while it waits for its shards. */
  *#grow(moves: Moves, { ticket, shardCount, forgetPast, passed, failure }: Goal): Waiting<boolean> {
    const { node, records } = this.#host;
    const { shards } = node.membership;
    if (shards.usableCount < shardCount) {
      yield* shards.add(shardCount);
      this.#obstacle = shards.obstacle();
      return false;
    }
    this.#obstacle = null;
    const bucket = toWiden(node.catalog.list(), { shardCount, forgetPast, passed })[0];
    if (bucket !== undefined) yield* this.#begin(moves, ticket, bucket, widening(bucket, node.health.wantsSlots));
    else {
      yield* records.replace(moves, withOutcome(moves, { ticket, bucket: null, failure }));
      node.environment.log.info("growth ended", { shards: shardCount });
    }
    return true;
  }

  /** The catalog refuses the move if the bucket has been changed since it was judged. */
  *#begin(moves: Moves, ticket: number, bucket: BucketRef, target: MoveTarget): Waiting {
    const { node, dispatcher, records } = this.#host;
    const { log } = node.environment;
    const { name, id: oldId, revision, seed, shard, width, hasSlots } = bucket;
    const to = placeFor(bucket, target, node.membership.shards.usableCount);
    const stored = yield* catalogValue(dispatcher, NEXT_BUCKET_KEY);
    const newId = stored === null ? FIRST_FREE_BUCKET : readU32(stored, 0);
    const places = { from: { seed, shard, width, hasSlots }, to, isSingle: target.kind === "shard" };
    const state = { round: 0, since: null, pin: null, isSwitched: false };
    const move = { ticket, bucket: name, oldId, newId, revision, ...places, ...state };
    const begun = yield* catching(records.replace(moves, { ...moves, move }), "CONFLICT");
    if (!(begun instanceof EnvelopeError)) log.info("move begun", { bucket: name, to: target.kind, width: to.width });
  }
}

/** The buckets that a growth has yet to widen, in their order. */
export function toWiden(
  buckets: readonly BucketRef[],
  { shardCount, forgetPast, passed }: Pick<Goal, "shardCount" | "forgetPast" | "passed">,
): readonly BucketRef[] {
  return buckets.filter(
    (one) => (passed === null || one.name > passed) && isWidened(one, shardCount) && (forgetPast || !lostPast(one)),
  );
}

/**
 * The locks of one attempt of a transaction, at the node of its client: takes them shard by shard, renews their leases
 * and frees them. Main thread only.
 */

import { utf8 } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { KeyRange } from "../../core/key-bounds.ts";
import { shardsOf } from "../../core/token-table.ts";
import { runAll, type Waiting } from "../../core/waiting.ts";
import type { Timer } from "../../env/clock.ts";
import { type BucketKey, nameOf } from "../../keys/overlay.ts";
import { orThrow } from "../../record/result.ts";
import { TRANSACTION_LOCKS_MAX } from "../../wire/binary-format.ts";
import { CallType } from "../api/operation.ts";
import { askShards } from "../commit/steps.ts";
import { type Host, KEY_COST_BYTES, raftBucket } from "./host.ts";
import { LEASE_MS, LOCK_CALL, lockName, rangeLockName } from "./lock-call-format.ts";
import type { LockOwner } from "./wait-die-table.ts";

const KEYS_OF_CALL_MAX = 1024;
/** Calls that may be answered at once before other clients get a turn. */
const CALLS_PER_TURN = 8;

export interface WantedLock extends BucketKey {
  readonly isExclusive: boolean;
  /** Set for the lock on a range. Then `key` is the prefix that all its keys have, which decides the right to lock. */
  readonly range?: KeyRange;
  /** It is a span lock (query-spans.ts). Its range has no keys of the bucket, and needs no right. */
  readonly isSpanLock?: boolean;
}

interface ShardKeys {
  readonly shard: number;
  readonly keys: { readonly name: string; readonly isExclusive: boolean }[];
}

export class LockSet {
  /** The keys that it has locked, tried to lock, or written. */
  readonly wanted = new Map<string, WantedLock>();
  heldBytes = 0;
  /** How long other writes wait for its locks. */
  delayMs = 0;
  readonly #host: Host;
  readonly #owner: LockOwner;
  /** The shards that may have a lock or a request of this attempt. */
  readonly #shards = new Set<number>();
  #isHolding = false;
  #isClosed = false;
  #renewal: Timer | null = null;

  constructor(host: Host, owner: LockOwner) {
    this.#host = host;
    this.#owner = owner;
  }

  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** See `ShardLocks.isContended`. Only the leader of the key's shard knows that. Any other node answers false. */
  isContended({ bucket, key }: BucketKey): boolean {
    const { coordinator, node } = this.#host;
    const ref = coordinator.buckets.ref(bucket);
    if (ref.id === 0) return false;
    const locks = coordinator.interactive.locksIn(node.tokens.shardOf(ref, key, 0, key.length));
    return locks?.isContended(ref.id, key, this.#owner) === true;
  }

  /** Throws TOO_LARGE. */
  want(lock: WantedLock): void {
    const name = nameOf(lock);
    const known = this.wanted.get(name);
    if (known === undefined && this.wanted.size === TRANSACTION_LOCKS_MAX) {
      throw new EnvelopeError("TOO_LARGE", `a transaction locks or writes at most ${TRANSACTION_LOCKS_MAX} keys`);
    }
    if (known === undefined) this.heldBytes += KEY_COST_BYTES + 2 * lock.key.length;
    if (known?.isExclusive !== true) this.wanted.set(name, lock);
  }

  /**
   * Takes the locks. After a conflict it throws DEADLOCK if it held locks before. Otherwise it releases what it has
   * taken, and waits in the shard of the conflict first. Returns whether it had to ask a leader again, which a commit
   * does whenever another transaction is in its way.
   */
  *take(locks: readonly WantedLock[], isCommitting: boolean): Waiting<boolean> {
    const calls = yield* this.#callsFor(locks);
    const wasHolding = this.#isHolding;
    let hasWaited = false;
    for (let next = 0, count = 1; next < calls.length && !this.#isClosed; count++) {
      const { shard, keys } = calls[next]!;
      const body = encodeWhole(LOCK_CALL, {
        owner: this.#owner,
        isHolding: this.#isHolding,
        isCommitting,
        delayMs: this.delayMs,
        keys,
      });
      this.#shards.add(shard);
      this.#renewal ??= this.#renewLater();
      const [result] = yield* askShards(this.#host.dispatcher, [
        { shard, work: { kind: "call", type: CallType.lockKeys, body } },
      ]);
      hasWaited ||= result?.kind !== "ok";
      if (result?.kind === "ok") {
        this.#isHolding = true;
        next += 1;
      } else if (result?.kind === "error" && result.code === "DEADLOCK" && !wasHolding) {
        this.#release();
        calls.unshift(...calls.splice(next, 1));
        next = 0;
      } else orThrow(result);
      if (count % CALLS_PER_TURN === 0) yield (resume) => this.#host.node.later(resume);
    }
    return hasWaited;
  }

  close(): void {
    this.#isClosed = true;
    this.#renewal?.cancel();
    this.#release();
  }

  *#callsFor(locks: readonly WantedLock[]): Waiting<ShardKeys[]> {
    const { coordinator, node } = this.#host;
    const unknown = [...new Set(locks.map(({ bucket }) => bucket))].filter(
      (name) => coordinator.buckets.ref(name).id === 0,
    );
    yield* runAll(unknown.map((name) => coordinator.buckets.lookUp(name)));
    const calls: ShardKeys[] = [];
    const open = new Map<number, ShardKeys>();
    for (const { bucket, key, isExclusive, range, isSpanLock = false } of locks) {
      const ref = raftBucket(this.#host, bucket);
      const id = isSpanLock ? companionId(COMPANIONS.index, ref.id) : ref.id;
      const name = range === undefined ? lockName(id, key) : rangeLockName(id, range);
      // Keys are placed by their hashes, so a range lies in every shard of its bucket. Span locks meet in the first.
      const shards = range === undefined ? [node.tokens.shardOf(ref, key, 0, key.length)] : shardsOf(ref);
      for (const shard of isSpanLock ? shards.slice(0, 1) : shards) {
        let call = open.get(shard);
        if (call === undefined || call.keys.length === KEYS_OF_CALL_MAX) {
          call = { shard, keys: [] };
          open.set(shard, call);
          calls.push(call);
        }
        call.keys.push({ name, isExclusive });
      }
    }
    return calls.sort((a, b) => a.shard - b.shard);
  }

  #release(): void {
    const shards = [...this.#shards];
    this.#shards.clear();
    this.#isHolding = false;
    this.#tell(shards, CallType.unlockKeys);
  }

  #renewLater(): Timer {
    return this.#host.node.time.after(LEASE_MS / 4, () => {
      this.#renewal = this.#renewLater();
      this.#tell(this.#shards, CallType.renewKeys);
    });
  }

  /** If a call is lost, the lease ends the locks. */
  #tell(shards: Iterable<number>, type: CallType): void {
    for (const shard of shards) this.#host.dispatcher.call(shard, type, utf8(this.#owner.id), () => undefined);
  }
}

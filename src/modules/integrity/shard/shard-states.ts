/**
 * The state buckets of a shard: begins and ends their tries, rebuilds them in the background, and applies `prove`.
 *
 * A replica has a root only if it is certain of the bucket's content. While damage concerns the bucket, commands may
 * have been refused here that others have applied, so it has no trie. A `prove` writes nothing, which is why replicas
 * may answer it differently.
 *
 * The leader keeps the tries within `stateBytes` (modules/integrity/node/state-room.ts). They may still outgrow it, for
 * example on a member with a lower setting. At a quarter more, the trie that grows is dropped and tried again later.
 * Shard thread.
 */
import { isState } from "../../../core/bucket-kinds.ts";
import type { IntegrityAnswers, StateStatus } from "../../../bridge/integrity-read-format.ts";
import type { SharedState } from "../../../engine/memtable/shared-state.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import { sha256 } from "../../../core/bytes/sha256.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { compareStamps, type Stamp, stampMilliseconds, stampMs, stampOf } from "../../../core/stamp.ts";
import { errorResult, OK, type Result } from "../../../record/result.ts";
import { PROVE, PROVED, type StateEntry, type StateTop } from "../../../record/system/prove-format.ts";
import { rangesOverlap } from "../../../engine/lsm/compaction/older-ranges.ts";
import { type KeyRange, tableKeyOf } from "../../../engine/sstable/key-ranges.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import { FENCED } from "../../../shard/store/fences.ts";
import type { Quarantine } from "../../../shard/repair/quarantine.ts";
import { StateBucket } from "./state-bucket.ts";
import type { StateTrie } from "./state-trie.ts";
import { SLOT_BYTES, TrieSlots } from "./trie-slots.ts";
import { CAUSED } from "../../../record/error-cause-format.ts";
import type { Applied } from "../../../shard/module-parts.ts";

/** The entries of one result end after this many bytes of values. */
const VALUE_BYTES_MAX = 256 * 1024;
/** A `prove` does this much of a rebuild itself, so that a small bucket has a root at once. */
const PROVE_STEP_BYTES = 32 * 1024;
const SLACK = 1.25;
/** The intervals at which all buckets are checked for expired keys, and at which a trie that was too large is tried. */
const SWEEP_MS = 1000;
const RETRY_MS = 10_000;
/** A head is signed at once or never. Forgetting it bounds the memory of many buckets. */
const HEAD_AGE_MS = 10_000;
const KEY_COUNT_MAX = 2 ** 30;

const TOO_LARGE = errorResult("QUOTA_EXCEEDED", "the hashes of the bucket do not fit into stateBytes on this node");
const NO_PROVE = errorResult("INVALID_ARGUMENT", "this is no request for a proof");
const DAMAGED = errorResult("CORRUPTION", "this replica of the bucket is damaged; it has no root until it is repaired");

interface Surroundings {
  readonly quarantine: Quarantine;
  readonly state: SharedState;
}

export class ShardStates {
  readonly #context: CommandContext;
  readonly #applied: Applied;
  readonly #buckets = new Map<number, StateBucket>();
  /** The buckets that need background steps. */
  readonly #behind = new Set<StateBucket>();
  readonly #damaged = new Set<StateBucket>();
  /** The buckets whose tries did not fit, with the time of the next attempt. */
  readonly #tooLarge = new Map<StateBucket, number>();
  readonly #slots = new TrieSlots();
  /** Null during the replay at a start, which no trie follows. */
  #around: Surroundings | null = null;
  #keyCountMax = KEY_COUNT_MAX;
  #nextSweepMs = 0;
  #fenceCount = 0;
  /** The stamp of the last `prove`, which is not an applied one until the command has ended. */
  #provedMs = 0;

  constructor(context: CommandContext, applied: Applied) {
    this.#context = context;
    this.#applied = applied;
    context.store.settings.onChange((id, { more }) => {
      if (isState(more) && !this.#buckets.has(id) && !context.fences.has(id)) this.#add(id);
    });
  }

  /** The memory and the keys of all tries, and the number of buckets that have no root at present. */
  get figures(): { readonly stateBytes: number; readonly stateKeys: number; readonly statesRebuilding: number } {
    const statesRebuilding = this.#behind.size + this.#damaged.size + this.#tooLarge.size;
    return { stateBytes: this.#slots.byteCount, stateKeys: this.#slots.keyCount, statesRebuilding };
  }

  /** The replay has ended. */
  start(around: Surroundings, bytesMax = Number.POSITIVE_INFINITY): void {
    this.#around = around;
    this.#keyCountMax = Math.min(KEY_COUNT_MAX, Math.floor(bytesMax / SLOT_BYTES));
    around.state.setStateRoom(this.#keyCountMax);
  }

  /** Tells main how many more keys fit. Call this before the applied index is published. */
  publishRoom(): void {
    if (this.#buckets.size === 0) return;
    let room = this.#keyCountMax - this.#slots.keyCount;
    for (const buckets of [this.#behind, this.#damaged, this.#tooLarge.keys()])
      for (const { missingCount } of buckets) room -= missingCount;
    this.#around?.state.setStateRoom(Math.max(0, room));
  }

  /** The content of these ranges has been replaced. */
  repaired(ranges: readonly KeyRange[]): void {
    for (const bucket of this.#buckets.values())
      if (this.#damaged.has(bucket) || ranges.some((range) => rangesOverlap(range, rangeOf(bucket))))
        this.#rebuild(bucket);
  }

  /** One bounded step for one bucket. True if there is more to do. */
  step(stepBytes: number): boolean {
    if (this.#buckets.size === 0) return false;
    if (this.#context.fences.size !== this.#fenceCount) this.#dropFenced();
    if (this.#nowMs >= this.#nextSweepMs) this.#sweep();
    const bucket = this.#behind.values().next().value;
    if (bucket === undefined) return false;
    this.#behind.delete(bucket);
    this.#advance(bucket, stepBytes);
    this.publishRoom();
    return this.#behind.size > 0;
  }

  /** Applies the command `prove`. */
  prove(): Result {
    const { command, fences, nowMs, wantsResults } = this.#context;
    const prove = decodeWhole(PROVE, command.value());
    if (prove === null) return NO_PROVE;
    if (fences.has(prove.bucket)) return FENCED;
    if (this.#around === null) return CAUSED.notBuilt;
    this.#provedMs = nowMs;
    if (prove.bucket === 0) return this.#recount();
    const bucket = this.#buckets.get(prove.bucket);
    if (bucket === undefined) return CAUSED.notBuilt;
    const trie = this.#advance(bucket, PROVE_STEP_BYTES);
    if (trie === null)
      return this.#damaged.has(bucket) ? DAMAGED : this.#tooLarge.has(bucket) ? TOO_LARGE : CAUSED.notBuilt;
    const { index } = this.#applied;
    const head = { index, stamp: stampOf(command), root: trie.root(), noncesHash: sha256(prove.nonces) };
    bucket.remember(head, prove.isCompared);
    if (!wantsResults) return OK;
    const entries = this.#unlessDamaged(bucket, () => this.#entries(bucket.id, trie, prove.keys));
    return entries === null ? DAMAGED : { kind: "bytes", bytes: encodeWhole(PROVED, { head, entries }) };
  }

  /** The head that a recent `prove` with this stamp had here. */
  headAt(id: number, { high, low }: Stamp): StateTop | null {
    const bucket = this.#buckets.get(id);
    if (bucket === undefined || this.#isDamaged(bucket)) return null;
    const isIt = ({ stamp }: StateTop): boolean => compareStamps(stamp.high, stamp.low, high, low) === 0;
    return bucket.heads.findLast(isIt) ?? bucket.comparedHeads.findLast(isIt) ?? null;
  }

  /** The status of one bucket, or of all for the id 0. */
  statuses(id: number): IntegrityAnswers["stateStatus"] {
    this.#dropFenced();
    const asked = id === 0 ? [...this.#buckets.values()] : [this.#buckets.get(id)].filter((one) => one !== undefined);
    return {
      buckets: asked.map((bucket): StateStatus => {
        const isBuilt = !this.#isDamaged(bucket) && !this.#behind.has(bucket) && !this.#tooLarge.has(bucket);
        const condition = isBuilt ? "ready" : this.#damaged.has(bucket) ? "damaged" : "rebuilding";
        const { isChanged, comparedHeads } = bucket;
        return { bucket: bucket.id, condition, isChanged, comparedHeads };
      }),
    };
  }

  get #nowMs(): number {
    return Math.max(this.#provedMs, stampMilliseconds(this.#applied.stampHigh, this.#applied.stampLow));
  }

  #add(id: number): void {
    const bucket = new StateBucket(id, this.#slots);
    this.#buckets.set(id, bucket);
    this.#behind.add(bucket);
    this.#context.store.observe(id, {
      written: (version) => {
        bucket.written(version, this.#nowMs);
        this.#keepWithinLimit(bucket);
      },
    });
  }

  #keepWithinLimit(bucket: StateBucket): void {
    if (this.#slots.keyCount <= SLACK * this.#keyCountMax) return;
    this.#forget(bucket);
    this.#tooLarge.set(bucket, this.#nowMs + RETRY_MS);
  }

  /** Finds the buckets that have expired keys, and those that are due for another attempt. Forgets old heads. */
  #sweep(): void {
    const nowMs = this.#nowMs;
    this.#nextSweepMs = nowMs + SWEEP_MS;
    for (const [bucket, retryMs] of this.#tooLarge) if (retryMs <= nowMs) this.#rebuild(bucket);
    for (const bucket of this.#buckets.values()) {
      if (bucket.trie !== null && bucket.trie.earliestExpiryMs <= nowMs) this.#behind.add(bucket);
      while (bucket.heads.length > 0 && stampMs(bucket.heads[0]!.stamp) < nowMs - HEAD_AGE_MS) bucket.heads.shift();
    }
  }

  /** A `prove` without a bucket: the leader is short of room. */
  #recount(): Result {
    this.#nextSweepMs = 0;
    this.step(PROVE_STEP_BYTES);
    return OK;
  }

  #dropFenced(): void {
    const { fences } = this.#context;
    this.#fenceCount = fences.size;
    for (const bucket of this.#buckets.values()) {
      if (!fences.has(bucket.id)) continue;
      this.#forget(bucket);
      this.publishRoom();
      this.#buckets.delete(bucket.id);
    }
  }

  #forget(bucket: StateBucket): void {
    bucket.reset();
    this.#behind.delete(bucket);
    this.#damaged.delete(bucket);
    this.#tooLarge.delete(bucket);
  }

  #rebuild(bucket: StateBucket): void {
    this.#forget(bucket);
    this.#behind.add(bucket);
  }

  /** Takes one step. Returns the trie if its root is that of the bucket now. */
  #advance(bucket: StateBucket, stepBytes: number): StateTrie | null {
    if (this.#tooLarge.has(bucket) || this.#isDamaged(bucket)) return null;
    const isReady = this.#unlessDamaged(bucket, () => bucket.step(this.#context.store, this.#nowMs, stepBytes));
    if (isReady === false) this.#behind.add(bucket);
    else this.#behind.delete(bucket);
    this.#keepWithinLimit(bucket);
    return isReady === true ? bucket.trie : null;
  }

  /** Asks the quarantine, and drops the trie or begins its rebuild if the answer has changed. */
  #isDamaged(bucket: StateBucket): boolean {
    const isDamaged = this.#around?.quarantine.concernsBucket(bucket.id, rangeOf(bucket)) === true;
    if (isDamaged) this.#markDamaged(bucket);
    else if (this.#damaged.has(bucket)) this.#rebuild(bucket);
    return isDamaged;
  }

  #markDamaged(bucket: StateBucket): void {
    this.#forget(bucket);
    this.#damaged.add(bucket);
  }

  #unlessDamaged<Found>(bucket: StateBucket, read: () => Found): Found | null {
    const found = caught(read);
    if (!(found instanceof EnvelopeError)) return found;
    this.#context.damage.onReadDamage(found);
    this.#markDamaged(bucket);
    return null;
  }

  #entries(id: number, trie: StateTrie, keys: readonly Uint8Array[]): readonly StateEntry[] {
    const context = this.#context;
    const entries: StateEntry[] = [];
    let valueBytes = 0;
    for (const key of keys) {
      if (valueBytes > VALUE_BYTES_MAX) break;
      const value = context.isPresentAt(key, id) ? context.presentValue() : null;
      entries.push({ value, expiryMs: value === null ? 0 : context.store.expiryMs, ...trie.pathOf(key) });
      valueBytes += value?.length ?? 0;
    }
    return entries;
  }
}

/** The range ends with the empty key of the next bucket, which does no harm. */
function rangeOf({ id }: StateBucket): KeyRange {
  return { smallest: tableKeyOf(id, EMPTY_BYTES), largest: tableKeyOf(id + 1, EMPTY_BYTES) };
}

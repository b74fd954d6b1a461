/**
 * The state buckets of a shard: begins and ends their tries, rebuilds them in the background, and applies `prove`.
 *
 * A replica has a root only if it is certain of the bucket's content. While damage concerns the bucket, commands may
 * have been refused here that others have applied, so it has no trie. A `prove` writes nothing, which is why replicas
 * may answer it differently. Shard thread.
 */
import type { IntegrityAnswers, StateStatus } from "../../bridge/integrity-read-format.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { compareStamps, type Stamp, stampMilliseconds, stampOf } from "../../core/stamp.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import { NOT_BUILT, PROVE, PROVED, type StateEntry, type StateTop } from "../../record/system/prove-format.ts";
import { rangesOverlap } from "../../storage/compaction/older-ranges.ts";
import { type KeyRange, tableKeyOf } from "../../storage/table/key-ranges.ts";
import type { CommandContext } from "../command-context.ts";
import type { Quarantine } from "../repair/quarantine.ts";
import { StateBucket } from "./state-bucket.ts";
import type { StateTrie } from "./state-trie.ts";

/** The entries of one result end after this many bytes of values. */
const VALUE_BYTES_MAX = 256 * 1024;
/** A `prove` does this much of a rebuild itself, so that a small bucket has a root at once. */
const PROVE_STEP_BYTES = 32 * 1024;

const NO_PROVE = errorResult("INVALID_ARGUMENT", "this is no request for a proof");
const FENCED = errorResult("FENCED", "the bucket was dropped or emptied; use its name again");
const DAMAGED = errorResult("CORRUPTION", "this replica of the bucket is damaged; it has no root until it is repaired");

/** The position of the last applied command. */
interface Applied {
  readonly index: number;
  readonly stampHigh: number;
  readonly stampLow: number;
}

export class ShardStates {
  readonly #context: CommandContext;
  readonly #applied: Applied;
  readonly #buckets = new Map<number, StateBucket>();
  /** The buckets that need background steps. */
  readonly #behind = new Set<StateBucket>();
  readonly #damaged = new Set<StateBucket>();
  /** Null during the replay at a start, which no trie follows. */
  #quarantine: Quarantine | null = null;
  #fenceCount = 0;
  /** The stamp of the last `prove`, which is not an applied one until the command has ended. */
  #provedMs = 0;

  constructor(context: CommandContext, applied: Applied) {
    this.#context = context;
    this.#applied = applied;
    context.store.settings.onChange((id, { more }) => {
      if (more.integrity === "state" && !this.#buckets.has(id) && !context.fences.has(id)) this.#add(id);
    });
  }

  /** The replay has ended. */
  start(quarantine: Quarantine): void {
    this.#quarantine = quarantine;
  }

  /** The content of these ranges has been replaced. */
  repaired(ranges: readonly KeyRange[]): void {
    for (const bucket of this.#buckets.values())
      if (this.#damaged.has(bucket) || ranges.some((range) => rangesOverlap(range, rangeOf(bucket))))
        this.#rebuild(bucket);
  }

  /** One bounded step for one bucket. True if there is more to do. */
  step(stepBytes: number): boolean {
    if (this.#context.fences.size !== this.#fenceCount) this.#dropFenced();
    if (this.#behind.size === 0) return false;
    const bucket = this.#behind.values().next().value!;
    this.#behind.delete(bucket);
    this.#advance(bucket, stepBytes);
    return this.#behind.size > 0;
  }

  /** Applies the command `prove`. */
  prove(): Result {
    const { command, fences, nowMs, wantsResults } = this.#context;
    const prove = decodeWhole(PROVE, command.value());
    if (prove === null) return NO_PROVE;
    if (fences.has(prove.bucket)) return FENCED;
    const bucket = this.#buckets.get(prove.bucket);
    if (bucket === undefined || this.#quarantine === null) return NOT_BUILT;
    this.#provedMs = nowMs;
    const trie = this.#advance(bucket, PROVE_STEP_BYTES);
    if (trie === null) return this.#damaged.has(bucket) ? DAMAGED : NOT_BUILT;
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
        const condition = this.#isDamaged(bucket) ? "damaged" : this.#behind.has(bucket) ? "rebuilding" : "ready";
        const { isChanged, comparedHeads, trie } = bucket;
        return { bucket: bucket.id, condition, isChanged, keyCount: trie?.count ?? 0, comparedHeads };
      }),
    };
  }

  get #nowMs(): number {
    return Math.max(this.#provedMs, stampMilliseconds(this.#applied.stampHigh, this.#applied.stampLow));
  }

  #add(id: number): void {
    const bucket = new StateBucket(id);
    this.#buckets.set(id, bucket);
    this.#behind.add(bucket);
    this.#context.store.observe(id, {
      needsPrevious: false,
      written: (version) => bucket.written(version, this.#nowMs),
    });
  }

  #dropFenced(): void {
    const { fences } = this.#context;
    this.#fenceCount = fences.size;
    for (const bucket of this.#buckets.values()) {
      if (!fences.has(bucket.id)) continue;
      bucket.reset();
      this.#buckets.delete(bucket.id);
      this.#behind.delete(bucket);
      this.#damaged.delete(bucket);
    }
  }

  #rebuild(bucket: StateBucket): void {
    bucket.reset();
    this.#damaged.delete(bucket);
    this.#behind.add(bucket);
  }

  /** Takes one step. Returns the trie if its root is that of the bucket now. */
  #advance(bucket: StateBucket, stepBytes: number): StateTrie | null {
    if (this.#isDamaged(bucket)) return null;
    const isReady = this.#unlessDamaged(bucket, () => bucket.step(this.#context.store, this.#nowMs, stepBytes));
    if (isReady === false) this.#behind.add(bucket);
    else this.#behind.delete(bucket);
    return isReady === true ? bucket.trie : null;
  }

  /** Asks the quarantine, and drops the trie or begins its rebuild if the answer has changed. */
  #isDamaged(bucket: StateBucket): boolean {
    const isDamaged = this.#quarantine?.concerns([rangeOf(bucket)]) === true;
    if (isDamaged) this.#markDamaged(bucket);
    else if (this.#damaged.has(bucket)) this.#rebuild(bucket);
    return isDamaged;
  }

  #markDamaged(bucket: StateBucket): void {
    bucket.reset();
    this.#behind.delete(bucket);
    this.#damaged.add(bucket);
  }

  #unlessDamaged<Found>(bucket: StateBucket, read: () => Found): Found | null {
    try {
      return read();
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.#context.onReadDamage(cause);
      this.#markDamaged(bucket);
      return null;
    }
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

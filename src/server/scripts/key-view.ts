/**
 * The keys as a batch of scripts sees them: versions fetched from the leaders, under the batch's own writes. Every version that was
 * used becomes a condition of the commit. Versions may be of different moments, but then the commit fails. Main thread only.
 */
import { ownedResult } from "../../cluster/commit/read-results.ts";
import type { Ordering } from "../../cluster/coordinator.ts";
import { type BucketKey, nameOf } from "../../cluster/interactive/host.ts";
import type { WantedLock } from "../../cluster/interactive/lock-set.ts";
import { byteString, EMPTY_BYTES } from "../../core/bytes.ts";
import { keyBounds } from "../../core/key-bounds.ts";
import { slabCopy } from "../../core/slab-bytes.ts";
import { RESULT_VALUES_MAX } from "../../keys/evaluation.ts";
import { KEY_OVERHEAD_BYTES } from "../../keys/transaction-context.ts";
import { Workspace } from "../../keys/workspace.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { errorResult, type PageResult, type Result, type StampedResult } from "../../record/result.ts";
import {
  type Condition,
  type RangeCondition,
  type Transaction,
  type TransactionOperation,
  transactionKeys,
} from "../../record/transaction-format.ts";
import { KeyWalk } from "../key-walk.ts";
import { bytesOf } from "./byte-strings.ts";
import type { ScriptHost, Waiting } from "./host.ts";

const READS_AT_ONCE = 256;
const KEYS_MAX = 50_000;
const LISTINGS_MAX = 64;
const ON_SEVERAL_KEYS = new Set<CommandType>([
  CommandType.transaction,
  CommandType.rename,
  CommandType.copy,
  CommandType.combineBits,
]);
const TOO_MUCH = errorResult(
  "TOO_LARGE",
  `a script reads at most ${KEYS_MAX} keys, ${LISTINGS_MAX} key patterns and four of the longest values; nothing was done`,
);

interface Fetched {
  readonly key: Uint8Array;
  readonly version: StampedResult | null;
}

export class KeyView {
  /** Why the batch cannot continue. */
  failure: Result | null = null;
  /** Of what was fetched. */
  byteCount = 0;
  /** Keys that `has` has missed. */
  readonly missing: BucketKey[] = [];
  readonly #host: ScriptHost;
  readonly #ordering: Ordering;
  /** By bucket and key. */
  readonly #fetched = new Map<string, Map<string, Fetched>>();
  readonly #conditions: (Condition & BucketKey)[] = [];
  readonly #listings = new Map<string, readonly string[]>();
  readonly #ranges: RangeCondition[] = [];
  #keyCount = 0;
  #workspace: Workspace | null = null;
  #shardTimeMs = 0;
  #firstExpiryMs = Number.POSITIVE_INFINITY;

  constructor(host: ScriptHost, ordering: Ordering) {
    this.#host = host;
    this.#ordering = ordering;
  }

  /** Time stands still from its first use on, at an instant at which no fetched version has expired. */
  get workspace(): Workspace {
    const { coordinator, settings } = this.#host;
    this.#workspace ??= new Workspace(
      Math.min(Math.max(coordinator.wallMs(), this.#shardTimeMs), this.#firstExpiryMs - 1),
      settings.valueBytesMax,
    );
    return this.#workspace;
  }

  /** Whether the workspace has the key. If not, it is added to `missing`. */
  has(bucket: string, given: Uint8Array): boolean {
    const { workspace } = this;
    if (workspace.has(bucket, given)) return true;
    const fetched = this.#fetched.get(bucket)?.get(byteString(given));
    if (fetched === undefined) {
      this.missing.push({ bucket, key: slabCopy(given) });
      return false;
    }
    const { key, version } = fetched;
    workspace.load(bucket, key, version);
    const isAbsent = version === null || (version.expiryMs !== 0 && version.expiryMs <= workspace.nowMs);
    this.#conditions.push(
      isAbsent
        ? { kind: "absent", bucket, key }
        : { kind: "stamp", bucket, key, high: version.stampHigh, low: version.stampLow },
    );
    return true;
  }

  /** Null: keys are missing, and nothing was done. */
  execute(bucket: string, operation: TransactionOperation): Result | null {
    if (readsOnlyItsKey(operation)) this.has(operation.bucket ?? bucket, operation.key);
    else for (const needed of keysReadBy(bucket, operation)) this.has(needed.bucket, needed.key);
    return this.missing.length > 0 ? null : this.workspace.execute(bucket, operation);
  }

  /** The bytes of the keys must not change afterwards. */
  *fetch(keys: readonly BucketKey[]): Waiting {
    for (let first = 0; first < keys.length && this.failure === null; first += READS_AT_ONCE) {
      if (first > 0) yield (resume) => this.#host.clock.soon(resume);
      yield (resume) => this.#read(keys.slice(first, first + READS_AT_ONCE), resume);
    }
  }

  #read(keys: readonly BucketKey[], done: () => void): void {
    const { coordinator } = this.#host;
    let openCount = keys.length;
    const waiter = {
      resolve: (place: number, result: Result): void => {
        const { bucket, key } = keys[place]!;
        this.#take(bucket, key, result);
        this.#shardTimeMs = Math.max(this.#shardTimeMs, coordinator.timeOf(coordinator.bucket(bucket), rangeOf(key)));
        if (--openCount === 0) done();
      },
    };
    for (let place = 0; place < keys.length; place++) {
      const { bucket, key } = keys[place]!;
      coordinator.readStamped(this.#ordering, coordinator.bucket(bucket), rangeOf(key), false, waiter, place);
    }
    coordinator.executeReads();
  }

  /** Takes versions that are locked, and need no stamps. */
  adopt(locked: Workspace, keys: readonly BucketKey[]): void {
    this.#shardTimeMs = locked.nowMs;
    for (const { bucket, key } of keys) {
      const found = locked.execute(bucket, { kind: "read", key, metadataOnly: false });
      this.#take(
        bucket,
        key,
        found.kind === "version" ? { ...found, kind: "stamped", stampHigh: 0, stampLow: 0 } : found,
      );
    }
  }

  /** The keys with this prefix; null until `fetchListing` has run. */
  listing(bucket: string, prefix: string): ReadonlySet<string> | null {
    const stored = this.#listings.get(`${bucket}/${prefix}`);
    if (stored === undefined) return null;
    const keys = new Set(stored);
    for (const write of this.workspace.writes()) {
      const key = byteString(write.key);
      if (write.bucket !== bucket || !key.startsWith(prefix)) continue;
      if (write.value === null || (write.expiryMs !== 0 && write.expiryMs <= this.workspace.nowMs)) keys.delete(key);
      else keys.add(key);
    }
    return keys;
  }

  /** The commit checks that each listed key exists and that the range has no more. */
  *fetchListing(bucket: string, prefix: string): Waiting {
    const { coordinator } = this.#host;
    const keys: string[] = [];
    const onPage = (page: PageResult): boolean => {
      for (const key of page.keys) {
        keys.push(byteString(key));
        this.#conditions.push({ kind: "present", bucket, key: slabCopy(key) });
        this.#count(key.length);
      }
      return this.failure === null;
    };
    const pattern = bytesOf(`${prefix.replace(/[*?[\\]/g, "\\$&")}*`);
    yield (resume) => {
      const onEnd = (_: string | null, cause: Result | null): void => {
        this.failure ??= cause;
        resume();
      };
      new KeyWalk(coordinator, coordinator.bucket(bucket), pattern, "keys", { onPage, onEnd }, null).start();
    };
    this.#listings.set(`${bucket}/${prefix}`, keys);
    if (this.#ranges.push({ bucket, ...keyBounds(bytesOf(prefix), null, null), count: keys.length }) > LISTINGS_MAX)
      this.failure ??= TOO_MUCH;
  }

  /** What must be committed. Null: one read or none, which was true at an instant without a check. */
  transaction(watched: readonly Condition[]): Transaction | null {
    const operations: TransactionOperation[] = [];
    for (const { bucket, key, value, expiryMs } of this.workspace.writes()) {
      const type = value === null ? CommandType.delete : CommandType.put;
      operations.push({ kind: "write", type, modifiers: 0, bucket, key, value: value ?? EMPTY_BYTES, expiryMs });
    }
    if (operations.length + watched.length + this.#ranges.length === 0 && this.#conditions.length <= 1) return null;
    return { conditions: [...watched, ...this.#conditions], operations, ranges: this.#ranges };
  }

  /** The keys that were read, then those that were only written. */
  usedKeys(): WantedLock[] {
    const used = new Map<string, WantedLock>();
    const note = ({ bucket, key }: BucketKey, isExclusive: boolean) =>
      used.set(nameOf({ bucket, key }), { bucket, key, isExclusive });
    for (const condition of this.#conditions) if (condition.kind !== "present") note(condition, false);
    for (const write of this.workspace.writes()) note(write, true);
    return [...used.values()];
  }

  #take(bucket: string, key: Uint8Array, result: Result): void {
    if (result.kind === "error") this.failure ??= result;
    const name = byteString(key);
    const ofBucket = this.#fetched.get(bucket) ?? new Map<string, Fetched>();
    if (this.failure !== null || ofBucket.has(name)) return;
    const version = result.kind === "stamped" ? (ownedResult(result) as StampedResult) : null;
    if (version !== null && version.expiryMs !== 0)
      this.#firstExpiryMs = Math.min(this.#firstExpiryMs, version.expiryMs);
    this.#fetched.set(bucket, ofBucket.set(name, { key, version }));
    this.#count(name.length + (version?.valueBytes ?? 0));
  }

  #count(byteCount: number): void {
    this.byteCount += KEY_OVERHEAD_BYTES + byteCount;
    if (++this.#keyCount > KEYS_MAX || this.byteCount > RESULT_VALUES_MAX * this.#host.settings.valueBytesMax)
      this.failure ??= TOO_MUCH;
  }
}

function readsOnlyItsKey(operation: TransactionOperation): boolean {
  return operation.kind === "read" || !(operation.type === CommandType.put || ON_SEVERAL_KEYS.has(operation.type));
}

/** Each key once. */
export function distinctKeys(keys: readonly BucketKey[]): BucketKey[] {
  return [...new Map(keys.map((one) => [nameOf(one), one])).values()];
}

/** The keys on which the effect of an operation depends. */
export function keysReadBy(ownBucket: string, operation: TransactionOperation): readonly BucketKey[] {
  const { bucket = ownBucket, key } = operation;
  if (operation.kind === "read" || readsOnlyItsKey(operation)) return [{ bucket, key }];
  if (operation.type === CommandType.put) return [];
  const { toBucket = bucket } = operation;
  return transactionKeys({ conditions: [], operations: [operation] }).map((key, i) => ({
    bucket: i === 0 ? bucket : toBucket,
    key,
  }));
}

/** The keys that a batch of scripts has listed by their prefix, under its own writes. Main thread only. */
import type { Coordinator } from "../../../cluster/coordinator.ts";
import { byteString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { keyBounds } from "../../../core/key-bounds.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import type { BucketKey, Overlay } from "../../../keys/overlay.ts";
import { KEY_OVERHEAD_BYTES } from "../../../keys/transaction-context.ts";
import { errorResult, type PageResult, type Result } from "../../../record/result.ts";
import { type Condition, type RangeCondition, TRANSACTION_KEYS_MAX } from "../../../record/transaction-format.ts";
import { type KeyWalk, walkKeys } from "../../../server/scan/key-walk.ts";
import { bytesOf } from "./conversions.ts";

/** Each key that was read is a condition of the commit. */
export const KEYS_MAX = TRANSACTION_KEYS_MAX;
/** SCAN returns more keys in pages, so that a script can still read all that it gets. */
const OPTIONAL_KEYS_MAX = 50_000;
const LISTINGS_MAX = 64;
/** The advice in each refusal of a script that does too much. Most such scripts are those of a job queue. */
export const IN_PARTS = "do the work in parts, for example remove the jobs of BullMQ with queue.clean(0, 10000, state)";
export const TOO_MUCH = errorResult(
  "TOO_LARGE",
  `a script reads at most ${KEYS_MAX} keys, ${LISTINGS_MAX} key patterns and four of the longest values; ` +
    `nothing was done; ${IN_PARTS}`,
);

/** Listed keys count towards the limits of the view (key-view.ts). */
interface View {
  readonly workspace: Overlay;
  failure: Result | null;
  count(byteCount: number): void;
  fits(keyCount: number, byteCount: number): boolean;
}

export class Listings {
  /** What the commit has to check. */
  readonly conditions: (Condition & BucketKey)[] = [];
  readonly ranges: (RangeCondition & { readonly bucket: string })[] = [];
  /** Whether a script has asked for a listing or a page. */
  isUsed = false;
  readonly #view: View;
  readonly #coordinator: Coordinator;
  readonly #listings = new Map<string, readonly string[]>();
  /** The listings that were given up, by bucket and prefix. */
  readonly #tooLong = new Set<string>();

  constructor(view: View, coordinator: Coordinator) {
    this.#view = view;
    this.#coordinator = coordinator;
  }

  /** The keys with this prefix; null until `fetch` has got them. */
  of(bucket: string, prefix: string): ReadonlySet<string> | null {
    this.isUsed = true;
    const stored = this.#listings.get(`${bucket}/${prefix}`);
    if (stored === undefined) return null;
    return this.#withOwnWrites(bucket, bytesOf(prefix), new Set(stored));
  }

  /**
   * A page of stored keys without those that the batch has removed. The last page also gets the keys that the batch has
   * written.
   */
  page(bucket: string, stored: readonly Uint8Array[], isLast: boolean): ReadonlySet<string> {
    this.isUsed = true;
    const { workspace } = this.#view;
    const left = stored.filter((key) => !workspace.has(bucket, key) || workspace.entryOf(bucket, key, true) !== null);
    const keys = new Set(left.map((key) => byteString(key)));
    return isLast ? this.#withOwnWrites(bucket, EMPTY_BYTES, keys) : keys;
  }

  #withOwnWrites(bucket: string, prefix: Uint8Array, keys: Set<string>): ReadonlySet<string> {
    for (const key of this.#view.workspace.writtenKeys(bucket, keyBounds(prefix, null, null))) {
      if (this.#view.workspace.entryOf(bucket, key, true) === null) keys.delete(byteString(key));
      else keys.add(byteString(key));
    }
    return keys;
  }

  /**
   * The commit checks that each listed key exists and that the range has no more. A listing beyond the limits fails the
   * batch, unless it `isOptional`: then it is left out.
   */
  *fetch(bucket: string, prefix: string, isOptional: boolean): Waiting {
    const name = `${bucket}/${prefix}`;
    const isHopeless = (isOptional && this.#tooLong.has(name)) || this.ranges.length === LISTINGS_MAX;
    const keys = isHopeless ? null : yield* this.#list(bucket, prefix, isOptional ? OPTIONAL_KEYS_MAX : KEYS_MAX);
    if (keys === null) {
      this.#tooLong.add(name);
      if (!isOptional) this.#view.failure ??= TOO_MUCH;
      return;
    }
    for (const key of keys) {
      this.conditions.push({ kind: "present", bucket, key: bytesOf(key) });
      this.#view.count(key.length);
    }
    this.#listings.set(name, keys);
    this.ranges.push({ bucket, ...keyBounds(bytesOf(prefix), null, null), count: keys.length });
  }

  /** Null if they do not fit. */
  *#list(bucket: string, prefix: string, keysMax: number): Waiting<readonly string[] | null> {
    const coordinator = this.#coordinator;
    const keys: string[] = [];
    let byteCount = 0;
    const fits = (): boolean => keys.length <= keysMax && this.#view.fits(keys.length, byteCount);
    const onPage = (page: PageResult): boolean => {
      for (const key of page.keys) {
        keys.push(byteString(key));
        byteCount += KEY_OVERHEAD_BYTES + key.length;
      }
      return this.#view.failure === null && fits();
    };
    const pattern = bytesOf(`${prefix.replace(/[*?[\\]/g, "\\$&")}*`);
    const walk: KeyWalk = { coordinator, bucket: coordinator.buckets.ref(bucket), pattern, mode: "keys", pace: null };
    const restart = (): void => {
      keys.length = 0;
      byteCount = 0;
    };
    const error = yield* catching(walkKeys(walk, onPage, restart));
    if (error !== undefined) this.#view.failure ??= errorResult(error.code, error.message);
    return fits() ? keys : null;
  }
}

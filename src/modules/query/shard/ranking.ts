/**
 * Ranks candidates by their exact vectors, and keeps the k best that pass the filter. The graph only points to a
 * candidate: its present entry decides. Its value is read only if it is needed and the vector is near enough.
 * Shard thread.
 */
import { bytesOfString, EMPTY_BYTES, hasStringAt } from "../../../core/bytes/bytes.ts";
import { covers, type IndexField } from "../../../indexing/definition.ts";
import { documentKeyOf, VECTOR } from "../../../indexing/entry-format.ts";
import { type Test, testOf } from "../language/filter.ts";
import { queriedDocumentAt, hitValue } from "../../../indexing/hash-document.ts";
import {
  compareHits,
  type NearestRequest,
  type NearHit,
  type WalkAnswer,
  type WalkStep,
} from "../../../indexing/nearest-step.ts";
import { PAGE_BYTES_MAX } from "../language/query.ts";
import { Budget, detached, type Rows, type Version, storedValue, walkStep } from "../../../indexing/rows.ts";
import { exactDistance } from "../vectors/kernel.ts";
import { KEY_START } from "./shard-graph.ts";

export class Ranking {
  /** The nearest first. */
  readonly hits: NearHit[] = [];
  readonly vector: Uint8Array;
  readonly #request: NearestRequest;
  readonly #field: IndexField;
  readonly #test: Test | null;
  #distanceMax: number;
  #hitBytes = 0;

  constructor(request: NearestRequest, field: IndexField) {
    this.#request = request;
    this.#field = field;
    this.#test = request.filter && testOf(request.filter);
    this.#distanceMax = request.radius ?? Number.POSITIVE_INFINITY;
    this.vector = Uint8Array.fromBase64(request.vector);
  }

  /** False if the key has no entry. Throws CORRUPTION. */
  consider(rows: Rows, key: string, budget: Budget): boolean {
    const entryKey = bytesOfString(this.#request.head + VECTOR + key);
    const entry = rows.get("entries", entryKey, 0);
    if (entry !== null) this.#consider(rows, { key, entryKey, entry }, budget);
    return entry !== null;
  }

  /** Throws CORRUPTION. */
  walk(rows: Rows, { ranges, from, distanceMax, visitsMax }: WalkStep): WalkAnswer {
    const budget = new Budget(visitsMax);
    // A document with an array has several entries.
    const met = new Set<string>();
    this.#distanceMax = Math.min(this.#distanceMax, distanceMax ?? Number.POSITIVE_INFINITY);
    const walk = { space: "entries", ranges, isReverse: false, from } as const;
    const reached = walkStep(rows, walk, budget, (entry) => {
      const key = documentKeyOf(entry);
      const entryKey = entry.keyMemory.subarray(entry.keyStart, entry.keyEnd);
      if (hasStringAt(entryKey, 0, entryKey.length, this.#request.head))
        this.#consider(rows, { key, entryKey, entry }, budget);
      else if (!met.has(key)) {
        met.add(key);
        this.consider(rows, key, budget);
      }
    });
    return { hits: this.hits, reached };
  }

  #consider(rows: Rows, found: { key: string; entryKey: Uint8Array; entry: Version }, budget: Budget): void {
    const { key, entryKey, entry } = found;
    const { filter, prefixes, excluded, keysOnly, hashFields } = this.#request;
    const { metric } = this.#field.vector!;
    const { stampHigh, stampLow } = entry;
    const distance = exactDistance(metric, this.vector, storedValue(entry));
    budget.read(entry);
    if (distance > this.#distanceMax || !covers(prefixes, key) || (excluded && key.startsWith(excluded))) return;
    // The vector of a hash may be a field that has expired.
    if (filter === null && keysOnly && hashFields === undefined)
      return this.#keep([distance, key, EMPTY_BYTES, entry.expiryMs]);
    const stored = rows.get("values", entryKey, KEY_START);
    if (stored === null) return;
    const version = hashFields === undefined ? stored : detached(stored);
    // The version that has written the entry has this vector.
    const isProven =
      version.stampHigh === stampHigh && version.stampLow === stampLow && !rows.hasExpiredFields(version);
    let present = distance;
    if (filter !== null || !isProven) {
      budget.read(version);
      const document = queriedDocumentAt(rows, hashFields !== undefined, version, budget);
      if (document === null || this.#test?.(document) === false) return;
      const floats = isProven ? undefined : document.vectorOf(this.#field);
      if (floats === null) return;
      if (floats !== undefined) present = exactDistance(metric, this.vector, floats);
    }
    this.#keep([present, key, keysOnly ? EMPTY_BYTES : hitValue(rows, version, hashFields), version.expiryMs]);
  }

  #keep(hit: NearHit): void {
    const { hits } = this;
    const { k } = this.#request;
    let [low, high] = [0, hits.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareHits(hits[middle]!, hit) < 0) low = middle + 1;
      else high = middle;
    }
    hits.splice(low, 0, hit);
    this.#hitBytes += hit[2]!.length - (hits.length > k ? (hits.pop()![2]?.length ?? 0) : 0);
    if (hits.length === k) this.#distanceMax = Math.min(this.#distanceMax, hits[k - 1]![0]);
    // The farthest hits give up their values if a page has no room for them.
    for (let at = hits.length - 1; at > 0 && this.#hitBytes > PAGE_BYTES_MAX; at--) {
      const [distance, key, value, expiryMs] = hits[at]!;
      if (value === null) continue;
      this.#hitBytes -= value.length;
      hits[at] = [distance, key, null, expiryMs];
    }
  }
}

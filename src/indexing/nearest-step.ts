/** The steps of a search for the nearest vectors, as plain values that travel to the shards. Any thread. */
import type { Filter } from "./query-types.ts";
import type { HitFields } from "./hash-document.ts";
import type { Range } from "./rows.ts";

export interface NearestRequest {
  /** The number of the index, and the head of the vector's part. */
  readonly number: number;
  readonly head: string;
  /** Its float32s in base 64. */
  readonly vector: string;
  readonly k: number;
  /** Farther hits are not wanted. A build that ignores it returns them too. */
  readonly radius?: number | undefined;
  /** Null if every document passes. */
  readonly filter: Filter | null;
  readonly prefixes: readonly string[];
  /** Keys with this prefix are left out. */
  readonly excluded?: string | undefined;
  readonly keysOnly: boolean;
  /** Present if the documents are hashes. */
  readonly hashFields?: HitFields | undefined;
}

/** Asks the graph for its nearest keys, and returns the best of them that pass the filter. */
export interface GraphStep {
  readonly candidateCount: number;
  readonly efSearch: number;
  /** Whether the graph itself passes over keys without the prefixes. That is slow if few keys have them. */
  readonly testsPrefixes: boolean;
}

/** Compares the query with the vector of each document that has an entry in the ranges. */
export interface WalkStep {
  /** The index whose entries are walked. */
  readonly number: number;
  readonly ranges: readonly Range[];
  readonly from: string | null;
  /** Only hits up to this distance are wanted; null is no bound. */
  readonly distanceMax: number | null;
  readonly visitsMax: number;
}

/** The key is a byte string. The value is null if it would exceed the bytes of a page. */
export type NearHit = readonly [distance: number, key: string, value: Uint8Array | null, expiryMs: number];

export interface GraphAnswer {
  /** The nearest first. Null if more candidates are needed. */
  readonly hits: readonly NearHit[] | null;
  /** False if the graph lacks vectors at present, so that only a walk can answer. */
  readonly isUsable: boolean;
}

export interface WalkAnswer {
  /** The nearest first. */
  readonly hits: readonly NearHit[];
  /** The `from` of the next step; null at the end. */
  readonly reached: string | null;
}

/** The nearest first. Keys decide between equal distances. */
export function compareHits(a: NearHit, b: NearHit): number {
  return a[0] - b[0] || (a[1] < b[1] ? -1 : Number(a[1] > b[1]));
}

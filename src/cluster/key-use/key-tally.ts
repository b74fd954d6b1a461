/**
 * The use of one bucket's keys on one node in one period, in fixed memory of about 200 KiB. The count-min sketch
 * decides which keys are candidates for the hottest. A candidate is counted exactly from then on, so reported counts
 * are never too high. Main thread only.
 */
import type { HotKey, KeyUseReport } from "../../core/reports/key-use-report.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import type { ByteRange } from "../../record/command-format.ts";
import { DistinctKeys, Frequencies } from "./sketches.ts";

const CANDIDATES_MAX = 64;
const REPORTED_MAX = 20;
const KEY_BYTES_MAX = 256;
/** The seeds are the same on all nodes, because their sketches are merged. */
const FIRST_SEED = 0x1b0c_4d37;
const SECOND_SEED = 0x5e2a_91c5;

interface Candidate {
  readonly first: number;
  readonly second: number;
  readonly key: Uint8Array;
  readonly isCut: boolean;
  estimate: number;
  reads: number;
  writes: number;
}

/** Sent to other nodes as JSON. */
export interface TallySummary {
  readonly ageMs: number;
  readonly operations: number;
  readonly registers: string;
  readonly candidates: readonly (HotKey & { readonly hash: string })[];
}

export class KeyTally {
  readonly #begunMs: number;
  readonly #frequencies = new Frequencies();
  readonly #distinct = new DistinctKeys();
  /** By their first hash. */
  readonly #candidates = new Map<number, Candidate>();
  /** No candidate has a lower estimate. */
  #floor = 0;
  #operations = 0;

  constructor(nowMs: number) {
    this.#begunMs = nowMs;
  }

  add({ bytes, start, end }: ByteRange, isWrite: boolean): void {
    const first = murmur3(bytes, start, end, FIRST_SEED) | 0;
    const second = murmur3(bytes, start, end, SECOND_SEED) | 0;
    this.#operations += 1;
    this.#distinct.add(first, second);
    const estimate = this.#frequencies.add(first, second);
    if (estimate <= this.#floor) return;
    let candidate = this.#candidates.get(first);
    if (candidate === undefined && this.#makeRoom(estimate)) {
      const key = new Uint8Array(bytes.subarray(start, Math.min(end, start + KEY_BYTES_MAX)));
      candidate = { first, second, key, isCut: key.length < end - start, estimate, reads: 0, writes: 0 };
      this.#candidates.set(first, candidate);
    }
    if (candidate?.second !== second) return;
    candidate.estimate = estimate;
    if (isWrite) candidate.writes += 1;
    else candidate.reads += 1;
  }

  summary(nowMs: number): TallySummary {
    const candidates = Array.from(this.#candidates.values(), ({ first, second, key, isCut, reads, writes }) => {
      return { hash: `${first} ${second}`, key: showKey(key), isCut, reads, writes };
    });
    return {
      ageMs: Math.round(nowMs - this.#begunMs),
      operations: this.#operations,
      registers: this.#distinct.encode(),
      candidates,
    };
  }

  /** Drops the coldest candidate if necessary. False if all are at least as hot as `estimate`. */
  #makeRoom(estimate: number): boolean {
    if (this.#candidates.size < CANDIDATES_MAX) return true;
    const coldest = this.#candidates.values().reduce((a, b) => (b.estimate < a.estimate ? b : a));
    this.#floor = coldest.estimate;
    return estimate > coldest.estimate && this.#candidates.delete(coldest.first);
  }
}

/** Merges the summaries of any nodes and periods. */
export function mergeTallies(summaries: readonly TallySummary[]): Omit<KeyUseReport, "bucket" | "missingNodes"> {
  const distinct = new DistinctKeys();
  const keys = new Map<string, HotKey>();
  let operations = 0;
  for (const summary of summaries) {
    operations += summary.operations;
    distinct.addEncoded(summary.registers);
    for (const { hash, key, isCut, reads, writes } of summary.candidates) {
      const known = keys.get(hash);
      keys.set(hash, { key, isCut, reads: reads + (known?.reads ?? 0), writes: writes + (known?.writes ?? 0) });
    }
  }
  return {
    windowMs: Math.max(0, ...summaries.map(({ ageMs }) => ageMs)),
    operations,
    distinctKeys: Math.min(operations, distinct.estimate()),
    hottest: [...keys.values()].sort((a, b) => b.reads + b.writes - a.reads - a.writes).slice(0, REPORTED_MAX),
  };
}

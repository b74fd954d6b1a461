/** Vectors, budgets and readers for the tests of vector search. */
import { EnvelopeError } from "../../../../src/core/errors.ts";
import type { Random } from "../../../../src/core/random.ts";
import type { MemoryBudget } from "../../../../src/modules/query/vectors/vector-set.ts";

export const UNLIMITED: MemoryBudget = { reserve: () => true, release: () => undefined };

export function randomVector(random: Random, dimensions: number): Float32Array {
  return Float32Array.from({ length: dimensions }, () => random.fraction() * 2 - 1);
}

export function readerOf(bytes: Uint8Array): (into: Uint8Array) => void {
  let at = 0;
  return (into) => {
    if (at + into.length > bytes.length) throw new EnvelopeError("CORRUPTION", "the file is too short");
    into.set(bytes.subarray(at, at + into.length));
    at += into.length;
  };
}

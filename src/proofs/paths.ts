/** The hashes on the paths of ledgers (RFC 9162, section 2.1) and of states (the sparse Merkle tree of ICS-23). */
import { check, fromBase64, toBase64 } from "./note-format.ts";
import type { LedgerProof, StateProof, VerifiedHead } from "./proof.ts";

const LEAF = Uint8Array.of(0);
const NODE = Uint8Array.of(1);
const EMPTY = new Uint8Array(32);
const PATH_LENGTH_MAX = 256;

export async function hashOf(...parts: readonly Uint8Array[]): Promise<Uint8Array> {
  const all = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return new Uint8Array(await crypto.subtle.digest("SHA-256", all));
}

/** Checks that a field is an array, before any of its elements is looked at. */
export function listOf(value: unknown, what: string, lengthMax: number): readonly unknown[] {
  check(Array.isArray(value), `${what} is missing`);
  check(value.length <= lengthMax, `${what} is too large`);
  return Array.from(value);
}

export function whole(value: unknown, what: string): number {
  check(typeof value === "number" && Number.isSafeInteger(value) && value >= 0, `${what} is not a whole number`);
  return value;
}

function u64(value: unknown, what: string): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(whole(value, what)));
  return bytes;
}

function hashes(path: unknown, what: string, hasGaps = false): Uint8Array[] {
  const hashAt = (hash: unknown) => (hasGaps && hash === null ? EMPTY : fromBase64(hash, `a hash of ${what}`, 32));
  return listOf(path, what, PATH_LENGTH_MAX).map(hashAt);
}

/**
 * For each sibling on the way from node `index` to the root: whether it is on the left. `last` is the last node of the
 * same level. Sizes exceed 32 bits, so this divides instead of shifting.
 */
function sidesOf(index: number, last: number): boolean[] {
  const sides: boolean[] = [];
  for (let at = index, end = last; end > 0; at = Math.floor(at / 2), end = Math.floor(end / 2)) {
    if (at % 2 === 1 || at < end) sides.push(at % 2 === 1);
  }
  return sides;
}

async function leadsTo(root: string, leaf: Uint8Array, path: Uint8Array[], sides: boolean[]): Promise<boolean> {
  let hash = leaf;
  for (const [at, sibling] of path.entries()) {
    hash = await (sides[at] ? hashOf(NODE, sibling, hash) : hashOf(NODE, hash, sibling));
  }
  return path.length === sides.length && toBase64(hash) === root;
}

export async function checkRecord(proof: LedgerProof, key: Uint8Array, value: Uint8Array, head: VerifiedHead) {
  check(whole(proof.number, "the number") < head.size, "the record lies beyond the signed ledger");
  const leaf = await hashOf(LEAF, u64(proof.timeMs, "the time"), await hashOf(value), key);
  const holds = await leadsTo(head.root, leaf, hashes(proof.path, "the path"), sidesOf(proof.number, head.size - 1));
  check(holds, "the record and its path do not lead to the signed root");
}

/** Whether the ledger `earlier`, which is shorter and not empty, is a prefix of `head`. */
export async function isPrefix(earlier: VerifiedHead, head: VerifiedHead, consistency: unknown): Promise<boolean> {
  const path = hashes(consistency, "the consistency path");
  // The path starts at the largest complete subtree that ends with the earlier ledger. It omits the earlier root.
  let [index, last] = [earlier.size - 1, head.size - 1];
  while (index % 2 === 1) [index, last] = [Math.floor(index / 2), Math.floor(last / 2)];
  const start = index === 0 ? fromBase64(earlier.root, "the earlier root", 32) : (path.shift() ?? EMPTY);
  const sides = sidesOf(index, last);
  const left = path.filter((_, at) => sides[at]);
  const hasEarlier = await leadsTo(earlier.root, start, left, sides.filter(Boolean));
  return hasEarlier && (await leadsTo(head.root, start, path, sides));
}

export async function checkEntry(proof: StateProof, key: Uint8Array, value: Uint8Array | null, head: VerifiedHead) {
  const { neighbour, expiryMs } = proof;
  const keyHash = await hashOf(key);
  let leaf: Uint8Array = EMPTY;
  if (value !== null) {
    leaf = await hashOf(LEAF, keyHash, await hashOf(u64(expiryMs, "the expiry"), value));
    check(expiryMs === 0 || expiryMs > head.timeMs, "the key had expired at the time of the head");
  } else if (neighbour) {
    const otherHash = fromBase64(neighbour.keyHash, "the neighbour's key hash", 32);
    check(neighbour.keyHash !== toBase64(keyHash), "the neighbour of the absent key is the key itself");
    leaf = await hashOf(LEAF, otherHash, fromBase64(neighbour.valueHash, "the neighbour's value hash", 32));
  }
  const path = hashes(proof.path, "the path", true);
  const sides = path.map((_, depth) => ((keyHash[depth >> 3]! << (depth & 7)) & 0x80) !== 0).reverse();
  check(await leadsTo(head.root, leaf, path, sides), "the value and its path do not lead to the signed root");
}

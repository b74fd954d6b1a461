/** The tree of a state bucket by its recursive definition, which shares no code with the trie. */
import { createHash } from "node:crypto";

const hash = (...parts) => new Uint8Array(parts.reduce((to, part) => to.update(part), createHash("sha256")).digest());
const ZEROS = new Uint8Array(32);

export function storedOf(value: string, expiryMs = 0): Uint8Array {
  return Buffer.concat([Buffer.from(expiryMs.toString(16).padStart(16, "0"), "hex"), Buffer.from(value)]);
}

const bitOf = (bytes, depth) => (bytes[depth >> 3] >> (7 - (depth % 8))) & 1;
const sideOf = (leaves, depth, side) => leaves.filter(({ keyHash }) => bitOf(keyHash, depth) === side);

function hashOf(leaves, depth) {
  if (leaves.length === 0) return ZEROS;
  if (leaves.length === 1) return hash(Uint8Array.of(0), leaves[0].keyHash, leaves[0].valueHash);
  return hash(Uint8Array.of(1), ...[0, 1].map((side) => hashOf(sideOf(leaves, depth, side), depth + 1)));
}

export class StateModel extends Map<string, { value: string; expiryMs: number }> {
  expire(nowMs: number): this {
    for (const [key, { expiryMs }] of this) if (expiryMs !== 0 && expiryMs <= nowMs) this.delete(key);
    return this;
  }

  root(): Uint8Array {
    return hashOf(this.#leaves(), 0);
  }

  pathOf(key: string) {
    const keyHash = hash(key);
    const path = [];
    let leaves = this.#leaves();
    for (let depth = 0; leaves.length > 1; depth++) {
      const others = sideOf(leaves, depth, 1 - bitOf(keyHash, depth));
      path.unshift(others.length === 0 ? null : hashOf(others, depth + 1));
      leaves = sideOf(leaves, depth, bitOf(keyHash, depth));
    }
    return { path, neighbour: this.has(key) ? null : (leaves[0] ?? null) };
  }

  #leaves() {
    return [...this].map(([key, { value, expiryMs }]) => ({
      keyHash: hash(key),
      valueHash: hash(storedOf(value, expiryMs)),
    }));
  }
}

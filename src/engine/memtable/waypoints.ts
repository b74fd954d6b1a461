/**
 * Shortcuts into the long chains of versions in a memtable. A chain links only from newer to older versions, and a key
 * with a history keeps every version. So the writer notes about every 32nd version that it keeps, and a search for an
 * old stamp begins at the nearest of them.
 *
 * They are outside the arena, so plain writes need no memory for them. Only the writer's thread has them: in any other
 * thread there are none, and a search walks the chain.
 */
import { compareVersionAge } from "./memtable-format.ts";

export const ORIGIN_MAX = 0xffff;

const OF_ARENA = new WeakMap<SharedArrayBuffer, Waypoints>();

export class Waypoints {
  readonly #words: Int32Array;
  /** The noted versions of each node, oldest first. */
  readonly #ofNode = new Map<number, number[]>();

  static of(arena: SharedArrayBuffer): Waypoints {
    const waypoints = OF_ARENA.get(arena) ?? new Waypoints(arena);
    OF_ARENA.set(arena, waypoints);
    return waypoints;
  }

  private constructor(arena: SharedArrayBuffer) {
    this.#words = new Int32Array(arena, 0, arena.byteLength >>> 2);
  }

  /** The newest version of a node has been overwritten and stays in the chain. */
  kept(node: number, version: number): void {
    // A hash chooses, because a counter could always hit the same key of several that are written in turn.
    const mixed = Math.imul(version, 0x9e37_79b1);
    if (Math.imul(mixed ^ (mixed >>> 15), 0x85eb_ca6b) >>> 27 !== 0) return;
    const versions = this.#ofNode.get(node);
    if (versions === undefined) this.#ofNode.set(node, [version]);
    else versions.push(version);
  }

  /** The older versions of a node have left its chain. */
  dropped(node: number): void {
    if (this.#ofNode.size > 0) this.#ofNode.delete(node);
  }

  clear(): void {
    this.#ofNode.clear();
  }

  /** The oldest noted version of the node that is newer than this stamp and origin; 0 if there is none. */
  above(node: number, stampHigh: number, stampLow: number, origin = ORIGIN_MAX): number {
    const versions = this.#ofNode.get(node);
    if (versions === undefined) return 0;
    let low = 0;
    let high = versions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareVersionAge(this.#words, versions[middle]!, stampHigh, stampLow, origin) > 0) high = middle;
      else low = middle + 1;
    }
    return versions[low] ?? 0;
  }
}

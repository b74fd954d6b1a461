/** The operations that embedded stores and servers get: plain reads and writes, and the core workloads of YCSB. */
import { zipfianRanks } from "../../src/cli/bench/key-distribution.ts";
import { Random } from "../../src/core/random.ts";

/** `modify` reads a key and then writes it. */
export type Operation = "read" | "update" | "insert" | "scan" | "modify";

interface Mix {
  readonly text: string;
  readonly usual: Operation;
  readonly other: Operation;
  readonly otherShare: number;
  /** `each` visits every key once, in a scattered order. */
  readonly keys: "uniform" | "zipfian" | "latest" | "each";
}

export const MIXES = {
  fill: { text: "SET of each key", usual: "update", other: "update", otherShare: 0, keys: "each" },
  set: { text: "SET", usual: "update", other: "update", otherShare: 0, keys: "uniform" },
  get: { text: "GET", usual: "read", other: "read", otherShare: 0, keys: "uniform" },
  a: { text: "50 % updates", usual: "read", other: "update", otherShare: 0.5, keys: "zipfian" },
  b: { text: "5 % updates", usual: "read", other: "update", otherShare: 0.05, keys: "zipfian" },
  c: { text: "reads only", usual: "read", other: "read", otherShare: 0, keys: "zipfian" },
  d: { text: "newest keys, 5 % inserts", usual: "read", other: "insert", otherShare: 0.05, keys: "latest" },
  e: { text: "scans, 5 % inserts", usual: "scan", other: "insert", otherShare: 0.05, keys: "zipfian" },
  f: { text: "50 % read-modify-write", usual: "read", other: "modify", otherShare: 0.5, keys: "zipfian" },
} as const satisfies Record<string, Mix>;

export type MixName = keyof typeof MIXES;

/** A prime above every number of keys, so that its multiples visit each key once. */
const STRIDE = 179_424_673;
/** A zipfian draw costs about as much as a quick read, so this many are made in advance and used in a cycle. */
const DRAWS = 1 << 20;

/** Chooses operations and numbers of keys. It lasts as long as its store, so that an insert is always a new key. */
export class Workload {
  readonly #random = new Random(1);
  readonly #keyCount: number;
  /** Inserted keys in the order of their acknowledgement. No read asks for a key before that. */
  readonly #inserted: number[] = [];
  #insertCount = 0;
  #mix: Mix = MIXES.fill;
  #ranks = new Uint32Array(0);
  #drawn = 0;

  constructor(keyCount: number) {
    this.#keyCount = keyCount;
  }

  use(name: MixName): void {
    this.#mix = MIXES[name];
    if (this.#ranks.length > 0 || this.#mix.keys === "uniform" || this.#mix.keys === "each") return;
    this.#ranks = new Uint32Array(DRAWS).map(zipfianRanks(this.#keyCount, this.#random));
  }

  nextOperation(): Operation {
    const { usual, other, otherShare } = this.#mix;
    return otherShare > 0 && this.#random.fraction() < otherShare ? other : usual;
  }

  nextKey(operation: Operation): number {
    if (operation === "insert") return this.#keyCount + this.#insertCount++;
    const { keys } = this.#mix;
    if (keys === "uniform") return this.#random.below(this.#keyCount);
    if (keys === "each") return ((this.#drawn++ % this.#keyCount) * STRIDE) % this.#keyCount;
    const rank = this.#ranks[this.#drawn++ % DRAWS]!;
    if (keys === "zipfian") return (rank * STRIDE) % this.#keyCount;
    const index = this.#inserted.length - 1 - rank;
    return index >= 0 ? this.#inserted[index]! : this.#keyCount + index;
  }

  acknowledgeInsert(key: number): void {
    this.#inserted.push(key);
  }
}

/** Random bytes, which no store can compress. */
export function randomValue(length: number, random: Random): Buffer {
  return Buffer.from(new Uint8Array(length).map(() => random.below(256)).buffer);
}

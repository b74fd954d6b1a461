/**
 * The count-min sketch and HyperLogLog of `bloom-filters`, fed with hashes of 32 bits. The library's own hashing works
 * on strings and takes longer than a whole GET. Main thread only.
 */
import { CountMinSketch, HyperLogLog } from "bloom-filters";

const COLUMNS = 4096;
const ROWS = 4;
/** 4,096 registers: a standard error of 1.6 %. */
const REGISTER_BITS = 12;
const REGISTERS = 1 << REGISTER_BITS;
/** The library counts ranks from 0, and cannot tell that rank from an unused register. */
const UNUSED = -1;

export class Frequencies extends CountMinSketch {
  constructor() {
    super(COLUMNS, ROWS);
  }

  /** Counts one use of the key with these two hashes. Returns its estimated count, which is never too low. */
  add(first: number, second: number): number {
    let least = Number.POSITIVE_INFINITY;
    for (let row = 0; row < ROWS; row++) {
      least = Math.min(least, ++this._matrix[row]![(first + Math.imul(row, second | 1)) & (COLUMNS - 1)]!);
    }
    return least;
  }
}

export class DistinctKeys extends HyperLogLog {
  constructor() {
    super(REGISTERS);
    this._registers.fill(UNUSED);
  }

  add(first: number, second: number): void {
    const register = first >>> (32 - REGISTER_BITS);
    this._registers[register] = Math.max(this._registers[register]!, Math.clz32(second));
  }

  /** Base64 of one byte for each register. */
  encode(): string {
    return Uint8Array.from(this._registers, (rank) => rank - UNUSED).toBase64();
  }

  addEncoded(encoded: string): void {
    const ranks = Buffer.from(encoded, "base64");
    this._registers = this._registers.map((rank, i) => Math.max(rank, (ranks[i] ?? 0) + UNUSED));
  }

  /** Small sets are estimated from the unused registers (linear counting). The library would report half their size. */
  estimate(): number {
    const linear = REGISTERS * Math.log(REGISTERS / this._registers.filter((rank) => rank === UNUSED).length);
    return Math.round(linear <= 3 * REGISTERS ? linear : this.count());
  }
}

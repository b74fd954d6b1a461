/**
 * The input tables of running compactions, and the key ranges that they write into a level. Two compactions may run at
 * the same time if they share no input and do not write into overlapping ranges of a level. Stamps, not places, decide
 * which version is newest, so no other conflict exists. Quarantined tables are withheld while they exist: no job reads
 * or moves them, or writes over their keys on their own level. One thread.
 */
import type { KeyRange } from "../../sstable/key-ranges.ts";
import { rangeOf, rangesOverlap } from "./older-ranges.ts";
import type { Table } from "../../sstable/table.ts";

export interface Claim {
  readonly inputs: ReadonlySet<Table>;
  readonly outputLevel: number;
  /** Null if there are no inputs. */
  readonly range: KeyRange | null;
}

/** The claim of a job that reads `inputs` and writes into `outputLevel`. */
export function claimOf(inputs: readonly Table[], outputLevel: number): Claim {
  return { inputs: new Set(inputs), outputLevel, range: rangeOf(inputs) };
}

export class Claims {
  readonly #running = new Set<Claim>();
  readonly #withheld = new Set<Claim>();

  /** Number of running compactions. */
  get count(): number {
    return this.#running.size;
  }

  add(claim: Claim): void {
    this.#running.add(claim);
  }

  remove(claim: Claim): void {
    this.#running.delete(claim);
  }

  get hasWithheld(): boolean {
    return this.#withheld.size > 0;
  }

  /** Adds a claim that no job ends. */
  withhold(claim: Claim): void {
    this.#withheld.add(claim);
  }

  isWithheld(table: Table): boolean {
    for (const claim of this.#withheld) if (claim.inputs.has(table)) return true;
    return false;
  }

  /** Drops claims of withheld tables that do not belong to the tree any more. */
  releaseGone(isLive: (table: Table) => boolean): void {
    for (const claim of this.#withheld) if (![...claim.inputs].some(isLive)) this.#withheld.delete(claim);
  }

  /** Whether a running compaction reads the table, or it is withheld. */
  has(table: Table): boolean {
    return this.#some((claim) => claim.inputs.has(table));
  }

  hasAny(tables: readonly Table[]): boolean {
    return this.#running.size + this.#withheld.size > 0 && tables.some((table) => this.has(table));
  }

  /** Whether another job writes into this range of the level. Runs of level 0 may overlap each other. */
  writesInto(level: number, range: KeyRange): boolean {
    if (level === 0) return false;
    return this.#some(
      (claim) => claim.outputLevel === level && claim.range !== null && rangesOverlap(claim.range, range),
    );
  }

  #some(test: (claim: Claim) => boolean): boolean {
    for (const claim of this.#running) if (test(claim)) return true;
    for (const claim of this.#withheld) if (test(claim)) return true;
    return false;
  }
}

/** Some blocks of a quarantined table, which a cursor reads like a table of their own. One thread. */
import type { EnvelopeError } from "../../core/errors.ts";
import type { BlockPlace } from "./block-format.ts";
import type { KeyRange } from "./key-ranges.ts";
import type { ReadAhead } from "./read-ahead.ts";
import type { BlockSpan, Table } from "./table.ts";

export class TablePart {
  readonly table: Table;
  /** Null if the blocks may be read. */
  readonly damage: EnvelopeError | null;
  /** Bounds of its keys, which need not be keys. */
  readonly footer: KeyRange;
  /** Whether `footer.largest` belongs to the next part. */
  readonly isEndOpen: boolean;
  readonly blockCount: number;
  readonly #first: number;

  constructor(table: Table, { first, end }: BlockSpan, damage: EnvelopeError | null) {
    this.table = table;
    this.damage = damage;
    this.isEndOpen = end < table.blockCount;
    const { smallest, largest } = table.footer;
    this.footer = {
      smallest: first === 0 ? smallest : table.anchor(first),
      largest: this.isEndOpen ? table.anchor(end) : largest,
    };
    this.blockCount = end - first;
    this.#first = first;
  }

  findBlock(target: Uint8Array, targetBytes: number): number {
    return Math.max(0, Math.min(this.table.findBlock(target, targetBytes) - this.#first, this.blockCount - 1));
  }

  anchorBucket(block: number): number {
    return this.table.anchorBucket(this.#first + block);
  }

  loadBlock(block: number, place: BlockPlace, ahead: ReadAhead | null): void {
    this.table.loadBlock(this.#first + block, place, ahead);
  }
}

/** The blocks before the damage, the damaged ones and those behind it. A sound table is one part. */
export function partsOf(table: Table): TablePart[] {
  const { damage, damagedBlocks, blockCount } = table;
  if (damagedBlocks === null) return [new TablePart(table, { first: 0, end: blockCount }, damage)];
  return [
    new TablePart(table, { first: 0, end: damagedBlocks.first }, null),
    new TablePart(table, damagedBlocks, damage),
    new TablePart(table, { first: damagedBlocks.end, end: blockCount }, null),
  ].filter((part) => part.blockCount > 0);
}

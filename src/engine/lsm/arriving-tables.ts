/**
 * Writes tables of versions that another member sends, in order and a few at a time. The tables are invisible until
 * their records are published; before that, a start removes their files. One thread.
 */
import { assert } from "../../core/assert.ts";
import type { GivenVersion } from "../../record/range-piece-format.ts";
import type { TableRecord } from "../manifest-format.ts";
import { removeGarbage } from "../garbage.ts";
import type { JobHome } from "./compaction/rewrite-job.ts";
import { tableName } from "../sstable/table-format.ts";
import { TableWriter } from "../sstable/table-writer.ts";

export class ArrivingTables {
  readonly #home: JobHome;
  readonly #finished: TableRecord[] = [];
  #writer: TableWriter | null = null;
  /** The current table has all its versions and is being written to disk. */
  #isWriting = false;

  constructor(home: JobHome) {
    this.#home = home;
  }

  /** Whether the current table must be written before more versions can be added. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  take(versions: readonly GivenVersion[]): void {
    assert(!this.#isWriting, "a table is written before the next one begins");
    const { options, identity, directory, disk } = this.#home;
    for (const { bucket, key, stampHigh, stampLow, origin, expiryMs, value, kind } of versions) {
      if (this.#writer === null) {
        const number = this.#home.takeFileNumber();
        this.#writer = new TableWriter(options, identity, number, `${directory}/${tableName(number)}`);
      }
      this.#writer.add(bucket, key, kind, stampHigh, stampLow, origin, expiryMs, value);
    }
    if (this.#writer === null || this.#writer.byteCount < options.tableBytesMax) return;
    this.#writer.seal(disk);
    this.#isWriting = true;
  }

  /** Call this after the last version. */
  finish(): void {
    if (this.#writer === null || this.#isWriting) return;
    this.#writer.seal(this.#home.disk);
    this.#isWriting = true;
  }

  /** Writes a part of the current table. True if there is more to write. */
  writeStep(budgetBytes: number): boolean {
    const writer = this.#writer;
    if (writer === null || !this.#isWriting) return false;
    if (writer.writeStep(budgetBytes)) return true;
    this.#finished.push(writer.record(0, 0));
    this.#writer = null;
    this.#isWriting = false;
    return false;
  }

  /** The finished tables, as one new run of level 0. They are complete and synced. */
  get records(): readonly TableRecord[] {
    assert(this.#writer === null, "all tables are written");
    const run = this.#finished[0]?.number ?? 0;
    return this.#finished.map((record) => ({ ...record, level: 0, run }));
  }

  /** Removes the tables. They will not be published. */
  discard(): void {
    const { disk, directory } = this.#home;
    const numbers = this.#finished.splice(0).map(({ number }) => number);
    if (this.#writer !== null) numbers.push(this.#writer.number);
    this.#writer?.close();
    this.#writer = null;
    this.#isWriting = false;
    for (const number of numbers) {
      const path = `${directory}/${tableName(number)}`;
      if (disk.exists(path)) removeGarbage(disk, path);
    }
  }
}

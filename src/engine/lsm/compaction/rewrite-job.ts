/**
 * The common part of flush and compaction: writes the versions of a source that survive into new tables, which end at
 * `tableBytesMax`. At the end one edit of the manifest publishes them. Steps alternate between building a table in
 * memory and writing it to disk.
 *
 * A job that has not begun may be executed by another thread: `reserveNumbers` provides the numbers for its tables, and
 * `adopt` takes their records. The next step publishes them. One thread.
 */
import { assert } from "../../../core/assert.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { FileNumber } from "../../../core/ids.ts";
import type { Disk } from "../../../env/disk.ts";
import { type VersionCursor, VersionKind } from "../../../record/version.ts";
import type { DropRule, Job } from "./job.ts";
import type { StateChange } from "../manifest.ts";
import type { TableRecord } from "../../manifest-format.ts";
import { mayHoldOlder, type OlderRanges } from "./older-ranges.ts";
import { removeGarbage } from "../../garbage.ts";
import { Survivors, tombstoneExpiry } from "./survivors.ts";
import { tableName } from "../../sstable/table-format.ts";
import { TableWriter } from "../../sstable/table-writer.ts";
import type { TreeIdentity, TreeOptions } from "../../tree-options.ts";

/** The parts of the tree that a job uses. */
export interface JobHome {
  readonly disk: Disk;
  readonly directory: string;
  readonly options: TreeOptions;
  readonly identity: TreeIdentity;
  takeFileNumber(): FileNumber;
}

/** The functions of the tree for its jobs. */
export interface JobPorts {
  /** Makes a change of state durable and visible. */
  publish(change: StateChange): void;
  /**
   * After a failed `publish`: whether the manifest on disk may contain the new tables, so that they must not be
   * deleted.
   */
  mayBePublished(): boolean;
  /** Called when the job has finished or was aborted. */
  ended(): void;
}

export interface Rewrite {
  /** Read from start to end. Null if nothing is rewritten and the job only publishes its edit. */
  readonly source: VersionCursor | null;
  /** The tables of `source`, one list per run; empty for a memtable. */
  readonly inputs: readonly (readonly TableRecord[])[];
  readonly rule: DropRule;
  readonly older: OlderRanges;
  /** Makes the result durable and visible. The caller sets level and run of the records. */
  publish(tables: readonly TableRecord[]): void;
  /** Like that of JobPorts. */
  mayBePublished(): boolean;
  /** Called once, when the job has finished or was aborted: releases its resources. */
  ended(): void;
}

/** Cost of visiting a version, in addition to its bytes. */
const VERSION_OVERHEAD_BYTES = 32;

/** Factor for reserved numbers. Tables end only after they have reached their size, so half as many would suffice. */
const RESERVE = 2;

/** A table leaves so many times its own size free, if that is less than `spareBytes`. */
const SPARE_SHARE = 3;

export class RewriteJob implements Job {
  readonly home: JobHome;
  readonly work: Rewrite;
  /** Bytes processed so far: read from the source, and written. */
  doneBytes = 0;
  readonly #survivors: Survivors;
  #finished: TableRecord[] = [];
  #reserved: FileNumber[] = [];
  #writer: TableWriter | null = null;
  #state: "merging" | "writing" | "publishing" | "ended" = "merging";
  #isPositioned = false;

  constructor(home: JobHome, work: Rewrite) {
    this.home = home;
    this.work = work;
    this.#survivors = new Survivors(work.rule, (tableKey, high, low) => mayHoldOlder(work.older, tableKey, high, low));
    if (work.source === null) this.#state = "publishing";
  }

  step(budgetBytes: number): boolean {
    assert(this.#state !== "ended", "a job that has ended takes no more steps");
    assert(Math.floor(budgetBytes) === budgetBytes, "a budget is in whole bytes");
    if (this.#state === "publishing") {
      this.work.publish(this.#finished);
      this.#end();
      return false;
    }
    const end = this.doneBytes + budgetBytes;
    do {
      if (this.#state === "merging") this.#merge(end - this.doneBytes);
      else this.#write(end - this.doneBytes);
    } while (this.doneBytes < end && this.#isRewriting);
    return true;
  }

  /** Reserves numbers for all tables that `sourceBytes` of input may produce. */
  reserveNumbers(sourceBytes: number): readonly FileNumber[] {
    assert(!this.#isPositioned && this.#reserved.length === 0, "numbers are reserved before the first step");
    const count = Math.ceil((sourceBytes * RESERVE) / this.home.options.tableBytesMax) + RESERVE;
    this.#reserved = Array.from({ length: count }, () => this.home.takeFileNumber());
    return this.#reserved;
  }

  /** Takes the tables that another thread has written and synced for this job. */
  adopt(tables: readonly TableRecord[]): void {
    assert(this.#state === "merging" && this.#reserved.length > 0, "only work that was given away is adopted");
    this.#finished = [...tables];
    this.#reserved = [];
    this.#state = "publishing";
  }

  /** Whether the next step publishes the tables. */
  get isWritten(): boolean {
    return this.#state === "publishing";
  }

  get #isRewriting(): boolean {
    return this.#state === "merging" || this.#state === "writing";
  }

  abort(): void {
    if (this.#state === "ended") return;
    const mustStay = this.#state === "publishing" && this.work.mayBePublished();
    this.#end();
    this.#writer?.close();
    if (mustStay) return;
    const { disk, directory } = this.home;
    const numbers = [...this.#reserved, ...this.#finished.map((table) => table.number)];
    if (this.#writer !== null) numbers.push(this.#writer.number);
    for (const number of numbers) {
      const path = `${directory}/${tableName(number)}`;
      if (disk.exists(path)) removeGarbage(disk, path);
    }
  }

  #merge(budgetBytes: number): void {
    const { source } = this.work;
    assert(source !== null, "a merging job has a source");
    if (!this.#isPositioned) source.seek(0, EMPTY_BYTES);
    this.#isPositioned = true;
    let left = budgetBytes;
    while (source.valid) {
      if (left <= 0) return;
      const cost = this.#takeVersion(source);
      left -= cost;
      this.doneBytes += cost;
      if (this.#writer !== null && this.#isFull(this.#writer, source)) {
        this.#seal(this.#writer);
        return;
      }
    }
    if (this.#writer === null) this.#state = "publishing";
    else this.#seal(this.#writer);
  }

  /** All versions of a key must be in one table, because tables of a run do not overlap. */
  #isFull(writer: TableWriter, source: VersionCursor): boolean {
    const isFull = writer.byteCount >= this.home.options.tableBytesMax;
    return isFull && !(source.valid && writer.endsWith(source.bucket, source.key));
  }

  /** Keeps or drops the current version and moves on. Returns the cost. */
  #takeVersion(source: VersionCursor): number {
    const fate = this.#survivors.fateOf(source);
    const key = source.key;
    const value = fate === "keep" ? source.value : EMPTY_BYTES;
    const cost = VERSION_OVERHEAD_BYTES + key.length + value.length;
    if (fate !== "drop") {
      const kind = fate === "keep" ? source.kind : VersionKind.tombstone;
      const expiryMs = fate === "keep" ? source.expiryMs : tombstoneExpiry(fate);
      this.#survivors.noteKept(key.length + value.length);
      this.#writer ??= this.#newWriter();
      this.#writer.add(source.bucket, key, kind, source.stampHigh, source.stampLow, source.origin, expiryMs, value);
    }
    source.next();
    return cost;
  }

  #newWriter(): TableWriter {
    const { options, identity, directory } = this.home;
    const number = this.home.takeFileNumber();
    return new TableWriter(options, identity, number, `${directory}/${tableName(number)}`);
  }

  #seal(writer: TableWriter): void {
    const { disk, directory, options } = this.home;
    // A small table may go into the reserve: flushing gives back the segments behind it, which are larger.
    const spareBytes = Math.min(options.spareBytes ?? 0, SPARE_SHARE * writer.byteCount);
    if (spareBytes > 0 && disk.freeBytes(directory) < writer.byteCount + spareBytes) {
      throw new EnvelopeError("DISKFULL", `no room for a table of ${writer.byteCount} bytes in ${directory}`);
    }
    writer.seal(disk);
    this.#state = "writing";
  }

  #write(budgetBytes: number): void {
    const writer = this.#writer;
    assert(writer !== null, "a writing job has a table");
    this.doneBytes += Math.min(budgetBytes, writer.byteCount);
    if (writer.writeStep(budgetBytes)) return;
    this.#finished.push(writer.record(0, 0));
    this.#writer = null;
    this.#state = this.work.source?.valid === true ? "merging" : "publishing";
  }

  #end(): void {
    this.#state = "ended";
    this.work.ended();
  }
}

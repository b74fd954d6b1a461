/**
 * Entries in the log that are not applied yet. Their bytes are kept in memory up to a limit. Later ones (of a follower
 * far ahead of its known commit index, or of a log that was just recovered) are read back from the log when they are
 * needed. Indexes are consecutive from `nextIndex` to `lastIndex`. Shard thread.
 */
import { assert } from "../../core/assert.ts";
import type { LogIndex } from "../../core/ids.ts";
import type { Log } from "../../engine/wal/log.ts";

const READ_BACK_BYTES = 1024 * 1024;

/** Entries up to this index that were appended with the same `wantResults`. */
interface EntryRun {
  readonly firstIndex: LogIndex;
  readonly wantResults: boolean;
}

export class PendingEntries {
  readonly #log: Log;
  readonly #bytesMax: number;
  /** A deque: `#entries[#head]` is the entry at `nextIndex`. It holds the first part of the pending entries. */
  #entries: Uint8Array[] = [];
  #head = 0;
  #heldBytes = 0;
  #runs: EntryRun[] = [];
  /** The next entry to apply. */
  nextIndex: LogIndex;
  /** The last entry of the log; `nextIndex` − 1 if nothing is pending. */
  lastIndex: LogIndex;

  constructor(log: Log, nextIndex: LogIndex, lastIndex: LogIndex, bytesMax: number) {
    this.#log = log;
    this.#bytesMax = bytesMax;
    this.nextIndex = nextIndex;
    this.lastIndex = lastIndex;
  }

  /** Takes consecutive entries that the log has staged. Existing entries from `firstIndex` on are superseded. */
  append(firstIndex: LogIndex, entries: readonly Uint8Array[], wantResults: boolean): void {
    assert(firstIndex >= this.nextIndex, "an applied entry is never superseded");
    assert(firstIndex <= this.lastIndex + 1, "entries follow each other without a gap");
    if (firstIndex <= this.lastIndex) this.#supersede(firstIndex);
    this.#noteRun(firstIndex, wantResults);
    // Only a first part is held: after one entry was left to the log, all later ones are too.
    let isPrefix = this.nextIndex + this.#heldCount === firstIndex;
    for (const entry of entries) {
      isPrefix &&= this.#heldBytes + entry.length <= this.#bytesMax;
      if (!isPrefix) break;
      this.#entries.push(entry);
      this.#heldBytes += entry.length;
    }
    this.lastIndex = (firstIndex + entries.length - 1) as LogIndex;
  }

  /**
   * The entry at `nextIndex`, which the log has. Only entries up to `through` are read back: later ones may be
   * superseded by entries that are staged but not written, because the disk is full.
   */
  peek(through: LogIndex): Uint8Array {
    assert(this.nextIndex <= through, "an entry is looked at when it may be applied");
    if (this.#heldCount === 0) {
      this.#entries = this.#log.read(this.nextIndex, READ_BACK_BYTES).slice(0, through - this.nextIndex + 1);
      this.#head = 0;
      for (const entry of this.#entries) this.#heldBytes += entry.length;
    }
    const entry = this.#entries[this.#head];
    assert(entry !== undefined, "an entry that is not applied is still in the log");
    return entry;
  }

  /** The entries in memory, from the one that `peek` has returned on. */
  *held(): Generator<Uint8Array, void> {
    for (let i = this.#head; i < this.#entries.length; i++) yield this.#entries[i]!;
  }

  /** Whether the results of the entry at `nextIndex` are wanted. */
  get wantResults(): boolean {
    const runs = this.#runs;
    while (runs.length > 1 && runs[1]!.firstIndex <= this.nextIndex) runs.shift();
    return runs.length > 0 && runs[0]!.firstIndex <= this.nextIndex && runs[0]!.wantResults;
  }

  /** The entry at `nextIndex` has been applied. */
  advance(): void {
    this.#heldBytes -= this.#entries[this.#head]!.length;
    this.#head += 1;
    this.nextIndex = (this.nextIndex + 1) as LogIndex;
    if (this.#head === this.#entries.length) {
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head === 1024) {
      this.#entries.splice(0, this.#head);
      this.#head = 0;
    }
  }

  get #heldCount(): number {
    return this.#entries.length - this.#head;
  }

  #supersede(firstIndex: LogIndex): void {
    const keptCount = Math.min(this.#heldCount, firstIndex - this.nextIndex);
    for (let i = this.#head + keptCount; i < this.#entries.length; i++) this.#heldBytes -= this.#entries[i]!.length;
    this.#entries.length = this.#head + keptCount;
    while (this.#runs.length > 0 && this.#runs.at(-1)!.firstIndex >= firstIndex) this.#runs.pop();
    this.lastIndex = (firstIndex - 1) as LogIndex;
  }

  #noteRun(firstIndex: LogIndex, wantResults: boolean): void {
    const last = this.#runs.at(-1);
    if ((last?.wantResults ?? false) !== wantResults) this.#runs.push({ firstIndex, wantResults });
  }
}

/**
 * The places of the memtables' large values in the log, so that a flush can point to them instead of copying them. The
 * memtables do not contain this. Stamps rise along the log, so the places of an arena are columns in the order of its
 * commands, 20 bytes for each value, and are found by binary search for the stamp. Only plain puts are recorded,
 * because results of other commands are not in the log. Shard thread.
 */
import type { LogIndex } from "../../core/ids.ts";
import { compareStamps } from "../../core/stamp.ts";
import type { EntryPlace, Log } from "../../engine/wal/log.ts";
import type { CommandReader } from "../../record/command-format.ts";
import type { ValueLocator } from "../../engine/lsm/compaction/separating-cursor.ts";
import type { ValueOptions } from "../../engine/tree-options.ts";
import { grown } from "../../core/bytes/bytes.ts";

const PLACES_MIN = 64;

/** Whether no value may stay in this segment of the log, because it is damaged. */
type DamageTest = (segmentId: number) => boolean;

export class ValuePlaces {
  readonly #log: Log;
  readonly #thresholdBytes: number;
  readonly #shareMin: number;
  /** The entry that is being applied, until it has been located; then 0. */
  #index = 0;
  readonly #entry: EntryPlace = { segmentId: 0, offset: 0 };
  readonly #frozen = new Map<number, PlaceColumns>();
  readonly #isDamaged: DamageTest;
  #active: PlaceColumns;

  constructor(log: Log, { thresholdBytes, shareMin = 0 }: ValueOptions) {
    this.#shareMin = shareMin;
    this.#log = log;
    this.#thresholdBytes = thresholdBytes;
    this.#isDamaged = (segmentId) => log.damagedSegments.some(({ id }) => id === segmentId);
    this.#active = new PlaceColumns(this.#isDamaged);
  }

  /** The entry of the following commands. */
  beginEntry(index: LogIndex): void {
    this.#index = index;
  }

  /** A put into the active memtable; it begins at `offset` of its entry. */
  note(command: CommandReader, offset: number, commandBytes: number): void {
    if (command.valueEnd - command.valueStart < this.#thresholdBytes) return;
    if (this.#index !== 0) this.#log.locate(this.#index as LogIndex, this.#entry);
    this.#index = 0;
    const { segmentId, offset: entryOffset } = this.#entry;
    this.#active.add(command.stampHigh, command.stampLow, segmentId, entryOffset + offset, commandBytes);
  }

  /** The active arena, with this number, has been frozen. */
  freeze(arena: number): void {
    this.#frozen.set(arena, this.#active);
    this.#active = new PlaceColumns(this.#isDamaged);
  }

  /** The places of an arena whose versions take `arenaBytes`; null if its large values are too few to separate. */
  of(arena: number, arenaBytes: number): ValueLocator | null {
    const places = this.#frozen.get(arena) ?? this.#active;
    return places.totalBytes > arenaBytes * this.#shareMin ? places : null;
  }

  /** A frozen arena is in tables. */
  drop(arena: number): void {
    this.#frozen.delete(arena);
  }

  /** The active arena has been cleared. */
  reset(): void {
    this.#active = new PlaceColumns(this.#isDamaged);
  }
}

class PlaceColumns implements ValueLocator {
  segmentId = 0;
  commandOffset = 0;
  commandBytes = 0;
  /** Bytes of all commands. */
  totalBytes = 0;
  readonly #isDamaged: DamageTest;
  #count = 0;
  #stampsHigh = new Uint32Array(PLACES_MIN);
  #stampsLow = new Uint32Array(PLACES_MIN);
  #segmentIds = new Uint32Array(PLACES_MIN);
  #offsets = new Uint32Array(PLACES_MIN);
  #byteCounts = new Uint32Array(PLACES_MIN);

  constructor(isDamaged: DamageTest) {
    this.#isDamaged = isDamaged;
  }

  add(stampHigh: number, stampLow: number, segmentId: number, offset: number, byteCount: number): void {
    const at = this.#count;
    if (at === this.#offsets.length) this.#grow();
    this.#stampsHigh[at] = stampHigh;
    this.#stampsLow[at] = stampLow;
    this.#segmentIds[at] = segmentId;
    this.#offsets[at] = offset;
    this.#byteCounts[at] = byteCount;
    this.#count = at + 1;
    this.totalBytes += byteCount;
  }

  find(stampHigh: number, stampLow: number): boolean {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareStamps(this.#stampsHigh[middle]!, this.#stampsLow[middle]!, stampHigh, stampLow) < 0) low = middle + 1;
      else high = middle;
    }
    if (low === this.#count || this.#stampsHigh[low] !== stampHigh || this.#stampsLow[low] !== stampLow) return false;
    this.segmentId = this.#segmentIds[low]!;
    this.commandOffset = this.#offsets[low]!;
    this.commandBytes = this.#byteCounts[low]!;
    return !this.#isDamaged(this.segmentId);
  }

  #grow(): void {
    this.#stampsHigh = grown(this.#stampsHigh);
    this.#stampsLow = grown(this.#stampsLow);
    this.#segmentIds = grown(this.#segmentIds);
    this.#offsets = grown(this.#offsets);
    this.#byteCounts = grown(this.#byteCounts);
  }
}

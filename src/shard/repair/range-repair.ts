/**
 * Repairs what a damaged table or value file contained, by the data of another member in the same ranges of keys
 * (range-source.ts). This replica has refused commands that needed the damaged file, so more is missing than the file's
 * content. But nothing outside of the file's range is wrong, and an undamaged member that has applied entries up to
 * some index has everything in the range as of that index. So:
 *
 *   begin      stops applying until a member is found that provides the ranges as of an index that is not behind
 *   holdAt     the member provides them as of this index: applies entries up to it, and none after it
 *   take       pieces become tables, which belong to no state yet
 *   end        when exactly that index is applied, flushes all memtables. Then one edit of the manifest replaces
 *              everything in the ranges (range-replacement.ts), including the damaged file, and records that tables are
 *              complete up to this index. The quarantine record is removed, and applying continues
 *
 * Before that edit nothing has changed except that applying waits, so abandoning a repair only ends the wait. After a
 * restart a repair begins anew, because the start has applied an unknown part of the log. Snapshots in memory end with
 * the repair. The other member provides the older versions of histories and durable pins.
 *
 * Another member with damage elsewhere may repair itself from here at the same time. Shard thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { LogIndex } from "../../core/ids.ts";
import { MAX_STAMP } from "../../core/stamp.ts";
import type { ShardReply } from "../../bridge/shard-protocol.ts";
import type { Logger } from "../../env/environment.ts";
import { decodeRangePiece } from "../../record/range-piece-format.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import type { ArrivingTables } from "../../engine/lsm/arriving-tables.ts";
import { coversRange, type KeyRange, SESSION_RANGE } from "../../engine/sstable/key-ranges.ts";
import type { FlushedPosition } from "../../engine/manifest-format.ts";
import type { RangeReplacement } from "../../engine/lsm/range-replacement.ts";
import type { Maintenance } from "../maintenance/maintenance.ts";
import type { Quarantine } from "./quarantine.ts";
import type { VersionStore } from "../store/version-store.ts";

/** The repaired data, which change when a snapshot is installed. */
export interface RepairedParts {
  readonly store: VersionStore;
  readonly quarantine: Quarantine;
  readonly maintenance: Maintenance;
}

export interface RangeRepairPorts {
  reply(reply: ShardReply): void;
  /** The last applied entry, and the position that tables would record if everything were flushed. */
  position(): FlushedPosition;
  /** The ranges have been repaired. */
  repaired(ranges: readonly KeyRange[]): void;
}

interface Repair {
  readonly parts: RepairedParts;
  readonly ranges: readonly KeyRange[];
  /** No entry after this one is applied. */
  holdIndex: LogIndex;
  /** The index of the provided ranges; null until a member has been found. */
  index: LogIndex | null;
  arriving: ArrivingTables | null;
  nextOrdinal: number;
  isComplete: boolean;
  /** No member provides the ranges, so the versions in them that are newer than the damage stay. */
  keepsNewer: boolean;
  /** Request to answer when its piece has been written. */
  pieceRequest: number | null;
  /** Request to answer at the end. */
  endRequest: number | null;
  flush: "due" | "asked" | "done";
  replacement: RangeReplacement | null;
}

export class RangeRepair {
  readonly #stepBytes: number;
  readonly #log: Logger;
  readonly #ports: RangeRepairPorts;
  #repair: Repair | null = null;

  constructor(stepBytes: number, log: Logger, ports: RangeRepairPorts) {
    this.#stepBytes = stepBytes;
    this.#log = log;
    this.#ports = ports;
  }

  /** No entry after this one may be applied now. */
  get holdIndex(): number {
    return this.#repair?.holdIndex ?? Number.POSITIVE_INFINITY;
  }

  /**
   * The ranges of the `attempt`-th damage; empty if there is none. From now on nothing after `index` is applied, unless
   * the caller only asks for the ranges.
   */
  begin(parts: RepairedParts, attempt: number, index: LogIndex, holds: boolean): readonly KeyRange[] {
    this.abandon("another repair has begun");
    const ranges = parts.quarantine.rangesOf(attempt);
    if (!holds || ranges.length === 0 || !parts.quarantine.isDurable) return ranges;
    this.#repair = {
      parts,
      ranges,
      holdIndex: index,
      index: null,
      arriving: null,
      nextOrdinal: 0,
      isComplete: false,
      keepsNewer: false,
      pieceRequest: null,
      endRequest: null,
      flush: "due",
      replacement: null,
    };
    return ranges;
  }

  /** A member provides the ranges as of this entry. Throws INVALID_ARGUMENT. */
  holdAt(index: LogIndex): void {
    const repair = this.#expected();
    if (repair.index !== null || index < repair.holdIndex) {
      throw new EnvelopeError("INVALID_ARGUMENT", `entry ${index} is behind what is applied`);
    }
    repair.index = index;
    repair.holdIndex = index;
    repair.arriving = repair.parts.store.tree.arrivingTables();
  }

  /**
   * The next piece. It is answered when there is room for another one. Throws INVALID_ARGUMENT, PROTOCOL, NEWER_FORMAT.
   */
  take(requestId: number, bytes: Uint8Array): void {
    const repair = this.#expected();
    const { arriving } = repair;
    const piece = decodeRangePiece(bytes);
    const isNext = piece.ordinal === repair.nextOrdinal && piece.index === repair.index && !repair.isComplete;
    if (arriving === null || !isNext || repair.pieceRequest !== null) {
      throw new EnvelopeError("INVALID_ARGUMENT", `piece ${piece.ordinal} is not the next one`);
    }
    arriving.take(piece.versions);
    repair.nextOrdinal += 1;
    repair.isComplete = piece.isLast;
    repair.pieceRequest = requestId;
    if (!arriving.isWriting) this.#answerPiece(repair, piece.isLast);
  }

  /** All pieces have arrived. Throws INVALID_ARGUMENT. */
  end(requestId: number): void {
    const repair = this.#expected();
    if (!repair.isComplete) throw new EnvelopeError("INVALID_ARGUMENT", "pieces are missing");
    repair.arriving?.finish();
    repair.endRequest = requestId;
  }

  /** Ends the repair with no data from another member. Throws INVALID_ARGUMENT. */
  drop(requestId: number): void {
    const repair = this.#expected();
    this.holdAt(repair.holdIndex);
    repair.isComplete = true;
    repair.keepsNewer = true;
    this.end(requestId);
  }

  /** One bounded step. True if there is more to do now. A full disk or damaged data ends this repair. Throws IO. */
  step(): boolean {
    const repair = this.#repair;
    if (repair === null) return false;
    try {
      return this.#stepOne(repair);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || cause.code === "IO") throw cause;
      repair.parts.quarantine.note(cause);
      if (this.#repair === repair) this.abandon(cause.message, errorResult(cause.code, cause.message));
      return true;
    }
  }

  /** Ends the repair without a result. */
  abandon(why: string, result: Result = errorResult("UNAVAILABLE", why)): void {
    const repair = this.#repair;
    if (repair === null) return;
    this.#repair = null;
    repair.replacement?.abort();
    repair.arriving?.discard();
    for (const requestId of [repair.pieceRequest, repair.endRequest]) {
      if (requestId !== null) this.#ports.reply({ type: "done", requestId, result });
    }
    if (repair.index !== null) this.#log.warn("a repair was given up", { index: repair.index, why });
  }

  #expected(): Repair {
    if (this.#repair === null) throw new EnvelopeError("INVALID_ARGUMENT", "no repair is under way");
    return this.#repair;
  }

  #stepOne(repair: Repair): boolean {
    const { arriving } = repair;
    if (arriving?.isWriting === true) {
      if (arriving.writeStep(this.#stepBytes)) return true;
      if (repair.pieceRequest !== null) this.#answerPiece(repair, repair.isComplete);
      return true;
    }
    if (repair.endRequest === null || repair.index === null || arriving === null) return false;
    if (repair.flush !== "done") return this.#flush(repair, repair.index);
    repair.replacement ??= this.#beginReplacement(repair, arriving);
    if (repair.replacement.step(this.#stepBytes)) return true;
    this.#finish(repair);
    return true;
  }

  /** Everything applied must be in tables, and nothing more is applied meanwhile. */
  #flush(repair: Repair, index: LogIndex): boolean {
    if (repair.flush === "asked" || this.#ports.position().index < index) return false;
    repair.flush = "asked";
    repair.parts.maintenance.request("flush", () => {
      repair.flush = "done";
    });
    return true;
  }

  #beginReplacement({ parts, ranges, keepsNewer }: Repair, arriving: ArrivingTables): RangeReplacement {
    const { maintenance, store } = parts;
    maintenance.abandonReaders();
    const keptAfter = keepsNewer ? parts.quarantine.newestLostIn(ranges) : MAX_STAMP;
    const position = this.#ports.position();
    return store.tree.beginReplacement(ranges, arriving.records, position, maintenance.dropRule(), keptAfter);
  }

  #finish(repair: Repair): void {
    const { ranges, parts, index, endRequest } = repair;
    const { quarantine, store } = parts;
    this.#repair = null;
    store.readPoints.forgetPast();
    store.receipts.forgetAll(store.lastStamp);
    store.pins.keepOnlyDurable();
    store.pages.noteTables(store.tree);
    if (coversRange(ranges, SESSION_RANGE)) quarantine.sessionsRepaired();
    quarantine.keysRepaired(ranges);
    quarantine.sweep();
    const fields = { index, quarantined: quarantine.records.length };
    if (repair.keepsNewer) this.#log.warn("a damaged range was dropped", fields);
    else this.#log.info("damage was repaired from another member", fields);
    this.#ports.repaired(ranges);
    if (endRequest !== null) this.#ports.reply({ type: "done", requestId: endRequest, result: OK });
  }

  #answerPiece(repair: Repair, isLast: boolean): void {
    const { pieceRequest } = repair;
    if (pieceRequest === null) return;
    repair.pieceRequest = null;
    this.#ports.reply({ type: "repairTaken", requestId: pieceRequest, isLast });
  }
}

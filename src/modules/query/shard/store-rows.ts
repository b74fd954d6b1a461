/** The keys of a bucket and the entries of its indexes, at present or at a kept moment. Shard thread. */
import { bytesOfString, byteString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../../core/companions.ts";
import { compareStamps, MAX_STAMP, type Stamp } from "../../../core/stamp.ts";
import { isCountable, isOfMistyped } from "../../../indexing/entry-format.ts";
import { borrowedDocument } from "../../../indexing/json-document.ts";
import { BATCH_KEYS_MAX, type KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import {
  type Counter,
  type HashFields,
  PASSED_PER_VISIT,
  type Range,
  type Row,
  keyOf,
  type Rows,
  type Space,
  type Version,
  storedValue,
} from "../../../indexing/rows.ts";
import { type FoundVersion, isVisible, VersionKind } from "../../../record/version.ts";
import { type BatchedKey, LookUpBatch } from "../../../engine/lsm/look-up-batch.ts";
import { storedPage } from "../../../shard/collection-versions.ts";
import { GapWalk } from "../../../shard/store/key-gaps.ts";
import { ABOVE_ALL_KEYS } from "../../../shard/store/range-list.ts";
import { StretchWalk } from "../../../shard/store/stretch-walk.ts";
import type { CountedSpace } from "../../../shard/store/stretches.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";
import { storedHash } from "../../../record/collections/stored-hash.ts";
import { hasExpiredFields } from "../../../record/collections/field-expiry-format.ts";
import { announceKey } from "../../../shard/announce/announce-keys.ts";
import type { StepTimer } from "../../../shard/store/step-timer.ts";

// One of each for the thread.
const IN_TABLES = new LookUpBatch();
const HASHES = new Uint32Array(BATCH_KEYS_MAX);
/** Null for a key that needs a single look-up. */
const BATCHED = new Array<BatchedKey | null>(BATCH_KEYS_MAX).fill(null);

type Visit = Parameters<Rows["walk"]>[3];
type Found = Omit<FoundVersion, "origin" | "value">;

function isAfter({ stampHigh, stampLow }: Pick<Version, "stampHigh" | "stampLow">, { high, low }: Stamp): boolean {
  return compareStamps(stampHigh, stampLow, high, low) > 0;
}

function isDocument(bytes: Uint8Array, start: number, end: number): boolean {
  return borrowedDocument({ bytes, start, end }) !== null;
}

/** How rows read a kept moment. */
export interface PastRows {
  readonly moment: Stamp;
  /** The values of these keys count as absent. */
  readonly hidden?: ReadonlySet<string> | undefined;
  /** A walk uses no gaps and visits each dead key, so it costs what it would on a replica that remembers nothing. */
  readonly countsDead?: boolean;
}

export class StoreRows implements QueriedRows {
  readonly #store: VersionStore;
  readonly #bucket: number;
  readonly #nowMs: number;
  readonly #timer: StepTimer | null;
  readonly #past: PastRows | null;
  #batch: KeyBatch | null = null;
  #newerThan: Stamp | null = null;
  #offersStretches = false;

  /** With a timer, the rows serve one step, which may end early. */
  constructor(
    store: VersionStore,
    bucket: number,
    nowMs: number,
    timer: StepTimer | null = null,
    past: PastRows | null = null,
  ) {
    this.#past = past;
    this.#timer = timer;
    this.#store = store;
    this.#bucket = bucket;
    this.#nowMs = nowMs;
  }

  isStepOver(visitCount = 1): boolean {
    return this.#timer?.mustPause(visitCount) === true;
  }

  /** Lets walks leave out the tables without a version above the stamp. Their rows up to it may then be outdated. */
  newerThan(stamp: Stamp): this {
    this.#newerThan = stamp;
    return this;
  }

  /** Lets walks offer stretches of entries. These do not know their documents' keys, so the reader must want all. */
  withStretches(): this {
    this.#offersStretches = true;
    return this;
  }

  isDiskSlow(): boolean {
    return this.#timer?.isOver() === true;
  }

  hashOf(version: Version, fields?: "stored" | "living"): HashFields | null {
    const nowMs = fields === "living" ? this.#nowMs : 0;
    const pageOf = (id: string, number: number): Uint8Array | null => storedPage(this.#store, this.#bucket, id, number);
    return storedHash(version.kind, storedValue(version), pageOf, nowMs);
  }

  hasExpiredFields(version: Version): boolean {
    const { kind } = version;
    return kind === VersionKind.hash && hasExpiredFields({ kind, value: storedValue(version) }, this.#nowMs);
  }

  get(space: Space, key: Uint8Array, start: number): Version | null {
    const store = this.#store;
    const bucket = this.#idOf(space);
    if (this.#past !== null) {
      const { moment, hidden } = this.#past;
      if (space === "values" && hidden?.has(byteString(key, start)) === true) return null;
      return store.findAsOf(bucket, key.subarray(start), moment) ? this.#ifVisible(store) : null;
    }
    const isFound = store.find(bucket, key, start, key.length, murmur3(key, start, key.length, bucket));
    return isFound ? this.#ifVisible(store) : null;
  }

  lookUp(batch: KeyBatch): void {
    const store = this.#store;
    const { memtables, tree, undecided, cold } = store;
    const { count, bytes, keyStarts, ends } = batch;
    const bucket = this.#bucket;
    this.#batch = batch;
    if (cold.isCold) {
      const keys = Array.from({ length: count }, (_, at) => bytes.slice(keyStarts[at], ends[at + 1]));
      cold.overlap(keys.map((key) => announceKey(store, bucket, key, "value")));
    }
    for (let at = 0; at < count; at++) HASHES[at] = murmur3(bytes, keyStarts[at]!, ends[at + 1]!, bucket);
    memtables.warm(HASHES, count);
    const isBatched = !undecided.any && tree.tableCount > 0;
    IN_TABLES.clear();
    for (let at = 0; at < count; at++) {
      const isOld = isBatched && memtables.find(bucket, bytes, keyStarts[at]!, ends[at + 1]!, HASHES[at]!) === null;
      BATCHED[at] = isOld ? IN_TABLES.add(bucket, bytes, keyStarts[at]!, ends[at + 1]!, HASHES[at]!) : null;
    }
    if (isBatched) tree.findMany(IN_TABLES);
  }

  foundAt(at: number): Version | null {
    const { bytes, keyStarts, ends } = this.#batch!;
    const newest = this.#newestAt(at);
    const past = this.#past;
    if (past === null || (!past.hidden?.size && (newest === null || !isAfter(newest, past.moment))))
      return newest && this.#ifVisible(newest);
    return this.get("values", bytes.subarray(0, ends[at + 1]), keyStarts[at]!);
  }

  #newestAt(at: number): Found | null {
    const { bytes, keyStarts, ends } = this.#batch!;
    const batched = BATCHED[at];
    if (batched?.isComplete === true) {
      const { found } = batched.lookUp;
      if (found?.kind !== VersionKind.pointer) return found;
    }
    const store = this.#store;
    return store.find(this.#bucket, bytes, keyStarts[at]!, ends[at + 1]!, HASHES[at]!) ? store : null;
  }

  walk(space: Space, range: Range, isReverse: boolean, visit: Visit, counter?: Counter): boolean {
    const { undecided, stretches } = this.#store;
    const id = this.#idOf(space);
    undecided.checkBucket(id);
    const past = this.#past;
    // Stretches describe all rows.
    if (past?.hidden !== undefined || this.#newerThan !== null) return this.#walk(space, range, isReverse, visit, null);
    const isOfKeys = space === "values";
    const rows = { id, isCountable: isOfKeys ? isDocument : isCountable, takesNotes: isOfKeys };
    if (past === null && !isOfKeys && isOfMistyped(range)) return this.#walkMistyped(rows, range, isReverse, visit);
    const isOffering = counter !== undefined && !isReverse && (isOfKeys || this.#offersStretches);
    if (!isOffering || !stretches.applyNotes(rows)) return this.#walk(space, range, isReverse, visit, null);
    const bounds = { low: range.low, high: range.high || ABOVE_ALL_KEYS };
    const counted = new StretchWalk(
      stretches,
      rows,
      bounds,
      { stamp: past?.moment ?? MAX_STAMP, nowMs: this.#nowMs },
      counter,
    );
    const low = counted.lead();
    if (low !== null) return this.#walk(space, { low, high: range.high }, false, visit, counted);
    counted.end(null);
    return true;
  }

  /** Each sorted page looks for mistyped documents, and most parts have none. So an empty range is remembered. */
  #walkMistyped(entries: CountedSpace, range: Range, isReverse: boolean, visit: Visit): boolean {
    const { stretches } = this.#store;
    if (stretches.isEmpty(entries, range, this.#nowMs)) return true;
    let isEmpty = true;
    const visitMistyped: Visit = (row, isLive) => {
      isEmpty = false;
      return visit(row, isLive);
    };
    const isComplete = this.#walk("entries", range, isReverse, visitMistyped, null);
    if (isEmpty) stretches.noteEmpty(entries, range, this.#nowMs);
    return isComplete;
  }

  #walk(space: Space, range: Range, isReverse: boolean, visit: Visit, counted: StretchWalk | null): boolean {
    const store = this.#store;
    const nowMs = this.#nowMs;
    const bucket = this.#idOf(space);
    const low = bytesOfString(range.low);
    const high = range.high === "" ? null : bytesOfString(range.high);
    const newerThan = this.#newerThan;
    using cursor =
      newerThan === null ? store.rangeCursor(bucket) : store.cursor({ bucket, prefix: EMPTY_BYTES, newerThan });
    const row = cursor.newestIn(bucket, { low, high }, isReverse);
    const past = this.#past;
    const gaps = new GapWalk(store, bucket, { stamp: past?.moment ?? MAX_STAMP, nowMs }, newerThan === null);
    const deadPerVisit = past?.countsDead === true ? 1 : PASSED_PER_VISIT;
    gaps.begin(isReverse ? high : low, !isReverse);
    let isTakenToEnd = false;
    for (let deadCount = 0; row.valid && !isTakenToEnd; ) {
      const countedEnd = counted === null ? null : counted.reach(row);
      if (countedEnd !== null) {
        gaps.end();
        isTakenToEnd = countedEnd === (range.high || ABOVE_ALL_KEYS);
        if (!isTakenToEnd) row.seek(bytesOfString(countedEnd));
        continue;
      }
      const isLive = isVisible(row.kind, row.expiryMs, nowMs);
      const differs = past !== null && this.#differs(space, row, past);
      if (isLive && (!differs || counted !== null)) row.locate();
      // A new stretch describes the newest versions, whichever the reader sees.
      const isCountable = isLive && counted?.pass(row);
      if (differs) {
        gaps.pass(EMPTY_BYTES, false);
        const then = this.get(space, row.key, 0);
        const { keyMemory, keyStart, keyEnd } = row;
        if (!visit(then === null ? row : { ...then, keyMemory, keyStart, keyEnd }, then !== null)) break;
        row.next();
        continue;
      }
      const gapEnd = gaps.pass(isLive ? EMPTY_BYTES : row.key, !isLive);
      deadCount = isLive ? 0 : deadCount + 1;
      if (deadCount % deadPerVisit === 0 && !visit(row, isLive, isCountable)) break;
      if (gapEnd === null || deadPerVisit === 1) row.next();
      else row.seek(gapEnd);
    }
    gaps.end();
    const isComplete = isTakenToEnd || !row.valid;
    counted?.end(isComplete ? null : row);
    return isComplete;
  }

  /** Whether the reader of a moment sees something else than the newest version of a key. */
  #differs(space: Space, newest: Row, { moment, hidden }: PastRows): boolean {
    return isAfter(newest, moment) || (space === "values" && hidden?.has(keyOf(newest)) === true);
  }

  #ifVisible(found: Found): Version | null {
    const { kind, expiryMs, stampHigh, stampLow } = found;
    if (!isVisible(kind, expiryMs, this.#nowMs)) return null;
    return {
      kind,
      bytes: found.valueBytes,
      start: found.valueStart,
      end: found.valueEnd,
      expiryMs,
      stampHigh,
      stampLow,
    };
  }

  #idOf(space: Space): number {
    return space === "values" ? this.#bucket : companionId(COMPANIONS.index, this.#bucket);
  }
}

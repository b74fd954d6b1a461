/**
 * Applies the steps by which a moved bucket arrives in a shard (record/system/arrival-format.ts).
 *
 * The rows of a round depend only on its pins, so every leader sends the same ones. A shard skips the rows up to its
 * position. A batch that is late, repeated or sent by a deposed leader therefore changes nothing. Shard thread.
 */
import { NewVersion } from "../../engine/memtable/new-version.ts";
import { assert, unreachable } from "../../core/assert.ts";
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { isUserBucket, pageSpaceOf } from "../../core/companions.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { compareStamps, stampOf } from "../../core/stamp.ts";
import { indexesKey } from "../../indexing/upkeep-format.ts";
import { collectionBytes } from "../../record/collections/head-format.ts";
import { bytesIn, CommandType } from "../../record/command-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import {
  ARRIVAL,
  ARRIVE,
  type Arrival,
  type ArriveStep,
  arrivalKey,
  comparePositions,
  isPartOfPages,
  POSITION_KEY_BYTES_MAX,
  MovedRows,
} from "../../record/system/arrival-format.ts";
import { FOREIGN_ORIGIN, isCollection, VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import { FENCED } from "../store/fences.ts";
import type { ShardVersion } from "../store/open-versions.ts";
import { setBucketSettings } from "./apply-settings.ts";

type Step<Kind extends ArriveStep["kind"]> = Extract<ArriveStep, { kind: Kind }>;

/** Room for the record of an arrival with its key, and for the key of the record of indexes. */
const RECORD_BYTES = POSITION_KEY_BYTES_MAX + 128;
const BEGUN: Arrival = { isOpen: false, round: 0, part: 0, key: EMPTY_BYTES, keyCount: 0, byteCount: 0 };
/** One for the thread. */
const VERSION: ShardVersion = new NewVersion();

const INVALID = errorResult("INVALID_ARGUMENT", "this is no step of a move");
const NOT_BEGUN = errorResult("HISTORY_GONE", "the move has not begun in this shard");

export function applyArrive(context: CommandContext): Result | null {
  const step = decodeWhole(ARRIVE, context.command.value());
  if (step === null || !isUserBucket(step.bucket)) return INVALID;
  if (context.fences.has(step.bucket)) return FENCED;
  const stored = context.systemValue(arrivalKey(step.bucket));
  const arrival = stored && decodeWhole(ARRIVAL, stored);
  if (arrival?.isOpen === true) return resultOf(arrival);
  switch (step.kind) {
    case "begin":
      return arrival === null ? begin(context, step) : resultOf(arrival);
    case "rows":
      return arrival === null ? NOT_BEGUN : takeRows(context, step, arrival);
    case "mark":
      return arrival === null ? NOT_BEGUN : mark(context, step, arrival);
    case "open":
      return open(context, step, arrival ?? BEGUN);
    default:
      return unreachable(step);
  }
}

/** The bucket is empty, so its indexes are complete, and their entries follow the rows. */
function begin(context: CommandContext, { bucket, indexes }: Step<"begin">): Result | null {
  if (!context.hasRoom(RECORD_BYTES + (indexes?.length ?? 0), 2)) return null;
  if (indexes !== null) context.setSystem(indexesKey(bucket), indexes);
  return keep(context, bucket, BEGUN);
}

/** The settings come last, so that the copied rows enter neither a history nor a feed. */
function open(context: CommandContext, { bucket, settings }: Step<"open">, arrival: Arrival): Result | null {
  const result = setBucketSettings(context, settings, RECORD_BYTES);
  return result?.kind === "ok" ? keep(context, bucket, { ...arrival, isOpen: true, key: EMPTY_BYTES }) : result;
}

function mark(context: CommandContext, step: Step<"mark">, arrival: Arrival): Result | null {
  const { bucket, round, part, key } = step;
  if (key.length > POSITION_KEY_BYTES_MAX) return INVALID;
  if (comparePositions(step, arrival) <= 0) return resultOf(arrival);
  return context.hasRoom(RECORD_BYTES, 1) ? keep(context, bucket, { ...arrival, round, part, key }) : null;
}

function takeRows(context: CommandContext, step: Step<"rows">, arrival: Arrival): Result | null {
  const { bucket, round, part, rows } = step;
  const rowCount = caught(() => countRows(rows));
  if (rowCount instanceof EnvelopeError) return INVALID;
  const order = round - arrival.round || part - arrival.part;
  if (order < 0) return resultOf(arrival);
  if (!context.hasRoom(rows.length + RECORD_BYTES, rowCount + 1)) return null;
  const isCounted = round === 1 && !isPartOfPages(part);
  const row = new MovedRows(rows);
  let { keyCount, byteCount } = arrival;
  let mayRepeat = order === 0;
  let isAdvanced = false;
  while (row.next()) {
    mayRepeat &&= hasArrived(context, step, row, arrival.key);
    if (mayRepeat) continue;
    write(context, step, row);
    isAdvanced = true;
    if (!isCounted) continue;
    const { key, value } = row;
    keyCount += 1;
    byteCount += key.end - key.start;
    byteCount += isCollection(row.kind) ? collectionBytes(value.bytes, value.start) : value.end - value.start;
  }
  if (!isAdvanced) return resultOf(arrival);
  const key = bytesIn(row.key).subarray(0, POSITION_KEY_BYTES_MAX);
  return keep(context, bucket, { isOpen: false, round, part, key, keyCount, byteCount });
}

/** Throws PROTOCOL. */
function countRows(rows: Uint8Array): number {
  let count = 0;
  for (const row = new MovedRows(rows); row.next(); ) count += 1;
  return count;
}

/** Whether a row of the shard's present part is at or before its position. Only a long key needs a look-up. */
function hasArrived({ store }: CommandContext, { bucket }: Step<"rows">, row: MovedRows, last: Uint8Array): boolean {
  const key = bytesIn(row.key);
  const order = compareBytes(key.subarray(0, POSITION_KEY_BYTES_MAX), last);
  if (order !== 0 || key.length <= POSITION_KEY_BYTES_MAX) return order <= 0;
  // A deletion that has arrived may have been compacted away since.
  if (!store.findKey(bucket, key)) return row.kind === VersionKind.tombstone;
  return compareStamps(store.stampHigh, store.stampLow, row.stampHigh, row.stampLow) >= 0;
}

/** A key keeps its stamp. A page takes that of the command, because a RENAME may send it to a shard a second time. */
function write({ store, command }: CommandContext, { bucket, part }: Step<"rows">, row: MovedRows): void {
  const { key, value } = row;
  const isPage = isPartOfPages(part);
  const space = isPage ? pageSpaceOf(bucket) : bucket;
  const { stampHigh, stampLow } = isPage ? command : row;
  if (isPage) store.pages.note(true);
  else store.readPoints.noteArrived(stampOf(row), bucket, key);
  VERSION.setKey(space, key.bytes, key.start, key.end, murmur3(key.bytes, key.start, key.end, space));
  VERSION.setStamp(stampHigh, stampLow, FOREIGN_ORIGIN).setValue(value.bytes, value.start, value.end, row.expiryMs);
  VERSION.kind = row.kind;
  VERSION.cause = CommandType.arrive;
  assert(store.write(VERSION), "the room for the rows has been checked");
}

function keep(context: CommandContext, bucket: number, arrival: Arrival): Result {
  context.setSystem(arrivalKey(bucket), encodeWhole(ARRIVAL, arrival));
  return resultOf(arrival);
}

function resultOf(arrival: Arrival): Result {
  return { kind: "bytes", bytes: encodeWhole(ARRIVAL, arrival) };
}

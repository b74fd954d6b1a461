/**
 * The last step of a recovery: the new segment. Groups that are not proven durable are copied into it, because the page
 * cache may show bytes that never reached the disk (after a failed sync they count as clean). The new segment's header
 * makes the old bytes void. The file gets its name only when it is complete and synced, so a crash before that repeats
 * the same recovery from the same bytes.
 *
 * The new segment gets a new id, or replaces the last segment if nothing in that one counts any more. A last segment
 * with little content is copied completely for this purpose, so that many short runs do not leave many segments. A
 * segment to which tables point is never replaced. The shard's thread only.
 */
import { at } from "../../../core/assert.ts";
import { viewOf } from "../../../core/bytes/bytes.ts";
import { crc32Range } from "../../../core/bytes/crc32.ts";
import { corruption, isDiskFull } from "../../../core/errors.ts";
import type { Disk } from "../../../env/disk.ts";
import { blockBehind, encodeGroupHeader, GROUP_HEADER_BYTES, GroupHeader } from "../group-format.ts";
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, type SegmentHeader, segmentChecksum } from "../segment-format.ts";
import { DiskRoom } from "../disk-room.ts";
import type { LogChain, SegmentEvidence } from "./log-chain.ts";
import { segmentPath } from "../log-files.ts";
import type { LogOptions } from "../log-options.ts";
import type { GroupSummary } from "../segments/segment.ts";
import type { SegmentClaims } from "../segments/segment-claims.ts";
import {
  grownSegmentBytes,
  type MadeSegment,
  SegmentPreparation,
  segmentBytesFor,
  shortSegmentBytes,
} from "../segments/segment-preparation.ts";
import type { ScannedGroup } from "../segments/segment-scan.ts";

/** A last segment with no more content than this is copied completely, if there is enough room on the disk. */
const SMALL_SEGMENT_BYTES = 1024 * 1024;
const SMALL_SEGMENT_SHARE = 1 / 4;
/** Limit of groups that are copied in one step; a single larger group is allowed. */
const SPAN_BYTES_MAX = 1024 * 1024;

export interface Plan {
  /** The id of the new segment. */
  readonly id: number;
  readonly basePosition: number;
  readonly cutPosition: number;
  /** Number of the first group in it. */
  readonly firstGroup: number;
  /** The entry before the log's first, if the new segment replaces the one that names it; otherwise 0. */
  readonly originIndex: number;
  readonly originTerm: number;
  /** The last segment on disk if it was made in advance and never used: its file becomes the new segment. */
  readonly spare: SegmentHeader | null;
  /** The segments that stay, with their groups that still count. */
  readonly kept: readonly { readonly evidence: SegmentEvidence; readonly groups: readonly ScannedGroup[] }[];
  /** The groups that are copied, in order. Groups without entries are left out, because they only prove durability. */
  readonly copied: readonly { readonly path: string; readonly group: ScannedGroup }[];
}

export function makePlan(
  found: readonly SegmentEvidence[],
  chain: LogChain,
  claims: SegmentClaims,
  freeBytes: number,
): Plan {
  const spare = spareOf(found);
  const segments = spare === null ? found : found.slice(0, -1);
  const last = segments.at(-1);
  if (last === undefined) {
    const nothing = { cutPosition: 0, firstGroup: 1, originIndex: 0, originTerm: 0, kept: [], copied: [] };
    return { id: 1, basePosition: 0, spare, ...nothing };
  }
  const isClaimed = claims.holds(last.header.segmentId);
  const smallBytesMax = isClaimed ? 0 : Math.min(SMALL_SEGMENT_BYTES, freeBytes * SMALL_SEGMENT_SHARE);
  const copyFrom = firstToCopy(segments, chain, smallBytesMax);
  const kept = segments.map((evidence, i) => ({
    evidence,
    groups: at(chain.groups, i).filter((group) => evidence.header.basePosition + group.offset < copyFrom),
  }));
  const moving = segments.flatMap(({ header, path }, i) =>
    at(chain.groups, i)
      .filter((group) => header.basePosition + group.offset >= copyFrom)
      .map((group) => ({ path, group })),
  );
  // If the chain was cut, the bytes behind the cut stay until they have been replaced.
  const replaces =
    chain.cutIn === null && !isClaimed && last.content.kind === "scan" && at(kept, kept.length - 1).groups.length === 0;
  if (replaces) kept.pop();
  const { header } = last;
  return {
    id: replaces ? header.segmentId : header.segmentId + 1,
    basePosition: replaces ? header.basePosition : header.basePosition + header.segmentBytes,
    cutPosition: cutOf(kept),
    firstGroup: moving[0]?.group.number ?? chain.nextGroup,
    originIndex: replaces ? header.originIndex : 0,
    originTerm: replaces ? header.originTerm : 0,
    spare,
    kept,
    copied: moving.filter(({ group }) => group.entries.length > 0),
  };
}

/** Summary of the groups that the new segment will have. */
export function copiedGroups(plan: Plan): GroupSummary {
  let endOffset = SEGMENT_HEADER_BYTES;
  let commitIndex = 0;
  for (const { group } of plan.copied) {
    endOffset += group.byteCount;
    commitIndex = Math.max(commitIndex, group.commitIndex);
  }
  return {
    firstGroup: plan.copied.length === 0 ? 0 : plan.firstGroup,
    groupCount: plan.copied.length,
    endOffset,
    commitIndex,
  };
}

/**
 * Writes the new segment durably under its name. It is no longer than necessary if the disk has no room for another
 * beside its reserve.
 */
export function writeNewSegment(disk: Disk, directory: string, plan: Plan, options: LogOptions): MadeSegment {
  const copiedBytes = blockBehind(copiedGroups(plan).endOffset) - SEGMENT_HEADER_BYTES;
  // The next start may have to read the whole segment, so a new file is short. Its successors grow again.
  const usual = segmentBytesFor(copiedBytes, grownSegmentBytes(copiedBytes, options.segmentBytes));
  const room = new DiskRoom(disk, directory, options.segmentBytes);
  const isReady = plan.spare !== null && plan.spare.segmentBytes >= usual;
  if (isReady || room.suffices(false)) {
    try {
      return makeSegment(disk, directory, plan, options, usual, true);
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      room.look();
    }
  }
  const short = Math.min(usual, shortSegmentBytes(copiedBytes, room.freeBytes));
  return makeSegment(disk, directory, plan, options, short, false);
}

function spareOf(found: readonly SegmentEvidence[]): SegmentHeader | null {
  const last = found.at(-1);
  const before = found.at(-2);
  if (last === undefined || before === undefined || last.content.kind === "hint") return null;
  // A hint proves that another segment follows, so that segment's name must exist at every moment.
  if (before.content.kind === "hint") return null;
  const { groups, dirtyEnd } = last.content.scan;
  return last.header.firstGroup === 0 && groups.length === 0 && dirtyEnd === SEGMENT_HEADER_BYTES ? last.header : null;
}

/**
 * The log position from which groups are copied: the start of the last segment if it has no more than `smallBytesMax`.
 */
function firstToCopy(segments: readonly SegmentEvidence[], chain: LogChain, smallBytesMax: number): number {
  const lastGroups = at(chain.groups, segments.length - 1);
  const base = at(segments, segments.length - 1).header.basePosition;
  const lastBytes = lastGroups.reduce((sum, group) => sum + group.byteCount, 0);
  const first = lastGroups[0];
  const small = first !== undefined && lastBytes <= smallBytesMax ? base + first.offset : Number.POSITIVE_INFINITY;
  return Math.min(small, firstUnproven(segments, chain));
}

function firstUnproven(segments: readonly SegmentEvidence[], chain: LogChain): number {
  for (const [i, { header }] of segments.entries()) {
    for (const group of at(chain.groups, i)) {
      const start = header.basePosition + group.offset;
      if (start + group.byteCount > chain.provenPosition) return start;
    }
  }
  return Number.POSITIVE_INFINITY;
}

/** The position up to which bytes stay in place. Everything behind it is void. */
function cutOf(kept: Plan["kept"]): number {
  for (const { evidence, groups } of kept.toReversed()) {
    const { header, content } = evidence;
    const hinted = content.kind === "hint" ? content.hint.header : null;
    if (hinted !== null && hinted.groupCount > 0) return header.basePosition + hinted.endOffset;
    const last = groups.at(-1);
    if (last !== undefined) return header.basePosition + last.offset + last.byteCount;
  }
  const first = kept[0];
  return first === undefined ? 0 : first.evidence.header.basePosition + SEGMENT_HEADER_BYTES;
}

function makeSegment(
  disk: Disk,
  directory: string,
  plan: Plan,
  options: LogOptions,
  segmentBytes: number,
  mayReuse: boolean,
): MadeSegment {
  const preparation = beginSegment(disk, directory, plan, segmentBytes, mayReuse);
  try {
    if (!preparation.isFilled) preparation.allocate();
    preparation.fill();
    const header: SegmentHeader = {
      shard: options.shard,
      clusterId: options.clusterId,
      segmentId: plan.id,
      basePosition: plan.basePosition,
      segmentBytes: preparation.segmentBytes,
      firstGroup: plan.firstGroup,
      cutPosition: plan.cutPosition,
      provenBytes: copiedGroups(plan).endOffset,
      isRecycled: preparation.isRecycled,
      originIndex: plan.originIndex,
      originTerm: plan.originTerm,
    };
    copyGroups(disk, plan, preparation, segmentChecksum(encodeSegmentHeader(header)));
    return preparation.finish(header, options.isDirect);
  } catch (failure) {
    if (isDiskFull(failure)) preparation.abandon();
    else preparation.close();
    throw failure;
  }
}

function beginSegment(
  disk: Disk,
  directory: string,
  { id, spare }: Plan,
  segmentBytes: number,
  mayReuse: boolean,
): SegmentPreparation {
  if (spare !== null && mayReuse && spare.segmentBytes >= segmentBytes) {
    return SegmentPreparation.reuse(disk, directory, spare, id);
  }
  // The new segment may need its space.
  if (spare !== null && disk.exists(segmentPath(directory, spare.segmentId))) {
    disk.remove(segmentPath(directory, spare.segmentId));
    disk.syncDirectory(directory);
  }
  return SegmentPreparation.begin(disk, directory, id, segmentBytes);
}

/**
 * Copies the groups under new headers, adjacent ones together. A group that has changed since it was scanned is
 * corruption.
 */
function copyGroups(disk: Disk, plan: Plan, into: SegmentPreparation, seed: number): void {
  const header = new GroupHeader();
  let offset = SEGMENT_HEADER_BYTES;
  for (let i = 0; i < plan.copied.length; ) {
    const { path, group } = at(plan.copied, i);
    const next = endOfSpan(plan.copied, i);
    const last = at(plan.copied, next - 1).group;
    const bytes = readSpan(disk, path, group.offset, last.offset + last.byteCount);
    const view = viewOf(bytes);
    for (; i < next; i++) {
      const copied = at(plan.copied, i);
      const start = copied.group.offset - group.offset;
      checkBody(bytes, start, copied);
      fillHeader(header, copied.group, plan, plan.firstGroup + i);
      encodeGroupHeader(header, seed, bytes, view, start);
    }
    into.write(bytes, offset);
    offset += bytes.length;
  }
}

/** The first group from `start` on that is not adjacent to the one before it, or would exceed the limit of a step. */
function endOfSpan(copied: Plan["copied"], start: number): number {
  const { path, group } = at(copied, start);
  let end = group.offset;
  for (let i = start; i < copied.length; i++) {
    const next = at(copied, i);
    const isBehind = next.path === path && next.group.offset === end;
    end += next.group.byteCount;
    if (!isBehind || (i > start && end - group.offset > SPAN_BYTES_MAX)) return i;
  }
  return copied.length;
}

function readSpan(disk: Disk, path: string, start: number, end: number): Uint8Array {
  const bytes = new Uint8Array(end - start);
  const file = disk.open(path, "read");
  try {
    const byteCount = file.read(bytes, start);
    if (byteCount !== bytes.length) throw corruption(path, start + byteCount, "a segment cut short");
  } finally {
    file.close();
  }
  return bytes;
}

function checkBody(bytes: Uint8Array, start: number, { path, group }: Plan["copied"][number]): void {
  if (crc32Range(bytes, start + GROUP_HEADER_BYTES, start + group.byteCount) === group.bodyChecksum) return;
  throw corruption(path, group.offset, "a group that changes from one read to the next");
}

/** Fills the header of a copied group for the new segment. */
function fillHeader(into: GroupHeader, group: ScannedGroup, plan: Plan, groupNumber: number): void {
  into.segmentId = plan.id;
  into.groupNumber = groupNumber;
  into.groupBytes = group.byteCount;
  into.bodyBytes = group.bodyBytes;
  into.bodyChecksum = group.bodyChecksum;
  into.syncedThrough = plan.cutPosition;
  into.commitIndex = group.commitIndex;
  into.entryCount = group.entries.length;
  into.previousTerm = group.previousTerm;
}

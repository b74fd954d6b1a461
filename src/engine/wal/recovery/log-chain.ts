/**
 * Decides which groups in the segments belong to the log, which bytes are a torn tail, and which are corruption. Pure
 * functions.
 *
 * Groups are numbered without gaps from the first segment to the last. The chain ends where the next number is missing.
 * The bytes behind this end may be dropped only if nothing proves that they were durable. Proofs are: a group header
 * with a later `syncedThrough` (even if the bytes before that header are damaged), a segment header written by a
 * recovery (the range that it copied, and where it cut older segments), and a hint. If there is a proof for bytes
 * behind the end, they are corruption, because they may contain acknowledged data.
 *
 * Bytes behind the cut position of a later recovery are void: the recovery copied or dropped them.
 */
import { at } from "../../../core/assert.ts";
import { corruption } from "../../../core/errors.ts";
import { SEGMENT_HEADER_BYTES, type SegmentHeader } from "../segment-format.ts";
import type { HintSummary } from "../segments/hint-reader.ts";
import type { ScannedGroup, SegmentScan } from "../segments/segment-scan.ts";

/** The data read from one segment: its hint if that is good, otherwise a scan. */
export interface SegmentEvidence {
  readonly header: SegmentHeader;
  readonly checksum: number;
  readonly path: string;
  readonly content:
    | { readonly kind: "hint"; readonly hint: HintSummary }
    | { readonly kind: "scan"; readonly scan: SegmentScan };
}

/** Bytes that were removed from the log. */
export interface DroppedBytes {
  readonly file: string;
  readonly offset: number;
  readonly byteCount: number;
}

export interface LogChain {
  /** For each segment the scanned groups that belong to the log; empty for a segment with a hint. */
  readonly groups: readonly (readonly ScannedGroup[])[];
  /** Everything before this log position is proven durable. */
  readonly provenPosition: number;
  readonly nextGroup: number;
  readonly dropped: readonly DroppedBytes[];
  /** Id of the segment in which a chain was cut before damage; null if it was not cut. */
  readonly cutIn: number | null;
}

interface ChainEnd {
  readonly segment: number;
  readonly offset: number;
}

/**
 * Follows the groups through consecutive segments, at least one. Throws CORRUPTION, unless `mayCut` allows the chain to
 * end before the damage.
 */
export function resolveChain(segments: readonly SegmentEvidence[], mayCut = false): LogChain {
  const cuts = voidOffsets(segments);
  const groups: ScannedGroup[][] = segments.map(() => []);
  let end: ChainEnd | null = null;
  let expected = 0;
  for (const [i, segment] of segments.entries()) {
    const cut = at(cuts, i);
    if (cut <= SEGMENT_HEADER_BYTES) continue;
    const { firstGroup, segmentId } = segment.header;
    const isFirst = end === null;
    end ??= { segment: i, offset: SEGMENT_HEADER_BYTES };
    if (expected === 0) expected = segmentId === 1 ? 1 : firstGroup;
    const found = groupsOf(segment, cut);
    if (found.count === 0) continue;
    const mayBeFirst = isFirst && expected === 0;
    if (!mayBeFirst && found.first !== expected) break;
    if (firstGroup !== 0 && firstGroup !== found.first) break;
    expected = found.first + found.count;
    groups[i] = found.groups;
    end = { segment: i, offset: found.endOffset };
  }
  const place = end ?? { segment: segments.length - 1, offset: SEGMENT_HEADER_BYTES };
  const proven = provenBehind(segments, cuts, place);
  const isDamaged = proven > at(segments, place.segment).header.basePosition + place.offset;
  if (isDamaged && !mayCut) throw damage(segments, cuts, place);
  return {
    groups,
    provenPosition: provenBy(segments, groups),
    nextGroup: expected === 0 ? 1 : expected,
    dropped: droppedBehind(segments, cuts, place),
    cutIn: isDamaged ? place.segment : null,
  };
}

/** Makes the segments behind the cut empty, whatever their hints contain. */
export function emptyBehind(segments: SegmentEvidence[], cutIn: number): void {
  const scan = { groups: [], endOffset: SEGMENT_HEADER_BYTES, provenByLater: 0, dirtyEnd: SEGMENT_HEADER_BYTES };
  for (let i = cutIn + 1; i < segments.length; i++) {
    const evidence = at(segments, i);
    segments[i] = { ...evidence, content: { kind: "scan", scan } };
  }
}

/** For each segment the offset from which a later recovery has declared its bytes void. */
export function voidOffsets(segments: readonly Pick<SegmentEvidence, "header">[]): number[] {
  const offsets: number[] = [];
  let cut = Number.POSITIVE_INFINITY;
  for (const { header } of segments.toReversed()) {
    offsets.push(cut - header.basePosition);
    if (header.cutPosition !== 0) cut = Math.min(cut, header.cutPosition);
  }
  return offsets.reverse();
}

function groupsOf(
  segment: SegmentEvidence,
  cut: number,
): { first: number; count: number; endOffset: number; groups: ScannedGroup[] } {
  if (segment.content.kind === "hint") {
    const { firstGroup, groupCount, endOffset } = segment.content.hint.header;
    return { first: firstGroup, count: groupCount, endOffset, groups: [] };
  }
  const groups = segment.content.scan.groups.filter((group) => group.offset < cut);
  const last = groups.at(-1);
  const endOffset = last === undefined ? SEGMENT_HEADER_BYTES : last.offset + last.byteCount;
  return { first: groups[0]?.number ?? 0, count: groups.length, endOffset, groups };
}

/** The largest log position that headers at or behind the end of the chain prove durable. */
function provenBehind(segments: readonly SegmentEvidence[], cuts: readonly number[], end: ChainEnd): number {
  let proven = 0;
  for (let i = end.segment; i < segments.length; i++) {
    const segment = at(segments, i);
    const { header, content } = segment;
    const isCut = Number.isFinite(at(cuts, i));
    if (content.kind === "scan" && !isCut) proven = Math.max(proven, content.scan.provenByLater);
    if (at(cuts, i) <= SEGMENT_HEADER_BYTES) continue;
    if (i > end.segment) {
      proven = Math.max(proven, header.cutPosition, provenByHeader(header));
      proven = Math.max(proven, provenByHint(segment));
      if (content.kind === "scan" && !isCut)
        for (const group of content.scan.groups) proven = Math.max(proven, group.syncedThrough);
    } else if (end.offset < header.provenBytes) {
      proven = Math.max(proven, provenByHeader(header));
    }
  }
  return proven;
}

/** The largest log position that the log's own groups, headers and hints prove durable. */
function provenBy(segments: readonly SegmentEvidence[], groups: readonly (readonly ScannedGroup[])[]): number {
  let proven = 0;
  for (const [i, segment] of segments.entries()) {
    const { header } = segment;
    proven = Math.max(proven, header.cutPosition, provenByHeader(header), provenByHint(segment));
    for (const group of at(groups, i)) proven = Math.max(proven, group.syncedThrough);
  }
  return proven;
}

function provenByHeader(header: SegmentHeader): number {
  return header.provenBytes > SEGMENT_HEADER_BYTES ? header.basePosition + header.provenBytes : 0;
}

/** A hint is written only after its whole segment is durable. */
function provenByHint({ header, content }: SegmentEvidence): number {
  if (content.kind !== "hint" || content.hint.header.groupCount === 0) return 0;
  return header.basePosition + content.hint.header.endOffset;
}

/** The error names the first non-zero bytes behind the end, or the end itself. */
function damage(segments: readonly SegmentEvidence[], cuts: readonly number[], end: ChainEnd): Error {
  for (let i = end.segment; i < segments.length; i++) {
    const { content, path } = at(segments, i);
    const offset = i === end.segment ? end.offset : SEGMENT_HEADER_BYTES;
    if (content.kind === "hint" || offset >= at(cuts, i)) continue;
    if (content.scan.dirtyEnd > offset) return corruption(path, offset, "bytes that were durable are damaged");
  }
  return corruption(at(segments, end.segment).path, end.offset, "bytes that were durable are gone");
}

function droppedBehind(segments: readonly SegmentEvidence[], cuts: readonly number[], end: ChainEnd): DroppedBytes[] {
  const dropped: DroppedBytes[] = [];
  for (let i = end.segment; i < segments.length; i++) {
    const { content, path } = at(segments, i);
    const offset = i === end.segment ? end.offset : SEGMENT_HEADER_BYTES;
    if (content.kind === "hint" || offset >= at(cuts, i)) continue;
    const byteCount = content.scan.dirtyEnd - offset;
    if (byteCount > 0) dropped.push({ file: path, offset, byteCount });
  }
  return dropped;
}

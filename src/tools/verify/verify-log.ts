/**
 * Verifies the log of a shard that is not in use: every byte that counts. Unlike a start it continues after damage, so
 * that one run reports all of it. It changes nothing. Memory: one group, twelve bytes an entry, one hint.
 *
 * A break in a segment is damage if a group, a segment header or a hint proves that its place was durable. Otherwise it
 * is a torn tail, which a start drops. At the end `resolveChain`, which a start uses, judges the rest.
 */
import { at } from "../../core/assert.ts";
import { concatBytes, equalBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { DiskFile } from "../../env/disk.ts";
import { SEGMENT_HEADER_BYTES, type SegmentHeader, segmentChecksum } from "../../engine/wal/segment-format.ts";
import { HintBuilder } from "../../engine/wal/segments/hint-builder.ts";
import { readHintSummary } from "../../engine/wal/segments/hint-reader.ts";
import { resolveChain, type SegmentEvidence, voidOffsets } from "../../engine/wal/recovery/log-chain.ts";
import { LogEntries } from "../../engine/wal/log-entries.ts";
import { hintPath, segmentPath, sortLogFiles } from "../../engine/wal/log-files.ts";
import type { LogIdentity } from "../../engine/wal/log-options.ts";
import { addEntry, checkHeader, readHeaderBlock, wrongEndOf } from "../../engine/wal/recovery/recovery.ts";
import { Segment } from "../../engine/wal/segments/segment.ts";
import { SegmentEntries } from "../../engine/wal/segments/segment-entries.ts";
import { SegmentReader } from "../../engine/wal/segments/segment-reader.ts";
import type { ScannedGroup } from "../../engine/wal/segments/segment-scan.ts";
import { type SegmentPart, walkSegment } from "../../engine/wal/segments/segment-walk.ts";
import { lastCloseOf } from "../../engine/lsm/close-record.ts";
import { obsoleteSegments } from "../../engine/lsm/obsolete-segments.ts";
import type { Check } from "./check.ts";

/** A segment with a valid header. */
interface Candidate {
  readonly header: SegmentHeader;
  readonly checksum: number;
  readonly directory: string;
  readonly path: string;
}

/** A place without a complete group, and its log position. */
interface Break {
  readonly path: string;
  readonly part: Gap;
  readonly position: number;
}

/** The entries of a segment, and the evidence for `resolveChain`. */
interface Walked {
  readonly evidence: SegmentEvidence;
  readonly segment: Segment;
}

/** Returns the range of entries; null if it is unknown because of damage, or because only headers were read. */
export function verifyLog(
  check: Check,
  directory: string,
  identity: LogIdentity,
): Pick<LogEntries, "firstIndex" | "lastIndex"> | null {
  const shard = { disk: check.disk, directory, identity };
  const close = lastCloseOf(shard);
  if (close.mixture !== null) check.damage(directory, close.mixture);
  const obsolete = obsoleteSegments(shard, close);
  for (const id of obsolete)
    check.note(segmentPath(directory, id), "left from an older copy; the next start removes it");
  const files = sortLogFiles(check.disk.list(directory), obsolete);
  const earlierDamage = check.counts.damage;
  const isDamaged = (): boolean => check.counts.damage > earlierDamage;
  const candidates = readHeaders(check, directory, files.segments, identity);
  const newestHint = files.hints.at(-1) ?? 0;
  if (newestHint > 0 && newestHint >= (files.segments.at(-1) ?? 0)) {
    check.damage(segmentPath(directory, newestHint + 1), "the segment is missing: the segment before it was sealed");
  }
  for (const id of files.hints) {
    if (files.segments.includes(id)) continue;
    check.note(hintPath(directory, id), "a hint without its segment");
  }
  if (check.isShallow || isDamaged() || candidates.length === 0) {
    if (!check.isShallow && isDamaged()) for (const one of candidates) verifyAlone(check, one);
    return null;
  }
  const { originIndex, originTerm } = at(candidates, 0).header;
  const log = new LogEntries(originIndex, originTerm);
  const walked = walkAll(check, candidates, log);
  // A start checks the group numbers over all segments in the same way.
  if (!isDamaged()) check.attempt(at(candidates, 0).path, () => resolveChain(walked.map(({ evidence }) => evidence)));
  if (isDamaged()) return null;
  const reader = new SegmentReader(check.disk);
  for (const { segment } of walked) {
    if (files.hints.includes(segment.id)) verifyHint(check, hintPath(directory, segment.id), segment, log, reader);
  }
  reader.release(null);
  const wrongEnd = wrongEndOf(log.lastIndex, close.closedIndex);
  if (wrongEnd !== null) check.damage(directory, wrongEnd);
  return log;
}

function readHeaders(check: Check, directory: string, ids: readonly number[], identity: LogIdentity): Candidate[] {
  const found: Candidate[] = [];
  for (const [i, id] of ids.entries()) {
    const path = segmentPath(directory, id);
    const before = ids[i - 1];
    if (before !== undefined && before + 1 !== id) {
      check.damage(
        segmentPath(directory, before + 1),
        "the segment is missing: there are segments on both sides of it",
      );
    }
    const previous = found.at(-1)?.header ?? null;
    check.attempt(path, () => {
      const block = readHeaderBlock(check.disk, path);
      const isNext = previous?.segmentId === id - 1;
      const header = checkHeader(block, path, id, isNext ? previous : null, identity, check.disk);
      found.push({ header, checksum: segmentChecksum(block), directory, path });
    });
  }
  return found;
}

/** If segments are missing, each of the others is still checked on its own. */
function verifyAlone(check: Check, { header, checksum, path }: Candidate): void {
  check.read(path, (file) => {
    for (const part of walkSegment(file, header, checksum)) {
      if (part.kind !== "break") continue;
      check.damage(path, `${part.why}; whole groups follow it`, part.offset);
    }
  });
}

/** State that is collected over all segments. */
interface Walk {
  readonly log: LogEntries;
  readonly breaks: Break[];
  /** The last group; null if there is none, or if something is known to be missing after it. */
  last: { readonly candidate: Candidate; readonly number: number; readonly endOffset: number } | null;
  /** Whether `log` holds every entry so far. */
  isWhole: boolean;
  /** The largest log position that is proven durable. */
  proven: number;
}

/** Walks all segments in order. Judges the breaks at the end, when all proofs of durability are known. */
function walkAll(check: Check, candidates: readonly Candidate[], log: LogEntries): Walked[] {
  const cuts = voidOffsets(candidates);
  const walked: Walked[] = [];
  const walk: Walk = { log, breaks: [], last: null, isWhole: true, proven: 0 };
  for (const [i, candidate] of candidates.entries()) {
    const { header, path } = candidate;
    const provenHere = Math.max(header.cutPosition, provenByHeader(header), provenByHint(check, candidate));
    walk.proven = Math.max(walk.proven, provenHere);
    check.read(path, (file) => walked.push(walkOne(check, file, candidate, at(cuts, i), walk)));
  }
  for (const broken of walk.breaks) judge(check, broken, walk.proven);
  return walked;
}

/** `cut`: the offset from which the segment's bytes are void. */
function walkOne(check: Check, file: DiskFile, candidate: Candidate, cut: number, walk: Walk): Walked {
  const { header, path, checksum } = candidate;
  const entries = new SegmentEntries();
  const groups: ScannedGroup[] = [];
  let provenByLater = 0;
  let end: Gap | null = null;
  for (const part of walkSegment(file, header, checksum)) {
    if (part.kind === "group") {
      const { group } = part;
      if (end === null) groups.push({ ...group, entries: [] });
      else provenByLater = Math.max(provenByLater, group.syncedThrough);
      if (group.offset >= cut) continue;
      walk.proven = Math.max(walk.proven, group.syncedThrough);
      noteMissing(group.number, walk);
      walk.last = { candidate, number: group.number, endOffset: group.offset + group.byteCount };
      walk.isWhole &&= check.attempt(path, () => addGroup(walk.log, entries, group, path)) !== null;
      continue;
    }
    end ??= part;
    if (part.offset < cut && isSuspect(part, header)) {
      walk.isWhole = false;
      walk.last = null;
      walk.breaks.push({ path, part, position: header.basePosition + part.offset });
    }
  }
  const endOffset = end?.offset ?? SEGMENT_HEADER_BYTES;
  const dirtyEnd = end === null ? endOffset : endOf(end);
  const scan = { groups, endOffset, provenByLater, dirtyEnd };
  const evidence: SegmentEvidence = { header, checksum, path, content: { kind: "scan", scan } };
  return { evidence, segment: segmentOf(candidate, groups, cut, entries) };
}

/** Missing groups that left no bytes: they belong after the last group. */
function noteMissing(number: number, walk: Walk): void {
  const { last } = walk;
  if (last === null || number === last.number + 1) return;
  const { header, path } = last.candidate;
  const offset = last.endOffset;
  const why = `group ${number} follows group ${last.number}`;
  walk.isWhole = false;
  const part = { kind: "break", offset, end: offset, why } as const;
  walk.breaks.push({ path, part, position: header.basePosition + offset });
}

type Gap = Exclude<SegmentPart, { kind: "group" }>;

/** Whether the bytes after the place may have been a group: neither zeros nor groups of the file's former use. */
export function isSuspect(part: Gap, { isRecycled }: Pick<SegmentHeader, "isRecycled">): boolean {
  if (part.kind === "break") return true;
  return part.dirtyEnd > part.offset && !(isRecycled && part.why === "no group header");
}

function endOf(part: Gap): number {
  return part.kind === "end" ? part.dirtyEnd : part.end;
}

function addGroup(log: LogEntries, entries: SegmentEntries, group: ScannedGroup, path: string): void {
  for (const [i, entry] of group.entries.entries()) {
    addEntry(log, entries, entry, entry.offset, i === 0 ? group.previousTerm : null, path);
  }
}

function judge(check: Check, { path, part, position }: Break, proven: number): void {
  const { offset, why } = part;
  const isDamage = position < proven;
  const what = isDamage
    ? `${why}, where bytes were durable`
    : `${why}: a torn tail of ${endOf(part) - offset} bytes, never proven durable; the next start drops it`;
  check.report({ severity: isDamage ? "damage" : "note", file: path, offset, what });
}

function provenByHeader({ basePosition, provenBytes }: SegmentHeader): number {
  return provenBytes > SEGMENT_HEADER_BYTES ? basePosition + provenBytes : 0;
}

function provenByHint(check: Check, { directory, header, checksum }: Candidate): number {
  const path = hintPath(directory, header.segmentId);
  if (!check.disk.exists(path)) return 0;
  const hint = readHintSummary(check.disk, path, header, checksum);
  if (hint instanceof EnvelopeError || hint.header.groupCount === 0) return 0;
  return header.basePosition + hint.header.endOffset;
}

function segmentOf(
  { directory, header, checksum }: Candidate,
  groups: readonly ScannedGroup[],
  cut: number,
  entries: SegmentEntries,
): Segment {
  const counted = groups.filter((group) => group.offset < cut);
  const last = counted.at(-1);
  const summary = {
    firstGroup: counted[0]?.number ?? 0,
    groupCount: counted.length,
    endOffset: last === undefined ? SEGMENT_HEADER_BYTES : last.offset + last.byteCount,
    commitIndex: counted.reduce((largest, group) => Math.max(largest, group.commitIndex), 0),
  };
  return new Segment(directory, header, checksum, { groups: summary, entries, hasHint: true });
}

/** A hint must be identical to one that is built from its segment now. */
function verifyHint(check: Check, path: string, segment: Segment, log: LogEntries, reader: SegmentReader): void {
  check.attempt(path, () => {
    const { entries } = segment;
    const previousTerm = entries.count === 0 ? 0 : (log.termAt(entries.firstIndex - 1) ?? 0);
    const builder = new HintBuilder(reader, segment, previousTerm);
    while (builder.step());
    const expected = concatBytes(builder.encode());
    const found = check.disk.readWhole(path);
    if (equalBytes(expected, found)) return;
    let offset = 0;
    while (offset < found.length && found[offset] === expected[offset]) offset++;
    const what = "a hint that does not say what is in its segment; the next start makes it again";
    check.damage(path, what, offset);
  });
}

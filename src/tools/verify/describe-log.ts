/**
 * Describes the files of the log for `inspect`: segment, hint, hard state. Each function visits the valid parts and
 * throws CORRUPTION at the first damage. A segment is read group by group. Any thread.
 */
import { type FilePart, escapeBytes, type PartVisitor } from "../../core/reports/file-report.ts";
import { corruption } from "../../core/errors.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import type { DiskFile } from "../../env/disk.ts";
import { COMMAND_NAMES } from "../../keys/command-table.ts";
import { CommandReader } from "../../record/command-format.ts";
import { decodeEntryHeader, ENTRY_HEADER_BYTES, EntryKind } from "../../record/entry-format.ts";
import {
  decodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentChecksum,
} from "../../engine/wal/segment-format.ts";
import { decodeHardState, hardStateIdentity } from "../../engine/wal/hard-state-format.ts";
import {
  decodeHintHeader,
  decodeHintKeys,
  decodeHintTermRuns,
  HINT_ENTRY_BYTES,
  HINT_HEADER_BYTES,
  HINT_TERM_RUN_BYTES,
  hintEntryAt,
} from "../../engine/wal/segments/hint-format.ts";
import { readSection } from "../../engine/wal/segments/hint-reader.ts";
import { decodeQuarantine, QuarantineKind } from "../../engine/wal/recovery/quarantine-format.ts";
import type { ScannedGroup } from "../../engine/wal/segments/segment-scan.ts";
import { walkSegment } from "../../engine/wal/segments/segment-walk.ts";
import { decoded } from "./check.ts";
import type { LogIdentity } from "../../engine/wal/log-options.ts";

const ENTRY_NAMES = namesOf(EntryKind);

export function describeSegment(file: DiskFile, visit: PartVisitor): void {
  const block = new Uint8Array(SEGMENT_HEADER_BYTES);
  const header = decoded(decodeSegmentHeader(block.subarray(0, file.read(block, 0)), file.path));
  const { shard, clusterId, ...figures } = header;
  visit({ kind: "segment", depth: 0, offset: 0, fields: { shard, clusterId: clusterId.toHex(), ...figures } });
  let proven = header.provenBytes > SEGMENT_HEADER_BYTES ? header.basePosition + header.provenBytes : 0;
  let broken: { offset: number; why: string } | null = null;
  for (const part of walkSegment(file, header, segmentChecksum(block))) {
    if (part.kind === "group") {
      proven = Math.max(proven, part.group.syncedThrough);
      describeGroup(part.group, part.bytes, visit);
    } else if (part.kind === "break") {
      visit({ kind: "break", depth: 1, offset: part.offset, fields: { endOffset: part.end, why: part.why } });
      broken ??= part;
    } else {
      visit({ kind: "end", depth: 1, offset: part.offset, fields: endFields(header, part.offset, part.dirtyEnd) });
      broken ??= part.why === "no group header" && part.dirtyEnd === part.offset ? null : part;
    }
  }
  if (broken !== null && header.basePosition + broken.offset < proven) {
    throw corruption(file.path, broken.offset, `${broken.why} before what was proven durable`);
  }
  const bytes = file.size();
  if (bytes !== header.segmentBytes) throw corruption(file.path, bytes, "a segment of the wrong length");
}

function endFields(header: SegmentHeader, offset: number, dirtyEnd: number): FilePart["fields"] {
  const unusedBytes = header.segmentBytes - offset;
  if (dirtyEnd === offset) return { unusedBytes };
  return { unusedBytes, dirtyBytes: dirtyEnd - offset, why: header.isRecycled ? "of a former life" : "a torn tail" };
}

function describeGroup(group: ScannedGroup, bytes: Uint8Array, visit: PartVisitor): void {
  const { number, offset, byteCount, bodyBytes, syncedThrough, commitIndex, previousTerm, entries } = group;
  const figures = { number, byteCount, bodyBytes, syncedThrough, commitIndex, previousTerm };
  visit({ kind: "group", depth: 1, offset, fields: { ...figures, entryCount: entries.length } });
  const command = new CommandReader().over(bytes);
  for (const entry of entries) {
    const start = entry.offset - offset;
    const header = decodeEntryHeader(bytes, command.view, start, start + entry.byteCount, "");
    if (header instanceof Error) throw header;
    const { index, term, commandCount } = header;
    const fields = { index, term, kind: ENTRY_NAMES[header.kind] ?? "", byteCount: entry.byteCount, commandCount };
    visit({ kind: "entry", depth: 2, offset: entry.offset, fields });
    if (header.kind !== EntryKind.commands) continue;
    for (let at = start + ENTRY_HEADER_BYTES; at < start + entry.byteCount; ) {
      const commandOffset = offset + at;
      at = command.read(at, start + entry.byteCount);
      visit({ kind: "command", depth: 3, offset: commandOffset, fields: commandFields(command) });
    }
  }
}

function commandFields(command: CommandReader): FilePart["fields"] {
  const { type, bucket, modifiers, origin, stampHigh, stampLow, expiryMs, transactionId, sessionId } = command;
  return {
    type: COMMAND_NAMES.get(type) ?? "",
    bucket,
    key: escapeBytes(command.key()),
    valueBytes: command.valueEnd - command.valueStart,
    value: escapeBytes(command.value()),
    stampMs: stampMilliseconds(stampHigh, stampLow),
    stampCounter: stampLow & 0xffff,
    origin,
    ...(modifiers === 0 ? {} : { modifiers }),
    ...(expiryMs === 0 ? {} : { expiryMs }),
    ...(transactionId === 0 ? {} : { transactionId }),
    ...(sessionId === 0 ? {} : { sessionId, sequence: command.sequence }),
  };
}

/** `withEntries` adds its entries and keys. */
export function describeHint(file: DiskFile, visit: PartVisitor, withEntries: boolean): void {
  const head = new Uint8Array(HINT_HEADER_BYTES);
  const header = decoded(decodeHintHeader(head.subarray(0, file.read(head, 0)), file.path));
  visit({ kind: "hint", depth: 0, offset: 0, fields: { ...header } });
  const runBytes = header.termRunCount * HINT_TERM_RUN_BYTES;
  const entryBytes = header.entryCount * HINT_ENTRY_BYTES;
  const byteCount = HINT_HEADER_BYTES + runBytes + entryBytes + header.keySectionBytes;
  if (file.size() !== byteCount) throw corruption(file.path, byteCount, "a hint of the wrong length");
  const runs = decoded(readSection(file, HINT_HEADER_BYTES, runBytes, header.termRunsChecksum));
  for (const [i, { firstIndex, term }] of decodeHintTermRuns(runs).entries()) {
    const offset = HINT_HEADER_BYTES + i * HINT_TERM_RUN_BYTES;
    visit({ kind: "termRun", depth: 1, offset, fields: { firstIndex, term } });
  }
  const entriesStart = HINT_HEADER_BYTES + runBytes;
  const entries = decoded(readSection(file, entriesStart, entryBytes, header.entriesChecksum));
  for (let i = 0; withEntries && i < header.entryCount; i++) {
    const offset = entriesStart + i * HINT_ENTRY_BYTES;
    visit({ kind: "entry", depth: 1, offset, fields: { ...hintEntryAt(entries, i) } });
  }
  const keysStart = entriesStart + entryBytes;
  const keys = decoded(readSection(file, keysStart, header.keySectionBytes, header.keysChecksum));
  for (const { key, type, bucket, offset } of withEntries ? decodeHintKeys(keys) : []) {
    const fields = { type: COMMAND_NAMES.get(type) ?? "", bucket, key: escapeBytes(key), inSegment: offset };
    visit({ kind: "key", depth: 1, offset: keysStart + key.byteOffset - keys.byteOffset, fields });
  }
}

export function describeHardState(bytes: Uint8Array, path: string, visit: PartVisitor): void {
  const { closed, ...state } = decoded(decodeHardState(bytes, null, path));
  visit({
    kind: "hardState",
    depth: 0,
    offset: 0,
    fields: { ...ownerFields(hardStateIdentity(bytes)), ...state, ...closed },
  });
}

/** Keys are table keys, which begin with the bucket in four bytes. */
export function describeQuarantine(bytes: Uint8Array, path: string, visit: PartVisitor): void {
  const record = decoded(decodeQuarantine(bytes, null, path));
  const { kind, smallest, largest, firstIndex, lastIndex, offset, refused, ...found } = record;
  const held =
    kind === QuarantineKind.segment
      ? { firstIndex, lastIndex }
      : { smallest: escapeBytes(smallest), largest: escapeBytes(largest) };
  const of = namesOf(QuarantineKind)[kind] ?? "";
  const keys = refused && { refusedKeys: refused.keys.map((key) => escapeBytes(key)).join(" ") };
  visit({ kind: "quarantine", depth: 0, offset: 0, fields: { of, damageOffset: offset, ...found, ...held, ...keys } });
}

export function ownerFields({ shard, clusterId }: LogIdentity): FilePart["fields"] {
  return { shard, clusterId: clusterId.toHex() };
}

function namesOf(numbers: Readonly<Record<string, number>>): Readonly<Record<number, string>> {
  return Object.fromEntries(Object.entries(numbers).map(([name, number]) => [number, name]));
}

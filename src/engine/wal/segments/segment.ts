/**
 * One segment of the running log: its place, its content, and how long it is needed. The shard's thread only.
 */
import type { SegmentHeader } from "../segment-format.ts";
import { segmentPath } from "../log-files.ts";
import type { SegmentEntries } from "./segment-entries.ts";

/** Summary of the groups in a segment, stored in its hint. */
export interface GroupSummary {
  /** Number of the first group; 0 if there is none. */
  firstGroup: number;
  groupCount: number;
  /** Offset after the last group. */
  endOffset: number;
  /** The largest commit index in a group header. */
  commitIndex: number;
}

interface SegmentContent {
  readonly groups: GroupSummary;
  readonly entries: SegmentEntries;
  readonly hasHint: boolean;
}

export class Segment {
  readonly header: SegmentHeader;
  readonly path: string;
  /** Seed of its groups' checksums. */
  readonly checksum: number;
  readonly groups: GroupSummary;
  readonly entries: SegmentEntries;
  /** Whether its hint is on disk and valid. */
  hasHint: boolean;
  /** Whether it is quarantined because of damaged bytes. */
  isDamaged = false;
  /** Whether this run made it: no recovery has read it or copied into it. */
  isRecyclable = false;
  /** Synced groups that this run has written into it. */
  syncCount = 0;

  constructor(
    directory: string,
    header: SegmentHeader,
    checksum: number,
    { groups, entries, hasHint }: SegmentContent,
  ) {
    this.header = header;
    this.path = segmentPath(directory, header.segmentId);
    this.checksum = checksum;
    this.groups = groups;
    this.entries = entries;
    this.hasHint = hasHint;
  }

  get id(): number {
    return this.header.segmentId;
  }

  /** Log position at which the next segment begins. */
  get endPosition(): number {
    return this.header.basePosition + this.header.segmentBytes;
  }
}

/**
 * The beginning of a log after a snapshot: a short first segment without a group, whose header names the entry before
 * the log's first. Opening the log turns it into a segment of the usual length. The shard's thread only.
 */
import type { LogIndex, Term } from "../../../core/ids.ts";
import type { Disk } from "../../../env/disk.ts";
import { LOG_BLOCK_BYTES } from "../group-format.ts";
import { SEGMENT_HEADER_BYTES } from "../segment-format.ts";
import { segmentPath } from "../log-files.ts";
import type { LogIdentity } from "../log-options.ts";
import { SegmentPreparation } from "../segments/segment-preparation.ts";

/**
 * Creates a durable log whose first entry will follow `index` of term `term`; its first segment is `segmentId`. Does
 * nothing if that segment exists, because only a complete one has its name. Throws DISKFULL, IO.
 */
export function beginLogBehind(
  disk: Disk,
  directory: string,
  { shard, clusterId }: LogIdentity,
  segmentId: number,
  index: LogIndex,
  term: Term,
): void {
  if (disk.exists(segmentPath(directory, segmentId))) return;
  const segmentBytes = SEGMENT_HEADER_BYTES + LOG_BLOCK_BYTES;
  const preparation = SegmentPreparation.begin(disk, directory, segmentId, segmentBytes);
  try {
    preparation.fill();
    const identity = { shard, clusterId, segmentId, segmentBytes, basePosition: 0, firstGroup: 1, cutPosition: 0 };
    const origin = { originIndex: index, originTerm: term };
    const header = { ...identity, ...origin, provenBytes: SEGMENT_HEADER_BYTES, isRecycled: false };
    preparation.finish(header, false).file.close();
  } catch (failure) {
    preparation.close();
    throw failure;
  }
}

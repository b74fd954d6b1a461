/** Announces what the queued requests of a shard will read (engine/cold-reads.ts). Shard thread. */
import { WantedKey } from "../../bridge/gets-format.ts";
import type { ReadRequest, ScanRequest, ShardRequest } from "../../bridge/shard-protocol.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { owningBucket } from "../../core/companions.ts";
import type { Announcement } from "../../engine/cold-reads.ts";
import { announceSeek } from "../../engine/lsm/announce-tables.ts";
import { isCall } from "../../record/collections/call-format.ts";
import type { Recovered } from "../recovery.ts";
import { keyRange } from "../store/key-range.ts";
import type { VersionStore } from "../store/version-store.ts";
import { announceCall, announceKey } from "./announce-keys.ts";

/** A window ends with the request that reaches so many reads. */
export const WINDOW_READS = 256;

const READER = new ByteReader("PROTOCOL", "the main thread");
const WANTED = new WantedKey();

/** Announces a window of requests from `first` on. Returns the position after it. */
export function announceRequests(
  parts: Recovered,
  requests: readonly ShardRequest[],
  first: number,
  roundsMax?: number,
): number {
  const { store, applier } = parts;
  const reads: Announcement<unknown>[] = [];
  const entries: (readonly Uint8Array[])[] = [];
  let end = first;
  while (end < requests.length && reads.length < WINDOW_READS) {
    const request = requests[end++]!;
    if (request.type === "append") entries.push(request.entries);
    else if (request.type === "read") reads.push(announceRead(parts, request.read));
    else if (request.type === "gets")
      for (const from = READER.over(request.keys); from.remaining > 0; ) {
        const { bucket, start, end: keyEnd, metadataOnly } = WANTED.decode(from);
        const key = request.keys.subarray(start, keyEnd);
        reads.push(announceKey(store, bucket, key, metadataOnly ? "metadata" : "value"));
      }
  }
  if (entries.length > 0) applier.announcer.begin(entries.flat());
  store.cold.overlap(reads, roundsMax);
  return end;
}

/** The other kinds of read are long walks, which read ahead by themselves (engine/sstable/read-ahead.ts). */
function* announceRead({ store, applier }: Recovered, read: ReadRequest): Announcement {
  const { bucket } = read;
  if (read.type === "get" && isCall(read.query)) yield* announceCall(store, bucket, read.key, read.query);
  else if (read.type === "get" || read.type === "stamped" || read.type === "before")
    yield* announceKey(store, bucket, read.key, read.metadataOnly ? "metadata" : "value");
  else if (read.type === "past" && "key" in read.query) yield* announceKey(store, bucket, read.query.key, "value");
  else if (read.type === "pages") yield* announceCall(store, owningBucket(bucket), read.key, read.call);
  else if (read.type === "scan") yield* announceScan(store, read);
  else if (read.type === "page" && read.after !== null) announceSeek(store.tree, bucket, read.after);
  else if (read.type === "index") yield* applier.modules.announceQuery(bucket, read.query);
}

/** Announces the first blocks of a scan, and then its separate values. */
export function* announceScan({ tree }: VersionStore, scan: Omit<ScanRequest, "type" | "asOf">): Announcement {
  const { bucket, isReverse } = scan;
  const { low, high } = keyRange(bucket, scan.prefix, scan.lower, scan.upper);
  const startBucket = isReverse && high === null ? bucket + 1 : bucket;
  const start = isReverse ? (high ?? EMPTY_BYTES) : low;
  announceSeek(tree, startBucket, start);
  if (scan.keysOnly || tree.valueFiles.isEmpty) return;
  yield;
  using cursor = tree.soundCursor([]);
  if (isReverse) cursor.seekBefore(startBucket, start);
  else cursor.seek(startBucket, start);
  for (let count = 0, byteCount = 0; count <= scan.entriesMax && byteCount <= scan.bytesMax; count++) {
    if (!cursor.valid || cursor.bucket !== bucket) return;
    if (compareBytes(cursor.key, low) < 0 || (high !== null && compareBytes(cursor.key, high) >= 0)) return;
    byteCount += cursor.key.length + cursor.announceValue(tree.cold);
    if (isReverse) cursor.previous();
    else cursor.next();
  }
}

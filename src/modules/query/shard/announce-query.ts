/** Announces the first entries and documents that a queued query will read (engine/cold-reads.ts). Shard thread. */
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../../core/companions.ts";
import { stampMs } from "../../../core/stamp.ts";
import { type Announcement, together } from "../../../engine/cold-reads.ts";
import { announceSeek } from "../../../engine/lsm/announce-tables.ts";
import { documentKeyOf } from "../../../indexing/entry-format.ts";
import type { ShardStep } from "../../../indexing/query-types.ts";
import { Budget, restOf, walkStep } from "../../../indexing/rows.ts";
import { announceKey } from "../../../shard/announce/announce-keys.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";
import { startOf } from "../run/query-step.ts";
import { StoreRows } from "./store-rows.ts";

/** A query with more documents keeps the disk busy by itself (`StoreRows.lookUp`). */
const DOCUMENTS_MAX = 16;
const RANGES_MAX = 16;
const VISITS_MAX = 256;

export function* announceQuery(store: VersionStore, bucket: number, step: ShardStep["step"]): Announcement {
  const { scan, sink } = step;
  if (scan.kind === "candidates") return;
  const { head, ranges } = scan;
  const isReverse = step.scope.isReverse && scan.kind !== "postings";
  const from = startOf(step);
  const space = head === "" ? bucket : companionId(COMPANIONS.index, bucket);
  const rest = from === null ? ranges : ranges.flatMap((range) => restOf(range, from, isReverse) ?? []);
  const first = isReverse ? rest.slice(-RANGES_MAX) : rest.slice(0, RANGES_MAX);
  for (const { low, high } of first) announceSeek(store.tree, space, bytesOfString(isReverse ? high : low));
  if (head === "" || sink.kind !== "page") return;
  yield;
  const rows = new StoreRows(store, bucket, stampMs(store.lastStamp));
  const budget = new Budget(VISITS_MAX);
  const keys: Uint8Array[] = [];
  walkStep(rows, { space: "entries", ranges: first, isReverse, from: null }, budget, (entry) => {
    keys.push(bytesOfString(documentKeyOf(entry)));
    if (keys.length === Math.min(sink.limit, DOCUMENTS_MAX)) budget.left = 0;
  });
  yield* together(keys.map((key) => announceKey(store, bucket, key, "value")));
}

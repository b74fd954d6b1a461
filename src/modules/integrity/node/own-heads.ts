/**
 * What this node signs as a voter. It takes the root from its own replica and the origin from its own catalog, so the
 * asking node chooses only the position. Main thread only.
 */
import { firstStampAt, stampNumber } from "../../../core/stamp.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import { checkpointText, originOf, stateText } from "../../../proofs/note-format.ts";
import { type ErrorResult, errorResult, isError } from "../../../record/result.ts";
import type { Dispatcher } from "../../../cluster/routing/dispatcher.ts";
import type { HeadTimes } from "./head-times.ts";
import { readReplica } from "../../../cluster/compare/integrity-reads.ts";
import type { SignAsk } from "./sign-format.ts";
import type { SigningParts } from "./signatures.ts";

export type HeadAsk = Extract<SignAsk, { kind: "ledger" | "state" | "datedState" }>;

const refusal = (why: string): ErrorResult => errorResult("UNAVAILABLE", why);

export function* ownHeadText(
  { catalog, lanes, health }: SigningParts,
  dispatcher: Dispatcher,
  times: HeadTimes,
  cluster: string,
  ask: HeadAsk,
): Waiting<string | ErrorResult> {
  const bucket = catalog.ref(ask.bucket);
  if (bucket.id < ask.bucketId) yield* catching(dispatcher.buckets.lookUp(ask.bucket));
  const { id, shard, seed, settings } = bucket;
  const integrity = ask.kind === "ledger" ? "ledger" : "state";
  if (id !== ask.bucketId || shard === null || settings.integrity !== integrity)
    return refusal("it has another bucket");
  const origin = originOf(cluster, ask.bucket, seed);
  const { group } = lanes[shard]!;
  const place = { bucket: id, minIndex: ask.index };

  if (ask.kind === "ledger") {
    const top = yield* readReplica(group, place, { kind: "ledgerHead", size: ask.size });
    return isError(top) ? top : checkpointText(origin, top.size, top.root);
  }
  const found = yield* readReplica(group, place, { kind: "stateHead", stamp: ask.stamp });
  if (isError(found)) return found;
  if (found.head === null) return refusal("its replica is being rebuilt or is damaged");
  const { stamp, root, noncesHash } = found.head;
  // A single voter made the stamp itself. It would sign nothing for hours after its clock was set back.
  const isAlone = health.configurationOf(shard).voters.length === 1;
  const dateMs = ask.kind === "datedState" ? ask.timeMs : null;
  const objection = isAlone && dateMs === null ? null : yield* times.approve(stamp, dateMs);
  if (objection !== null) return refusal(objection);
  return stateText(origin, stampNumber(dateMs === null ? stamp : firstStampAt(dateMs)), root, noncesHash);
}

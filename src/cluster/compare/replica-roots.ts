/** Reads the root of one bucket with integrity from all its replicas, at one position. Main thread only. */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { ReplicaRoots } from "../../core/reports/comparison.ts";
import { stampNumber } from "../../core/stamp.ts";
import { catching, type Waiting } from "../../core/waiting.ts";
import { isError } from "../../record/result.ts";
import type { StateTop } from "../../record/system/prove-format.ts";
import type { BucketRef } from "../api/request.ts";
import { logProve, readAtLeader, shardWithIntegrity } from "./integrity-reads.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import type { CheckParts } from "./database-check.ts";
import { isState } from "../../core/bucket-kinds.ts";

interface NodeRoot {
  readonly node: NodeId;
  readonly top: { readonly position: number; readonly root: Uint8Array } | null;
}

export function* replicaRoots(parts: CheckParts, bucket: BucketRef): Waiting<ReplicaRoots> {
  const shard = yield* shardWithIntegrity(parts.dispatcher, bucket);
  const { integrity } = bucket.settings;
  const roots = yield* (isState(bucket.settings) ? stateRoots : ledgerRoots)(parts, shard, bucket);
  const replicas = roots.map(({ node, top }) => ({
    node: parts.replicas.nameOf(node),
    position: top?.position ?? null,
    root: top?.root.toBase64() ?? null,
  }));
  const known = replicas.flatMap(({ root }) => root ?? []);
  const isWhole = known.length > 0 && known.length === replicas.length;
  const verdict = new Set(known).size > 1 ? "different" : isWhole ? "equal" : "unknown";
  return { bucket: bucket.name, integrity, shard, verdict, replicas };
}

/** Fixes a root of a state on all replicas. Null if the leader has none. */
export function* logComparedProve(dispatcher: Dispatcher, shard: number, bucket: number): Waiting<StateTop | null> {
  const proved = yield* logProve(dispatcher, shard, { bucket, isCompared: true, keys: [], nonces: EMPTY_BYTES });
  return isError(proved) ? null : proved.head;
}

/** The roots at the smallest size of any replica that has caught up with the leader. */
function* ledgerRoots({ dispatcher, replicas }: CheckParts, shard: number, bucket: BucketRef): Waiting<NodeRoot[]> {
  const latest = { kind: "ledgerHead", size: null } as const;
  const top = yield* catching(readAtLeader(dispatcher, bucket, latest));
  const minIndex = top instanceof EnvelopeError ? 0 : top.index;
  const place = { shard, bucket: bucket.id, minIndex };
  let answers = yield* replicas.readAll({ ...place, query: latest });
  const sizes = new Set(answers.flatMap(({ answer }) => answer?.size ?? []));
  if (sizes.size > 1) answers = yield* replicas.readAll({ ...place, query: { ...latest, size: Math.min(...sizes) } });
  return answers.map(({ node, answer }) => ({ node, top: answer && { position: answer.size, root: answer.root } }));
}

/** Logs a `prove` only if the last one is outdated, so that a page that polls does not make the log grow. */
function* stateRoots(
  { dispatcher, replicas }: CheckParts,
  shard: number,
  { id: bucket }: BucketRef,
): Waiting<NodeRoot[]> {
  const question = { shard, bucket, query: { kind: "stateStatus" } } as const;
  let answers = yield* replicas.readAll({ ...question, minIndex: 0 });
  const statuses = answers.flatMap(({ answer }) => answer?.buckets ?? []);
  const lastHeads = statuses.flatMap(({ comparedHeads }) => comparedHeads.at(-1) ?? []);
  let head = lastHeads[0] ?? null;
  const isAt = ({ stamp }: StateTop): boolean => head !== null && stampNumber(stamp) === stampNumber(head.stamp);
  if (head === null || statuses.some(({ isChanged }) => isChanged) || !lastHeads.every(isAt)) {
    head = (yield* logComparedProve(dispatcher, shard, bucket)) ?? head;
    answers = yield* replicas.readAll({ ...question, minIndex: head?.index ?? 0 });
  }
  return answers.map(({ node, answer }) => {
    const own = answer?.buckets[0]?.comparedHeads.find(isAt);
    return { node, top: own === undefined ? null : { position: own.index, root: own.root } };
  });
}

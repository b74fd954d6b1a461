/** The reasons for which a node refuses a peer, as texts. */
import { Feature } from "../api/features.ts";
import type { PeerHello } from "./peer-hello-format.ts";

/** Builds of commit `eb7339e` use the same words. */
const OTHER_DIRECTORY = "speaks from another data directory than the one this cluster knows";

export function otherDirectory(nodeName: string): string {
  return `${nodeName} ${OTHER_DIRECTORY}; it may have lost acknowledged writes`;
}

/** Whether a refusal says that the node had another data directory before. */
export function isAboutOtherDirectory(refusal: string): boolean {
  return refusal.includes(OTHER_DIRECTORY);
}

/** `own`: the name of this node. */
export function otherCluster({ nodeName, members }: PeerHello, own: string): string {
  // The name is reserved for a node that has not connected yet, so the advice cannot cause a loss.
  const isAwaited = members.version > 0 && members.members.some((one) => one.name === own && one.incarnation === "");
  const advice = `, which has a member ${own}: if this node is to be that one, start it with an empty data directory and --join`;
  return `${nodeName} belongs to another cluster${isAwaited ? advice : ""}`;
}

type Shape = Pick<PeerHello, "shardCount" | "pointsPerShard" | "valueBytesMax" | "replicationFactor">;

/** Null if all settings that must be equal are equal. */
export function otherShape({ nodeName, features, ...their }: PeerHello, own: Shape): string | null {
  // Older builds take the number of replicas from their settings only.
  const isFactorFree = features.includes(Feature.replicationChange);
  const differing = (["valueBytesMax", "replicationFactor", "pointsPerShard"] as const).find(
    (same) => their[same] !== own[same] && !(isFactorFree && same === "replicationFactor"),
  );
  if (differing !== undefined) return `${nodeName} has ${differing} ${their[differing]}, this node ${own[differing]}`;
  if (their.shardCount === own.shardCount) return null;
  return `${nodeName} has ${their.shardCount} shards, this cluster has ${own.shardCount}`;
}

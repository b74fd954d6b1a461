/** The progress of a member that is behind, as the leaders of its shards report it, and its words for operators. */
import { showBytes, showCount } from "../text/quantities.ts";
import { RESTARTS_ADVICE } from "./link-report.ts";

export const MTU_ADVICE =
  "Compare the MTU of the machines with that of the path, and let ICMP pass. To test: ping -M do -s 1472 HOST";

/** The likely reasons why a member does not catch up. */
const CAUSES = {
  room: {
    phrase: "its disk has no room",
    advice: "Enlarge its disk, or remove other files from it. A Raft snapshot needs room beside the present data.",
  },
  disk: {
    phrase: "its disk is too slow for the writes",
    advice: "Check its volume, and other programs that use it, or write less.",
  },
  bandwidth: {
    phrase: "the writes exceed the bandwidth of its link",
    advice:
      "Check the bandwidth and the packet loss of its link and of its leader's, or write less until it has caught up.",
  },
  mtu: {
    phrase: "it keeps reconnecting, so its link probably drops packets above a certain size (MTU)",
    advice: MTU_ADVICE,
  },
  restarts: { phrase: "it keeps restarting", advice: RESTARTS_ADVICE },
  copy: {
    phrase: "it lacks entries that it has acknowledged, so its data directory is probably an old copy",
    advice: "Stop it, remove it with envelopedb cluster remove, and let it join again with an empty directory.",
  },
  leader: {
    phrase: "the leader's disk cannot provide a snapshot and the log after it",
    advice: "Read the leader's log, and give its disk more free space.",
  },
} as const;

export type LagCause = keyof typeof CAUSES;

/** One member in one shard. */
export interface ShardLag {
  readonly shard: number;
  readonly node: number;
  /** Committed entries that it lacks. */
  readonly entries: number;
  /** These two are set while it is offered a snapshot. */
  readonly fetchedBytes?: number;
  readonly snapshotBytes?: number;
  /** A `LagCause`, or one of a later release. Absent while the member catches up. */
  readonly cause?: string;
}

/** One member in all shards. */
export interface LagReport {
  readonly shards: readonly number[];
  /** A sentence with the progress, or with the cause. */
  readonly message: string;
  /** These two are absent while the member catches up. */
  readonly cause?: string;
  readonly advice?: string;
}

/** A sentence names at most so many shards. */
const NAMED_SHARDS_MAX = 8;

export function showShards(shards: readonly number[]): string {
  const named = shards.slice(0, NAMED_SHARDS_MAX);
  return `shard ${named.join(", ")}${shards.length > named.length ? ` and ${shards.length - named.length} more` : ""}`;
}

/**
 * A member with little room reserves it for some snapshots at a time, which their leaders do not know. So while one
 * advances, those that have not begun are not hindered. `lags` are those of one member.
 */
export function withoutWaitsForReservations(lags: readonly ShardLag[]): readonly ShardLag[] {
  if (!lags.some(({ fetchedBytes = 0, cause }) => fetchedBytes > 0 && cause === undefined)) return lags;
  return lags.map((lag) => {
    const { cause, ...waiting } = lag;
    return lag.fetchedBytes === 0 && (cause === "room" || cause === "bandwidth") ? waiting : lag;
  });
}

/** `lags` is not empty. */
export function lagReportOf(name: string, lags: readonly ShardLag[]): LagReport {
  const shardsOf = (some: readonly ShardLag[]): number[] => some.map(({ shard }) => shard).sort((a, b) => a - b);
  const shards = shardsOf(lags);
  const hindered = lags.filter(({ cause }) => cause !== undefined);
  const cause = hindered[0]?.cause;
  if (cause === undefined)
    return { shards, message: `${name} is catching up in ${showShards(shards)}: ${progressOf(lags)}.` };
  const { phrase, advice } = Object.hasOwn(CAUSES, cause)
    ? CAUSES[cause as LagCause]
    : { phrase: `its leader names the cause "${cause}"`, advice: "Run doctor of the newest release." };
  return {
    shards,
    message: `${name} does not catch up in ${showShards(shardsOf(hindered))}: ${phrase}.`,
    cause,
    advice,
  };
}

function progressOf(lags: readonly ShardLag[]): string {
  const sum = (field: "entries" | "fetchedBytes" | "snapshotBytes"): number =>
    lags.reduce((total, lag) => total + (lag[field] ?? 0), 0);
  const behind = `it is ${showCount(sum("entries"), "entry", "entries")} behind`;
  if (sum("snapshotBytes") === 0) return behind;
  return `${behind}, and has fetched ${showBytes(sum("fetchedBytes"))} of ${showBytes(sum("snapshotBytes"))} of snapshots`;
}

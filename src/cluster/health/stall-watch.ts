/**
 * Notices a change of members that makes no progress, for `cluster status` and `doctor`. Progress is a change of the
 * list or of any group, a piece of a snapshot that a learner has fetched, or a learner that gains on the writes. Every
 * node watches, so a change of leader does not hide a stall. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { showShards } from "../../core/reports/lag-report.ts";
import { showMs } from "../../core/text/quantities.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { MemberRecord } from "../../record/system/member-format.ts";
import { stallMsOf } from "../api/cluster-settings.ts";
import { GOSSIP_MS } from "./gossip.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import type { NodeParts } from "../node-parts.ts";

interface Group extends Configuration {
  readonly shard: number;
  readonly placed: readonly NodeId[];
}

type WatchedParts = Pick<NodeParts, "settings" | "members" | "membership" | "health">;

export class StallWatch implements Subsystem {
  readonly #node: WatchedParts;
  readonly #isInRing: (member: MemberRecord) => boolean;
  /** Everything whose change counts as progress, and when it was first seen. */
  #state = "";
  #sinceMs = 0;

  constructor(node: WatchedParts, isInRing: (member: MemberRecord) => boolean) {
    this.#isInRing = isInRing;
    this.#node = node;
  }

  tick({ isDue, nowMs }: Tick): void {
    if (isDue(GOSSIP_MS)) this.#node.health.stalls = this.#check(nowMs);
  }

  /** Returns a sentence for each member whose change has stalled. */
  #check(nowMs: number): ReadonlyMap<NodeId, string> {
    const { members, health, settings } = this.#node;
    const groups = this.#unfinishedGroups();
    const pieces = groups.flatMap(({ learners }) => learners.map((id) => health.snapshotPiecesOf(id)));
    const state = JSON.stringify([members.version, groups, pieces]);
    const isGaining = ({ shard, learners }: Group): boolean =>
      learners.some((id) => health.lagsOf(id).some((lag) => lag.shard === shard && lag.cause === undefined));
    if (state !== this.#state || groups.some(isGaining)) this.#sinceMs = nowMs;
    this.#state = state;
    const stalls = new Map<NodeId, string>();
    if (nowMs - this.#sinceMs < stallMsOf(settings)) return stalls;
    const duration = showMs(Math.round((nowMs - this.#sinceMs) / 1000) * 1000);
    for (const member of members.list()) {
      const rest = this.#restOf(member, groups);
      if (rest === null) continue;
      const change = member.state === "leaving" ? "The removal of" : "The change of the replicas on";
      const link = health.isConnected(member.id) ? "" : ", and is not connected";
      stalls.set(member.id, `${change} ${member.name} has made no progress for ${duration}: it ${rest}${link}.`);
    }
    return stalls;
  }

  /** The known groups that differ from their known placement. */
  #unfinishedGroups(): readonly Group[] {
    const { members, membership, health } = this.#node;
    return Array.from({ length: members.shardCount }, (_, shard) => {
      const { voters, learners } = health.configurationOf(shard);
      return { shard, voters, learners, placed: membership.aims.of(shard).placed };
    }).filter(({ voters, learners, placed }) => {
      const isReached = voters.length === placed.length && placed.every((id) => voters.includes(id));
      return voters.length > 0 && placed.length > 0 && (learners.length > 0 || !isReached);
    });
  }

  /** What remains to be done for the member, as the predicate of a clause; null if nothing does. */
  #restOf(member: MemberRecord, groups: readonly Group[]): string | null {
    const { id, state } = member;
    const lacking = groups.filter(({ voters, placed }) => placed.includes(id) && !voters.includes(id));
    if (lacking.length > 0) return `has no vote yet in ${shardsText(lacking)}`;
    const surplus = groups.filter((one) => !one.placed.includes(id) && [...one.voters, ...one.learners].includes(id));
    if (surplus.length > 0) return `still has a replica of ${shardsText(surplus)}`;
    // The ring of quorum buckets reports its own progress.
    return state === "leaving" && !this.#isInRing(member) ? "is still in the list of members" : null;
  }
}

function shardsText(groups: readonly Group[]): string {
  return showShards(groups.map(({ shard }) => shard));
}

/** Connects the Raft groups of a node to its settings, its ticks and its peers. Main thread only. */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import { NO_NODE, type NodeId } from "../core/ids.ts";
import type { RaftMessage } from "../raft/messages.ts";
import { FrameType } from "../wire/peer-frame-format.ts";
import { beginAnswers, endAnswers } from "./api/answer-times.ts";
import { REPAIR_CALL } from "./catch-up/repair-frame-format.ts";
import { SNAPSHOT_CALL } from "./catch-up/snapshot-frame-format.ts";
import { absentNodes, recoverCommits } from "./commit/recovery.ts";
import { FAREWELL } from "./group/farewell-format.ts";
import type { GroupOptions } from "./group/group-events.ts";
import type { Neighbours } from "./group/group-members.ts";
import type { NodeParts } from "./node-parts.ts";
import { decodeRaftMessage, encodeRaftMessage } from "./peers/raft-message-format.ts";
import type { Dispatcher } from "./routing/dispatcher.ts";
import type { Lane } from "./routing/lane.ts";
import type { Subsystem, Tick } from "./subsystem.ts";

export function groupOptions(node: NodeParts, shard: number, voters: readonly NodeId[]): GroupOptions {
  const { identity, times, settings, catalog, limits, features } = node;
  return {
    shard,
    id: identity.nodeId,
    firstMembers: { voters, learners: [] },
    heartbeatTicks: times.heartbeatTicks,
    electionTicks: times.electionTicks,
    leaseMs: times.leaseMs,
    patience: times.patience,
    sparesVoter: settings.sharesMachine,
    appendBytesMax: settings.appendBytesMax,
    inflightBytesMax: node.groupLimits.inflightBytesMax,
    inflightCountMax: settings.inflightCountMax,
    // The groups of a node share one reserve on the disk, so the part of each shrinks when shards are added.
    get uncommittedBytesMax() {
      return node.groupLimits.uncommittedBytesMax;
    },
    logRetainBytes: settings.logRetainBytes,
    tailBytesMax: node.groupLimits.tailBytesMax,
    catalog,
    features,
    memory: node.memory,
    usage: { quotas: catalog, limits: limits.of(shard) },
  };
}

export function sendRaftMessage({ heartbeats, transport }: NodeParts, shard: number, message: RaftMessage): void {
  if (message.type === "heartbeat" || message.type === "heartbeatReply") return heartbeats.send(shard, message);
  transport.frame(message.to, FrameType.raft, shard, (writer) => encodeRaftMessage(message, writer));
}

/** The lane of a shard that has recovered. A frame for any other shard is dropped. */
export function openLane(lanes: readonly Lane[], shard: number): Lane | undefined {
  return lanes[shard]?.group.opened === true ? lanes[shard] : undefined;
}

export function groupsSubsystem(node: NodeParts, dispatcher: Dispatcher): Subsystem {
  const { lanes, peerCalls, heartbeats, founding } = node;
  const raftReader = new ByteReader("PROTOCOL", "a Raft message");
  const farewellReader = new ByteReader("PROTOCOL", "a farewell");
  peerCalls.serve(SNAPSHOT_CALL, (ask, from, answer) =>
    lanes[from.shard]?.group.catchUp?.snapshotAsked(from.node, ask, answer),
  );
  peerCalls.serve(REPAIR_CALL, (ask, from, answer) => lanes[from.shard]?.group.catchUp?.repairAsked(ask, answer));
  return {
    tick: groupsTick(node, dispatcher),
    // A node ignores Raft's messages until its cluster is founded.
    frames: {
      [FrameType.raft](from, { shard, body }) {
        const group = openLane(lanes, shard)?.group;
        if (founding.isOver) group?.step(decodeRaftMessage(raftReader.over(body), from, group.self));
      },
      [FrameType.heartbeats](from, { body }) {
        if (founding.isOver) heartbeats.received(from, FrameType.heartbeats, body);
      },
      [FrameType.heartbeatReplies](from, { body }) {
        if (founding.isOver) heartbeats.received(from, FrameType.heartbeatReplies, body);
      },
      [FrameType.membershipAsk]: (from, { shard }) => openLane(lanes, shard)?.group.members?.asked(from),
      [FrameType.farewell]: (from, { shard, body }) =>
        openLane(lanes, shard)?.group.members?.dismissed(from, FAREWELL.read(farewellReader.over(body))),
    },
    figures: () => ({
      pages_collected: lanes.reduce((sum, { group }) => sum + group.collector.pageCount, 0),
      page_collector_passes: lanes.reduce((sum, { group }) => sum + group.collector.passCount, 0),
    }),
  };
}

function groupsTick(node: NodeParts, dispatcher: Dispatcher): (tick: Tick) => void {
  const { lanes, settings, times, founding } = node;
  const { aims } = node.membership;
  const isWell = (id: NodeId): boolean => node.health.isWell(id);
  const neighbours: Neighbours = {
    get members() {
      return node.members.list();
    },
    isConnected: (id) => node.transport.connected(id),
  };
  return ({ number, nowMs }) => {
    // An operation that runs out of time has waited for a leader or a majority.
    beginAnswers("round", nowMs);
    const present = neighbours.members
      .map(({ id }) => id)
      .filter((id) => id === node.identity.nodeId || neighbours.isConnected(id));
    const absent = absentNodes(node.members.catalogList.nextId, present);
    for (const lane of lanes) {
      const { group } = lane;
      if (founding.isOver) {
        group.tick(settings.requestTimeoutMs);
        group.reconcile(aims.of(group.shard), neighbours);
        group.succession?.relieve(isWell);
        // All groups beat at the same ticks, so that their heartbeats share frames.
        if (number % times.heartbeatTicks === 0) group.beat();
      }
      if (group.accepting) recoverCommits(group, dispatcher, node, nowMs, absent);
      if (group.accepting || (group.role === "follower" && group.leader !== NO_NODE)) group.locks.ledMs = nowMs;
      if (lane.isWaiting || !lane.forwarder.isIdle) lane.expire(nowMs);
    }
    endAnswers();
  };
}

/** Called when the cluster has been founded. The wait for that counts as an election timeout. */
export function beginElections({ lanes, times, settings, turns }: NodeParts): void {
  for (const { group } of lanes) {
    for (let tick = 0; tick < times.electionTicks; tick++) group.tick(settings.requestTimeoutMs);
  }
  turns.wake();
}

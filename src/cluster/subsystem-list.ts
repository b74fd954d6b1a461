/**
 * The subsystems of a node, each with its periodic work, the frames that it receives and its figures. They tick in the
 * order of the list, so a change of that order changes the run of every simulator seed. Main thread only.
 */
import type { MemberRecord } from "../record/system/member-format.ts";
import { CALL_FRAMES, FrameType } from "../wire/peer-frame-format.ts";
import { beginAnswers, endAnswers } from "./api/answer-times.ts";
import type { BucketAdmin } from "./catalog/bucket-admin.ts";
import { CatalogRelay } from "./catalog-relay.ts";
import { GOSSIP_MS } from "./health/gossip.ts";
import { BALANCE_MS } from "./members/leader-balance.ts";
import { StallWatch } from "./members/stall-watch.ts";
import type { NodeCoordinator } from "./node-coordinator.ts";
import { groupsSubsystem, openLane } from "./node-groups.ts";
import type { NodeParts } from "./node-parts.ts";
import type { FrameHandler, Subsystem } from "./subsystem.ts";

/** How often the leader of shard 0 looks for unfinished work in the catalog: in ticks, and at least so often. */
const RESUME_TICKS = 20;
const RESUME_MS_MAX = 1_000;
/** How often it compares the ring with the members, and asks for the progress of a move. */
const RING_TICKS = 5;

export function listSubsystems(node: NodeParts, coordinator: NodeCoordinator): readonly Subsystem[] {
  const { dispatcher, commits, changes, waits, comparisons } = coordinator;
  const relay = new CatalogRelay(node, dispatcher);
  return [
    { figures: () => node.health.figures(node.turns.count) },
    commits,
    node.time,
    groupsSubsystem(node, dispatcher),
    forwarding(node),
    { tick: () => node.health.tickRoom() },
    changes,
    waits,
    ...coordinator.modules,
    relay,
    gossip(node),
    comparisons,
    bucketCopies(node, dispatcher.buckets, relay),
    leaderBalance(node),
    catalogUpkeep(node, coordinator),
    ringMoves(node, coordinator),
    {
      tick: () => node.membership.joins.tick(),
      frames: { [FrameType.members]: (_, { body }) => node.membership.heard(body) },
    },
    handOvers(node),
    peerCalls(node),
    node.exclusion,
    node.master,
    node.membership.shards,
    coordinator.growth,
    stalledChanges(node, coordinator),
  ];
}

function forwarding({ lanes, servers, settings, time, turns }: NodeParts): Subsystem {
  const receive: FrameHandler = (from, frame, session) => {
    const lane = openLane(lanes, frame.shard);
    if (lane !== undefined) servers.received(from, session, lane, frame);
  };
  return {
    tick: ({ nowMs }) => servers.expire(nowMs, nowMs - settings.requestTimeoutMs),
    lost(peer) {
      for (const { forwarder } of lanes) forwarder.onLost(peer);
      servers.lost(peer);
    },
    figures() {
      const sums: Record<string, number> = {};
      for (const { forwarder } of lanes)
        for (const [name, count] of Object.entries(forwarder.figures)) sums[name] = (sums[name] ?? 0) + count;
      return sums;
    },
    frames: {
      [FrameType.forward]: receive,
      [FrameType.forwardRound]: receive,
      [FrameType.forwardReply](from, { shard, body }) {
        beginAnswers("leader", time.monotonicMs());
        openLane(lanes, shard)?.forwarder.onReply(from, body);
        endAnswers();
        turns.wake();
      },
    },
  };
}

function gossip({ health, membership, turns }: NodeParts): Subsystem {
  return {
    tick({ isDue }) {
      if (isDue(GOSSIP_MS)) health.tick();
    },
    frames: {
      [FrameType.report](from, { body }) {
        health.heard(from, body);
        // Waiting operations may have a leader now.
        turns.wake();
        membership.heardVersion(from, health.membersVersionOf(from));
      },
    },
  };
}

/** A node reads the list of buckets regularly if it has no replica of the catalog, or does not reach its leader. */
function bucketCopies(
  { health, identity, environment }: NodeParts,
  buckets: BucketAdmin,
  relay: CatalogRelay,
): Subsystem {
  return {
    tick({ isDue }) {
      if (!isDue(GOSSIP_MS)) return;
      // A removed replica may never learn of its removal, so this goes by the leader's report.
      const { voters } = health.configurationOf(0);
      if (voters.length > 0 && !voters.includes(identity.nodeId)) buckets.tickCopy(environment.clock);
      relay.tickBuckets();
    },
  };
}

function leaderBalance({ health, lanes }: NodeParts): Subsystem {
  return {
    tick({ isDue }) {
      const next = isDue(BALANCE_MS) ? health.nextHandOver : null;
      if (next !== null) lanes[next.shard]?.group.succession?.handOverTo(next.to);
    },
  };
}

function stalledChanges(node: NodeParts, { inRing }: NodeCoordinator): Subsystem {
  const watch = new StallWatch(node, (member) => inRing?.keeper.awaits(member) === true);
  return {
    tick({ isDue, nowMs }) {
      if (isDue(GOSSIP_MS)) node.health.stalls = watch.check(nowMs);
    },
  };
}

function catalogUpkeep(node: NodeParts, { dispatcher, inRing, signing }: NodeCoordinator): Subsystem {
  const { founding, features, lanes, members, membership, health, limits, environment } = node;
  const isNeeded = (member: MemberRecord): boolean =>
    signing?.keyLists.awaits(member) === true || inRing?.keeper.awaits(member) === true;
  const intervalMs = Math.min(RESUME_TICKS * node.times.tickMs, RESUME_MS_MAX);
  return {
    tick({ isDue, nowMs }) {
      // No node can join until the first members are in the catalog.
      if (!isDue(intervalMs) && members.version !== 0) return;
      founding.tick();
      features.tick();
      const leadsCatalog = lanes[0]?.group.accepting === true;
      if (leadsCatalog) dispatcher.buckets.tick();
      if (leadsCatalog) signing?.keyLists.tick();
      const departed = leadsCatalog ? health.departed.filter((member) => !isNeeded(member)) : [];
      membership.admin.tick(leadsCatalog, departed);
      membership.placement.tick(leadsCatalog, nowMs);
      for (const { group } of lanes) {
        if (group.accepting) limits.tick(group.shard, features, dispatcher, environment.log);
      }
    },
  };
}

function ringMoves({ lanes }: NodeParts, { inRing }: NodeCoordinator): Subsystem {
  return {
    tick({ number }) {
      if (number % RING_TICKS === 0 && lanes[0]?.group.accepting === true) inRing?.keeper.tick();
    },
  };
}

function handOvers({ lanes, transfers, turns }: NodeParts): Subsystem {
  return {
    tick: () => transfers.tick(),
    frames: {
      [FrameType.handOver](_, { shard, body }) {
        const lane = openLane(lanes, shard);
        if (lane !== undefined) transfers.asked(lane, body);
        turns.wake();
      },
    },
  };
}

function peerCalls(node: NodeParts): Subsystem {
  const frames: Record<number, FrameHandler> = {};
  for (const type of Object.values(CALL_FRAMES))
    frames[type] = (from, { shard, body }) => node.peerCalls.received({ node: from, shard }, type, body);
  return { frames, connected: (peer) => node.peerCalls.connected(peer) };
}

/**
 * The subsystems of a node, each with its periodic work, the frames that it receives and its figures. They tick and
 * flush in the order of the list, so a change of that order changes the run of every simulator seed. Main thread only.
 */
import { CatalogRelay } from "./catalog-relay.ts";
import { LagWatch } from "./health/lag-watch.ts";
import { StallWatch } from "./health/stall-watch.ts";
import type { NodeCoordinator } from "./node-coordinator.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Subsystem } from "./subsystem.ts";
import { wantedTimeMarks } from "./time-marks.ts";
import { Upkeep } from "./upkeep.ts";

export function listSubsystems(node: NodeParts, coordinator: NodeCoordinator): readonly Subsystem[] {
  const { dispatcher, commits, changes, waits, comparisons } = coordinator;
  const { health, membership } = node;
  const relay = new CatalogRelay(node, dispatcher);
  return [
    health.load,
    commits,
    node.time,
    node.groups.links,
    node.groups.widths,
    node.groups,
    node.groups.leaders,
    new LagWatch(node),
    node.servers,
    changes,
    waits,
    ...coordinator.modules,
    relay,
    health,
    comparisons,
    new Upkeep(node, coordinator, relay),
    membership,
    node.peerCalls,
    membership.exclusion,
    node.records.master,
    membership.shards,
    coordinator.growth,
    coordinator.cacheSizes,
    new StallWatch(node, (member) => coordinator.inRing?.keeper.awaits(member) === true),
    wantedTimeMarks(node),
    node.groups.distances,
    node.groups.heartbeats,
  ];
}

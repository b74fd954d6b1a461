/** The periodic work that keeps the catalog and the members in line with each other. Main thread only. */
import type { MemberRecord } from "../record/system/member-format.ts";
import type { CatalogRelay } from "./catalog-relay.ts";
import { GOSSIP_MS } from "./health/gossip.ts";
import type { NodeCoordinator } from "./node-coordinator.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Subsystem, Tick } from "./subsystem.ts";

/** How often the leader of shard 0 looks for unfinished work in the catalog: in ticks, and at least so often. */
const RESUME_TICKS = 20;
const RESUME_MS_MAX = 1_000;
/** How often it compares the ring with the members, and asks for the progress of a move. */
const RING_TICKS = 5;

export class Upkeep implements Subsystem {
  readonly #node: NodeParts;
  readonly #coordinator: NodeCoordinator;
  readonly #relay: CatalogRelay;

  constructor(node: NodeParts, coordinator: NodeCoordinator, relay: CatalogRelay) {
    this.#node = node;
    this.#coordinator = coordinator;
    this.#relay = relay;
  }

  tick({ isDue, nowMs, number }: Tick): void {
    const { lanes, members, times } = this.#node;
    if (isDue(GOSSIP_MS)) this.#copyBuckets();
    const intervalMs = Math.min(RESUME_TICKS * times.tickMs, RESUME_MS_MAX);
    // No node can join until the first members are in the catalog.
    if (isDue(intervalMs) || members.version === 0) this.#resumeCatalog(nowMs);
    if (number % RING_TICKS === 0 && lanes[0]?.group.accepting === true) this.#coordinator.inRing?.keeper.tick();
  }

  /** A node reads the list of buckets regularly if it has no replica of the catalog, or does not reach its leader. */
  #copyBuckets(): void {
    const { health, identity, environment } = this.#node;
    const { buckets } = this.#coordinator.dispatcher;
    // A removed replica may never learn of its removal, so this goes by the leader's report.
    const { voters } = health.configurationOf(0);
    if (voters.length > 0 && !voters.includes(identity.nodeId)) buckets.tickCopy(environment.clock);
    this.#relay.tickBuckets();
  }

  #resumeCatalog(nowMs: number): void {
    const { features, lanes, membership, health, groups, environment } = this.#node;
    const { dispatcher, inRing, signing } = this.#coordinator;
    const isNeeded = (member: MemberRecord): boolean =>
      signing?.keyLists.awaits(member) === true || inRing?.keeper.awaits(member) === true;
    membership.founding.tick();
    features.tick();
    const leadsCatalog = lanes[0]?.group.accepting === true;
    if (leadsCatalog) dispatcher.buckets.tick();
    if (leadsCatalog) signing?.keyLists.tick();
    const departed = leadsCatalog ? health.departed.filter((member) => !isNeeded(member)) : [];
    membership.admin.tick(leadsCatalog, departed);
    membership.placement.tick(leadsCatalog, nowMs);
    for (const { group } of lanes) {
      if (group.accepting) groups.logLimits.tick(group.shard, features, dispatcher, environment.log);
    }
  }
}

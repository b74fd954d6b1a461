/**
 * The periodic work of a node: Raft's timers, deadlines, gossip, balancing leaders, and unfinished changes of the
 * catalog. Main thread only.
 */
import type { NodeId } from "../core/ids.ts";
import type { MemberRecord } from "../record/system/member-format.ts";
import { beginAnswers, endAnswers } from "./api/answer-times.ts";
import { CatalogRelay, RELAY_MS } from "./catalog-relay.ts";
import { recoverCommits } from "./commit/recovery.ts";
import type { Dispatcher } from "./routing/dispatcher.ts";
import { GOSSIP_MS } from "./health/gossip.ts";
import type { NodeIndexes } from "./indexes/node-indexes.ts";
import type { KeyLists } from "./integrity/key-lists.ts";
import { GroupAims } from "./members/placement.ts";
import type { Neighbours } from "./group/group-members.ts";
import { BALANCE_MS } from "./members/leader-balance.ts";
import type { NodeParts } from "./node-parts.ts";
import type { ShardGroup } from "./group/shard-group.ts";

/** How often the leader of shard 0 looks for unfinished work in the catalog, in ticks. */
const RESUME_TICKS = 20;
/** How often it compares the ring with the members, and asks for the progress of a move. */
const RING_TICKS = 5;

export class Ticks {
  readonly #node: NodeParts;
  readonly #dispatcher: Dispatcher;
  readonly #keyLists: KeyLists;
  readonly #indexes: NodeIndexes;
  readonly #relay: CatalogRelay;
  readonly #aims: GroupAims;
  readonly #neighbours: Neighbours;
  readonly #isWell = (node: NodeId): boolean => this.#node.health.isWell(node);
  #ticks = 0;

  constructor(node: NodeParts, dispatcher: Dispatcher, keyLists: KeyLists, indexes: NodeIndexes) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    this.#keyLists = keyLists;
    this.#indexes = indexes;
    this.#relay = new CatalogRelay(node, dispatcher);
    this.#aims = new GroupAims(node.members, node.settings.replicationFactor, node.lanes.length);
    this.#neighbours = {
      get members() {
        return node.members.list();
      },
      isConnected: (id) => node.transport.connected(id),
    };
  }

  tick(): void {
    const { settings, time, times, lanes, founding, servers, health, members, turns } = this.#node;
    const nowMs = time.monotonicMs();
    this.#ticks += 1;
    time.follow();
    // All groups beat at the same ticks, so that their heartbeats share frames.
    const isBeat = this.#ticks % times.heartbeatTicks === 0;
    // An operation that runs out of time has waited for a leader or a majority.
    beginAnswers("round", nowMs);
    for (const lane of lanes) {
      if (founding.isOver) this.#tickGroup(lane.group, isBeat);
      if (lane.group.accepting) recoverCommits(lane.group, this.#dispatcher, this.#node.features, nowMs);
      if (lane.isWaiting) lane.expire(nowMs, settings.electionMs);
    }
    endAnswers();
    servers.expire(nowMs, nowMs - settings.requestTimeoutMs);
    health.lookAtRoom();
    this.#node.changes.tick(nowMs);
    this.#node.coordinator.waits.tick();
    this.#indexes.tend();
    this.#node.quorum.tick(times.tickMs);
    if (this.#isDue(RELAY_MS)) this.#relay.compareVersions();
    if (this.#isDue(GOSSIP_MS)) health.round();
    this.#node.comparisons.tick(this.#isDue(GOSSIP_MS));
    if (this.#isDue(GOSSIP_MS)) this.#followCatalog();
    const next = this.#isDue(BALANCE_MS) ? health.nextHandOver : null;
    if (next !== null) lanes[next.shard]?.group.succession?.handOverTo(next.to);
    // No node can join until the first members are in the catalog.
    if (this.#ticks % RESUME_TICKS === 0 || members.version === 0) this.#tendCatalog();
    if (this.#ticks % RING_TICKS === 0 && lanes[0]?.group.accepting === true) this.#node.quorum.keeper.tend();
    this.#node.membership.joins.look();
    this.#node.transfers.look();
    turns.touched.touchDue(nowMs);
    if (turns.touched.any || turns.backlog.awaitsTurn || servers.awaitsTurn) turns.wake();
  }

  /** Called when the cluster has been founded. The wait for that counts as an election timeout. */
  catchUp(): void {
    const { lanes, times, settings, turns } = this.#node;
    for (const { group } of lanes) {
      for (let tick = 0; tick < times.electionTicks; tick++) group.tick(settings.requestTimeoutMs);
    }
    turns.wake();
  }

  #tickGroup(group: ShardGroup, isBeat: boolean): void {
    group.tick(this.#node.settings.requestTimeoutMs);
    group.reconcile(this.#aims.of(group.shard), this.#neighbours);
    group.succession?.relieve(this.#isWell);
    if (isBeat) group.beat();
  }

  /** A removed replica may never learn of its removal, so this goes by the leader's report. */
  #followCatalog(): void {
    const { health, identity, environment } = this.#node;
    const { voters } = health.configurationOf(0);
    if (voters.length > 0 && !voters.includes(identity.nodeId)) this.#dispatcher.buckets.follow(environment.clock);
    this.#relay.followBuckets();
  }

  #tendCatalog(): void {
    const { founding, features, lanes, membership, health, limits, environment, quorum } = this.#node;
    founding.look();
    features.tend();
    const leadsCatalog = lanes[0]?.group.accepting === true;
    if (leadsCatalog) this.#dispatcher.buckets.resume();
    if (leadsCatalog) this.#keyLists.tend();
    const isNeeded = (member: MemberRecord): boolean => this.#keyLists.awaits(member) || quorum.keeper.awaits(member);
    const departed = leadsCatalog ? health.departed.filter((member) => !isNeeded(member)) : [];
    membership.admin.tend(leadsCatalog, departed);
    for (const { group } of lanes) {
      if (group.accepting) limits.tend(group.shard, features, this.#dispatcher, environment.log);
    }
  }

  #isDue(intervalMs: number): boolean {
    return this.#ticks % Math.max(1, Math.round(intervalMs / this.#node.times.tickMs)) === 0;
  }
}

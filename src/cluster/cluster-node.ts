/**
 * A node of the cluster on its main thread. It creates and connects the parts, and starts and stops them. They work in
 * turns (turns.ts), at ticks and for frames of peers (subsystem-list.ts), and for clients (node-coordinator.ts).
 * Main thread only.
 */
import { collectIfDue, noteWork } from "../core/bytes/allocation.ts";
import { NO_NODE } from "../core/ids.ts";
import { MemoryPool } from "../core/memory-pool.ts";
import { Random } from "../core/random.ts";
import type { Environment } from "../env/environment.ts";
import { Catalog } from "./catalog/catalog.ts";
import { ClusterTime } from "./peers/cluster-time.ts";
import { type ClusterSettings, type RaftTimes, raftTimes } from "./api/cluster-settings.ts";
import { Departure } from "./departure.ts";
import { FeatureAgreement } from "./members/feature-agreement.ts";
import { ForwardServers } from "./routing/forward-servers.ts";
import type { Identity } from "./members/identity.ts";
import type { Lane } from "./routing/lane.ts";
import { NodeQuestions } from "./peers/node-questions.ts";
import { Members } from "./members/members.ts";
import { Membership } from "./membership.ts";
import { PeerCalls } from "./peers/peer-calls.ts";
import { NodeCoordinator } from "./node-coordinator.ts";
import { NodeHealth } from "./health/node-health.ts";
import type { NodeParts } from "./node-parts.ts";
import { NodeGroups, type ShardHost } from "./node-groups.ts";
import { PeerTransport } from "./peers/peer-transport.ts";
import type { Refused } from "./members/peer-refusals.ts";
import { KnownRing } from "./members/known-ring.ts";
import { Subsystems } from "./subsystem.ts";
import { listSubsystems } from "./subsystem-list.ts";
import { TokenTable } from "../core/token-table.ts";
import { Turns } from "./turns.ts";
import type { NodeModule } from "./node-module.ts";
import { NodeRecords } from "./node-records.ts";

/** A step of long work leaves as much garbage as this many bytes of messages. */
const STEP_WORK_BYTES = 512 * 1024;

/** The code that runs a node. */
export interface NodeHost extends ShardHost {
  readonly modules: readonly NodeModule[];
  /** This node has heard that it is no member any more. */
  forgotten(): void;
  /** A connection to the peer port was refused. */
  readonly peerRefused?: Refused;
}

export class ClusterNode implements NodeParts {
  readonly environment: Environment;
  readonly identity: Identity;
  readonly settings: ClusterSettings;
  readonly time: ClusterTime;
  readonly times: RaftTimes;
  readonly random: Random;
  readonly memory: MemoryPool;
  readonly tokens: TokenTable;
  readonly catalog: Catalog;
  readonly ring: KnownRing;
  readonly records: NodeRecords;
  readonly members: Members;
  readonly features: FeatureAgreement;
  readonly turns: Turns;
  readonly transport: PeerTransport;
  readonly peerCalls: PeerCalls = new PeerCalls(this);
  readonly questions: NodeQuestions;
  readonly groups: NodeGroups;
  readonly lanes: readonly Lane[];
  readonly servers: ForwardServers;
  readonly health: NodeHealth;
  readonly coordinator: NodeCoordinator;
  readonly membership: Membership;
  readonly subsystems: Subsystems;
  /** Set when this node begins to stop. */
  #departure: Departure | null = null;

  /** Each part gets this node as its host. Its constructor may use only the parts that were made before it. */
  constructor(environment: Environment, settings: ClusterSettings, identity: Identity, host: NodeHost) {
    const { clock, log } = environment;
    const { shardCount } = identity;
    this.environment = environment;
    this.settings = settings;
    this.identity = identity;
    this.time = new ClusterTime(clock, log);
    this.times = raftTimes(settings.heartbeatMs, settings.electionMs);
    this.random = new Random(environment.seed);
    this.memory = new MemoryPool(settings.poolBytes, clock);
    this.tokens = new TokenTable(identity.pointsPerShard);
    this.catalog = new Catalog(settings.durability, { shardCount, hasSingleDatabases: identity.hasSingleDatabases });
    this.ring = new KnownRing(identity, settings.rack, this.catalog, environment);
    this.records = new NodeRecords(this, () => this.coordinator.dispatcher);
    this.members = new Members(identity, settings.peers, log);
    this.features = new FeatureAgreement(identity, this.members, settings.valueBytesMax, log);
    this.turns = new Turns(this.time, this.times.tickMs, {
      ticked: (nowMs) => this.#tick(nowMs),
      begun: () => this.servers.pump(),
      flushPeers: () => this.#flushPeers(),
      ended: () => this.#depart(),
    });
    this.transport = this.#newTransport(host);
    this.questions = new NodeQuestions(this);
    this.groups = new NodeGroups(this, host);
    this.lanes = this.groups.lanes;
    this.servers = new ForwardServers(this);
    this.groups.openFirst();
    this.health = new NodeHealth(this);
    this.coordinator = new NodeCoordinator(this, host.modules);
    this.membership = new Membership(this, this.coordinator.dispatcher, () => host.forgotten());
    this.subsystems = new Subsystems(listSubsystems(this, this.coordinator), this.times.tickMs);
    this.turns.start(this.lanes);
    this.coordinator.inRing?.open();
    if (this.members.get(identity.nodeId) === null) host.forgotten();
  }

  #newTransport(host: NodeHost): PeerTransport {
    const { log } = this.environment;
    const options = { ...this.settings, session: this.random.u32(), timeoutFactor: this.times.timeoutFactor };
    return new PeerTransport(this, options, {
      onFrame: (from, peerSession, frame) => this.subsystems.handlerOf(frame.type)?.(from, frame, peerSession),
      onWelcomed: (peer) => this.membership.welcomedBy(peer),
      onRefusedBy: (peerName, why) => this.membership.refusedBy(peerName, why),
      onConnected: (peer) => {
        log.info("peer connected", { peer: this.members.nameOf(peer) });
        this.health.hasNews = true;
        this.subsystems.connected(peer);
        this.turns.wake();
      },
      onJoin: (...request) => this.membership.joins.asked(...request),
      onLost: (peer) => {
        if (this.turns.isStopped) return;
        log.info("peer lost", { peer: this.members.nameOf(peer) });
        this.subsystems.lost(peer);
        this.turns.wake();
      },
      onRefused: (from, why) => host.peerRefused?.(from, why),
    });
  }

  get commonValueBytesMax(): number {
    return this.features.commonValueBytesMax;
  }

  later(run: () => void): void {
    noteWork(STEP_WORK_BYTES);
    this.coordinator.clients.onRelief(() => {
      collectIfDue();
      run();
    });
  }

  /** Listens for peers and starts the clock. Returns the peer port. */
  start(): number {
    const port = this.transport.start(this.settings.peerAddress);
    this.turns.startTicks();
    return port;
  }

  /** Starts the clock of a node that has no peers, and accepts none. */
  startAlone(): void {
    this.membership.staysAlone = true;
    this.turns.startTicks();
  }

  /** Tells the peers where this node serves clients. */
  tellClientAddress(address: string, port: number): void {
    this.health.clientAddress = address;
    this.health.clientPort = port;
    this.health.hasNews = true;
    this.turns.wake();
  }

  /** Tells the peers where this node serves clients of Redis Cluster. */
  tellRedisClusterAddress(redisClusterAddress: string, redisClusterPort: number): void {
    this.health.redisCluster = { redisClusterAddress, redisClusterPort };
    this.health.hasNews = true;
    this.turns.wake();
  }

  /** Whether every shard has recovered. */
  get opened(): boolean {
    return this.groups.all.every((group) => group.opened);
  }

  /** Whether every shard has a leader that this node knows. */
  get hasLeaders(): boolean {
    return this.lanes.every(
      ({ leader, group }) => leader !== NO_NODE && (leader !== this.identity.nodeId || group.accepting),
    );
  }

  /** Registers the function that writes the replies of each turn at its end. */
  onTurnEnd(run: () => void): void {
    this.turns.flushClients = run;
  }

  /** Hands over its work (departure.ts), then stops the shards. `stopped` becomes true when they have finished. */
  stop(willStartAgain = true): void {
    if (this.#departure !== null) return;
    this.#departure = new Departure(this, () => this.coordinator.inRing?.isBusy === true);
    this.health.isStopping = true;
    this.health.hasNews = true;
    this.turns.wake();
    if (!willStartAgain) this.#departure.tidyUntilMs = 0;
    this.#depart();
  }

  #depart(): void {
    if (this.turns.isStopped || this.#departure === null) return;
    const hasPeers = this.members.list().some(({ id }) => this.transport.connected(id));
    if (this.#departure.isOver(hasPeers)) this.stopShards();
  }

  /** Ends the departure that `stop` has begun, also if it is incomplete. */
  stopShards(): void {
    if (this.turns.isStopped || this.#departure === null) return;
    this.turns.stop();
    this.transport.stop();
    for (const group of this.groups.all) group.stop(this.#departure.tidyUntilMs);
  }

  get stopped(): boolean {
    return this.groups.all.every((group) => group.isStopped);
  }

  /** A worker has replied. If that needs a turn, it runs now, because the replies of a batch come together. */
  turnNow(): void {
    if (this.turns.isScheduled || this.turns.backlog.awaitsTurn || this.servers.awaitsTurn) this.turns.run();
  }

  #flushPeers(): void {
    if (this.health.hasNews) this.health.announce();
    this.subsystems.flush();
    this.transport.flush();
  }

  #tick(nowMs: number): void {
    const { touched, backlog } = this.turns;
    this.subsystems.tick(nowMs);
    touched.touchDue(nowMs);
    if (touched.any || backlog.awaitsTurn || this.servers.awaitsTurn) this.turns.wake();
    this.#flushPeers();
    this.#depart();
  }
}

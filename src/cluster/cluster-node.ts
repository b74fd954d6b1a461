/**
 * A node of the cluster on its main thread. It creates and connects the parts, and starts and stops them. They work in
 * turns (turns.ts), at ticks and for frames of peers (subsystem-list.ts), and for clients (node-coordinator.ts).
 * Main thread only.
 */
import { collectIfDue, noteWork } from "../core/bytes/allocation.ts";
import { caught, EnvelopeError, type ErrorCode } from "../core/errors.ts";
import { LOCAL_SHARD, NO_NODE, type NodeId } from "../core/ids.ts";
import { MemoryPool } from "../core/memory-pool.ts";
import { Random } from "../core/random.ts";
import type { Environment } from "../env/environment.ts";
import type { Timer } from "../env/clock.ts";
import type { RaftMessage } from "../raft/messages.ts";
import type { Done } from "../record/result.ts";
import type { SystemChange } from "../bridge/shard-protocol.ts";
import { AccessAdmin } from "./catalog/access-admin.ts";
import { AccessCatalog } from "./catalog/access-catalog.ts";
import { Catalog } from "./catalog/catalog.ts";
import { KeyCatalog } from "./catalog/key-catalog.ts";
import { ClusterTime } from "./peers/cluster-time.ts";
import {
  type ClusterSettings,
  type GroupLimits,
  type RaftTimes,
  raftTimes,
  type ShardRoom,
} from "./api/cluster-settings.ts";
import { serveLockCalls } from "./commit/lock-calls.ts";
import { Departure } from "./departure.ts";
import { FeatureAgreement } from "./members/feature-agreement.ts";
import { Founding } from "./members/founding.ts";
import { ForwardServers } from "./routing/forward-servers.ts";
import type { Identity } from "./members/identity.ts";
import { Heartbeats } from "./peers/heartbeats.ts";
import { Lane } from "./routing/lane.ts";
import { LeaderCalls } from "./group/leader-calls.ts";
import { NodeQuestions } from "./peers/node-questions.ts";
import { SettingsCatalog } from "./catalog/settings-catalog.ts";
import { LogLimits } from "./members/log-limits.ts";
import { Members } from "./members/members.ts";
import { Membership } from "./membership.ts";
import { PeerCalls } from "./peers/peer-calls.ts";
import { NodeCoordinator } from "./node-coordinator.ts";
import { Exclusion } from "./health/exclusion.ts";
import { MasterName } from "./health/master-name.ts";
import { NodeHealth } from "./health/node-health.ts";
import type { NodeParts } from "./node-parts.ts";
import type { LeaderCall } from "./api/operation.ts";
import { beginElections, groupOptions, sendRaftMessage } from "./node-groups.ts";
import { PeerTransport } from "./peers/peer-transport.ts";
import type { Refused } from "./members/peer-refusals.ts";
import { ShardGroup } from "./group/shard-group.ts";
import type { OpenShard } from "./link/shard-port.ts";
import { KnownRing } from "./members/known-ring.ts";
import { Subsystems } from "./subsystem.ts";
import { listSubsystems } from "./subsystem-list.ts";
import { Transfers } from "./routing/transfers.ts";
import { TokenTable } from "../core/token-table.ts";
import { Turns } from "./turns.ts";
import type { NodeModule } from "./node-module.ts";

/** A step of long work leaves as much garbage as this many bytes of messages. */
const STEP_WORK_BYTES = 512 * 1024;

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
  readonly turns: Turns;
  readonly transport: PeerTransport;
  readonly heartbeats: Heartbeats;
  readonly calls = new LeaderCalls();
  readonly servers: ForwardServers;
  /** It grows in place when shards are added. */
  readonly lanes: Lane[] = [];
  readonly coordinator: NodeCoordinator;
  readonly access: AccessAdmin;
  readonly members: Members;
  readonly membership: Membership;
  readonly questions: NodeQuestions;
  readonly settingsCatalog = new SettingsCatalog(() => this.coordinator.dispatcher);
  readonly keyCatalog = new KeyCatalog();
  readonly ring: KnownRing;
  readonly session: number;
  readonly peerCalls: PeerCalls = new PeerCalls(this);
  readonly founding: Founding;
  readonly features: FeatureAgreement;
  readonly limits: LogLimits;
  readonly health: NodeHealth;
  readonly master: MasterName = new MasterName(this, () => this.coordinator.dispatcher);
  readonly exclusion: Exclusion = new Exclusion(this);
  readonly transfers: Transfers;
  readonly accessCatalog = new AccessCatalog();
  readonly subsystems: Subsystems;
  groupLimits: GroupLimits;
  localGroup: ShardGroup | null = null;
  /** Null: any number of shards fits. */
  shardRoom: ShardRoom | null = null;
  readonly #openShard: OpenShard;
  #onFailure: ((shard: number, code: ErrorCode, message: string) => void) | null = null;
  #onPeerRefused: Refused = () => undefined;
  #timer: Timer | null = null;
  /** Set when this node begins to stop. */
  #departure: Departure | null = null;

  constructor(
    environment: Environment,
    settings: ClusterSettings,
    identity: Identity,
    openShard: OpenShard,
    modules: readonly NodeModule[],
  ) {
    const { clock, log } = environment;
    const { nodeId, shardCount } = identity;
    this.environment = environment;
    this.settings = settings;
    this.groupLimits = settings;
    this.identity = identity;
    this.time = new ClusterTime(clock, log);
    this.times = raftTimes(settings.heartbeatMs, settings.electionMs);
    this.random = new Random(environment.seed);
    this.memory = new MemoryPool(settings.poolBytes, clock);
    this.tokens = new TokenTable(identity.pointsPerShard);
    this.catalog = new Catalog(settings.durability, { shardCount, hasSingleDatabases: identity.hasSingleDatabases });
    this.ring = new KnownRing(identity, settings.rack, this.catalog, environment);
    this.#openShard = openShard;
    this.members = new Members(identity, settings.peers, log);
    this.features = new FeatureAgreement(identity, this.members, settings.valueBytesMax, log);
    this.limits = new LogLimits(this.features.unloggedValueBytesMax);
    this.founding = new Founding(identity, this.members, log, () => beginElections(this));
    this.turns = new Turns(this.time, this.times.tickMs, {
      begun: () => this.servers.pump(),
      flushPeers: this.#flushPeers,
      ended: this.#depart,
    });
    const session = this.random.u32();
    this.session = session;
    this.transport = this.#newTransport(session);
    this.questions = new NodeQuestions(this, session);
    const { transport, members, features, time, random } = this;
    this.heartbeats = new Heartbeats(nodeId, transport, (shard, message) => this.lanes[shard]?.group.step(message));
    this.servers = new ForwardServers(transport, this.memory, this.turns.wakeForPeers);
    while (this.lanes.length < identity.openedShardCount) this.lanes.push(this.#newLane(this.lanes.length));
    this.health = new NodeHealth(nodeId, members, transport, this.lanes, time, log, random, session);
    this.health.toleratePauses(settings.electionMs);
    this.transfers = new Transfers(this);
    this.coordinator = new NodeCoordinator(this, modules);
    const system = this.coordinator.dispatcher;
    this.access = new AccessAdmin(this.accessCatalog, system, features);
    this.health.onLoginFrom = (version) => this.accessCatalog.expect(version);
    this.health.onMaster = (record) => this.master.heard(record);
    this.membership = new Membership(this, system);
    serveLockCalls(this.calls);
    this.subsystems = new Subsystems(listSubsystems(this, this.coordinator), this.times.tickMs);
    this.turns.start(this.lanes);
    this.coordinator.inRing?.open();
  }

  #newTransport(session: number): PeerTransport {
    const { clusterName, valueBytesMax, replicationFactor, electionMs } = this.settings;
    const { log } = this.environment;
    return new PeerTransport(
      this.environment,
      this.identity,
      this.members,
      this.features,
      { clusterName, session, valueBytesMax, replicationFactor, electionMs, patience: this.times.patience },
      {
        onFrame: (from, peerSession, frame) => this.subsystems.handlerOf(frame.type)?.(from, frame, peerSession),
        onWelcomed: (peer) => {
          this.founding.welcomed(peer);
          this.exclusion.welcomedBy(peer);
        },
        onRefusedBy: (peerName, why) => {
          this.founding.refused(peerName, why);
          this.exclusion.refusedBy(peerName, why);
        },
        onConnected: (peer) => {
          log.info("peer connected", { peer: this.health.nameOf(peer) });
          this.health.hasNews = true;
          this.subsystems.connected(peer);
          this.turns.wake();
        },
        onJoin: (body, say, isNamed) => this.membership.joins.asked(body, say, isNamed),
        onLost: (peer) => this.#onLost(peer),
        onRefused: (from, why) => this.#onPeerRefused(from, why),
      },
    );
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

  openLocalGroup(onAccepting: () => void): ShardGroup {
    const group = this.#newGroup(LOCAL_SHARD, [this.identity.nodeId], onAccepting);
    this.turns.addLocal(group);
    this.localGroup = group;
    return group;
  }

  localGroupFailed({ code, message }: EnvelopeError): void {
    this.#failed(LOCAL_SHARD, code, message);
  }

  roomObjection(shardCount: number): string | null {
    return this.shardRoom?.objection(shardCount) ?? null;
  }

  openShards(): void {
    const { lanes, identity } = this;
    if (this.#departure !== null) return;
    this.groupLimits = this.shardRoom?.prepare(identity.openedShardCount) ?? this.groupLimits;
    while (lanes.length < identity.openedShardCount) {
      const lane = caught(() => this.#newLane(lanes.length));
      if (lane instanceof EnvelopeError) return this.#failed(lanes.length, lane.code, lane.message);
      lanes.push(lane);
      this.turns.add(lane.group);
      this.subsystems.addShard(lane.group);
    }
  }

  reachShards(): void {
    this.coordinator.dispatcher.shardCount = this.lanes.length;
    this.coordinator.changes.shardsReached();
  }

  /** The groups of all lanes, and that of the local shard if it is open. */
  get #groups(): readonly ShardGroup[] {
    const group = this.localGroup;
    return [...this.lanes.map((lane) => lane.group), ...(group === null ? [] : [group])];
  }

  /** Listens for peers and starts the clock. Returns the peer port. */
  start(): number {
    const port = this.transport.start(this.settings.peerAddress);
    this.#startClock();
    return port;
  }

  /** Starts the clock of a node that has no peers, and accepts none. */
  startAlone(): void {
    this.membership.staysAlone = true;
    this.#startClock();
  }

  #startClock(): void {
    this.#scheduleTick();
    this.turns.wake();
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
    return this.#groups.every((group) => group.opened);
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

  /** Registers the handler for a failed shard. Its disk cannot be trusted until a restart has read it again. */
  onFailure(run: (shard: number, code: ErrorCode, message: string) => void): void {
    this.#onFailure = run;
  }

  /** Runs when a connection to the peer port is refused. */
  onPeerRefused(run: Refused): void {
    this.#onPeerRefused = run;
  }

  /** Runs when this node has heard that it is no member any more. */
  onForgotten(run: () => void): void {
    this.membership.onForgotten(run);
  }

  /** Hands over its work (departure.ts), then stops the shards. `stopped` becomes true when they have finished. */
  stop(willStartAgain = true): void {
    if (this.#departure !== null) return;
    const isConnected = (peer: NodeId): boolean => this.transport.connected(peer);
    const { clock } = this.environment;
    this.#departure = new Departure(clock, this.lanes, this.servers, isConnected, this.settings);
    this.health.isStopping = true;
    this.health.hasNews = true;
    this.turns.wake();
    if (!willStartAgain) this.#departure.tidyUntilMs = 0;
    this.#departure.isBusy = () => this.coordinator.inRing?.isBusy === true;
    this.#depart();
  }

  readonly #depart = (): void => {
    if (this.turns.isStopped || this.#departure === null) return;
    const hasPeers = this.members.list().some(({ id }) => this.transport.connected(id));
    if (this.#departure.isOver(hasPeers)) this.stopShards();
  };

  /** Ends the departure that `stop` has begun, also if it is incomplete. */
  stopShards(): void {
    if (this.turns.isStopped || this.#departure === null) return;
    this.turns.stop();
    this.#timer?.cancel();
    this.transport.stop();
    for (const group of this.#groups) group.stop(this.#departure.tidyUntilMs);
  }

  get stopped(): boolean {
    return this.#groups.every((group) => group.isStopped);
  }

  /** A worker has replied. If that needs a turn, it runs now, because the replies of a batch come together. */
  turnNow(): void {
    if (this.turns.isScheduled || this.turns.backlog.awaitsTurn || this.servers.awaitsTurn) this.turns.run();
  }

  readonly #flushPeers = (): void => {
    if (this.health.hasNews) this.health.announce();
    this.servers.flush();
    this.coordinator.inRing?.flush();
    this.heartbeats.flush();
    this.transport.flush();
  };

  #scheduleTick(): void {
    this.#timer = this.time.after(this.times.tickMs, () => {
      if (this.turns.isStopped) return;
      const { touched, backlog } = this.turns;
      const nowMs = this.time.monotonicMs();
      this.subsystems.tick(nowMs);
      touched.touchDue(nowMs);
      if (touched.any || backlog.awaitsTurn || this.servers.awaitsTurn) this.turns.wake();
      this.#flushPeers();
      this.#depart();
      if (!this.turns.isStopped) this.#scheduleTick();
    });
  }

  #newGroup(shard: number, voters: readonly NodeId[], onLeadership = this.#noteNews): ShardGroup {
    const log = this.environment.raftLog ?? this.environment.log;
    const options = groupOptions(this, shard, voters);
    const events = {
      send: (from: number, message: RaftMessage) => sendRaftMessage(this, from, message),
      frame: this.transport.frame.bind(this.transport),
      peerCalls: this.peerCalls,
      ...this.turns.eventsOf(shard),
      systemChanged: (from: number, changes: readonly SystemChange[], isWhole: boolean) => {
        if (from === LOCAL_SHARD) return;
        this.limits.learn(from, changes, isWhole);
        if (from !== 0) return;
        for (const change of changes) this.catalog.learn(change);
        if (isWhole) this.catalog.forgetAbsent(changes);
        this.ring.learn(changes);
        this.members.learn(changes, isWhole);
        this.settingsCatalog.learn(changes);
        this.keyCatalog.learn(changes);
        this.master.learn(changes);
        this.accessCatalog.learn(changes, isWhole);
      },
      leadershipChanged: onLeadership,
      called: (at: number, { type, body, sender }: LeaderCall, answer: Done) =>
        this.calls.run(type, { group: this.lanes[at]!.group, body, sender, answer }),
      failed: this.#failed,
    };
    return new ShardGroup({ options, events, clock: this.time, log }, this.random.u32(), this.#openShard);
  }

  readonly #noteNews = (): void => {
    this.health.hasNews = true;
  };

  readonly #failed = (shard: number, code: ErrorCode, message: string): void => {
    (this.environment.raftLog ?? this.environment.log).error("shard failed", { shard, code, message });
    this.#onFailure?.(shard, code, message);
  };

  #newLane(shard: number): Lane {
    return new Lane(this.#newGroup(shard, this.identity.firstVotersOf(shard)), {
      session: this.session,
      transport: this.transport,
      clock: this.environment.clock,
      settings: this.settings,
      hint: () => this.health.leadOf(shard),
      adopted: (operation) => this.coordinator.dispatcher.lookUps.begun(operation),
      answered: (operation, result) => this.coordinator.dispatcher.answered(operation, result),
      wake: () => {
        this.turns.backlog.noteWaiting(shard);
        this.turns.wake();
      },
    });
  }

  #onLost(peer: NodeId): void {
    if (this.turns.isStopped) return;
    this.environment.log.info("peer lost", { peer: this.health.nameOf(peer) });
    this.subsystems.lost(peer);
    this.turns.wake();
  }
}

/**
 * A node without its ports: claims the data directory, opens its shards (in workers, or on this thread) and joins the
 * cluster. Shared by a server and a database inside a process. Part of the composition root; main thread.
 */

import { interruptedSalvageAdvice, lostDirectoryAdvice, SALVAGE_DIRECTORY } from "../core/reports/damage-advice.ts";
import { CATALOG_COPY_FILE, RING_FILE } from "../record/system/ring-format.ts";
import { ClusterNode, type NodeHost } from "../cluster/cluster-node.ts";
import { Identity } from "../cluster/members/identity.ts";
import type { Membership } from "../cluster/members/join-format.ts";
import { Joiner } from "../cluster/members/joiner.ts";
import type { OpenShard } from "../cluster/link/shard-port.ts";
import { type NodeSettings, settingsForShards } from "./config.ts";
import { caught, EnvelopeError, type ErrorCode } from "../core/errors.ts";
import { LOCAL_DIRECTORY, LOCAL_SHARD, NO_NODE } from "../core/ids.ts";
import { Random } from "../core/random.ts";
import type { Clock } from "../env/clock.ts";
import type { DataKey, DirectoryLock } from "../env/disk.ts";
import { NodeLogs } from "./node-logs.ts";
import type { Environment } from "../env/environment.ts";
import { HeldDisk } from "../env/disk/held-disk.ts";
import type { Network } from "../env/network.ts";
import { MemoryDisk } from "../env/disk/memory-disk.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import { closeToOthers } from "../env/disk/private-files.ts";
import { NodeGate } from "../env/disk/node-gate.ts";
import { type RunningShards, shardsInWorkers, shardsOnThisThread, WorkerGroup } from "./node-shards.ts";
import { poolBytes } from "./resource-plan.ts";
import { type ThreadCode, threadCode } from "./thread-code.ts";
import { leadershipReserveBytes } from "../engine/wal/disk-room.ts";
import { LocalReads } from "./local-reads.ts";
import { parseDurability, SYNC } from "../core/durability.ts";
import { parseDuration } from "../core/text/units.ts";
import { splitAddress } from "../core/address.ts";
import { withDataKey } from "../env/encryption/encrypted-disk.ts";
import { createDataKey, findDataKey, masterKeyOf } from "./directory-keys.ts";
import { roomObjection } from "./added-shards.ts";
import { OWN_ADDRESS } from "./early-joins.ts";
import { NODE_MODULES } from "./modules.ts";
import type { Refused } from "../cluster/members/peer-refusals.ts";

const POLL_MS = 5;
/** A small database opens within a few turns of the event loop, so conditions are first checked after each turn. */
const EAGER_TURNS = 32;
/** How long shards may finish their work when the node stops. */
const STOP_MS_MAX = 4_000;
const JOIN_SLACK_MS = 1_000;

/** The lock of a data directory, with its key if it is encrypted. */
export interface KeyedLock extends DirectoryLock {
  readonly dataKey?: DataKey | undefined;
}

/** A locked data directory and the identity in it. */
export interface Claim {
  /** The given settings, with the values that are fixed in the directory. */
  readonly settings: NodeSettings;
  readonly identity: Identity;
  readonly lock: KeyedLock;
  /** True if the process may continue after a defect of the node. */
  readonly isEmbedded: boolean;
  /** A further reason against so many shards (see ShardRoom). Only a server has one. */
  readonly growthObjection?: (shardCount: number, memberCount: number) => string | null;
}

/**
 * Locks the directory, and joins a cluster if the node is to join one. Throws DIRECTORY_IN_USE, FOREIGN_DIRECTORY,
 * NEWER_FORMAT, CORRUPTION, IO, CONFIG for a wrong key, or the reason why it cannot join. `beforeJoin` throws if the
 * node could not serve, because a failure after joining leaves a dead member.
 */
export async function claimDirectory(
  given: NodeSettings,
  environment: Environment,
  beforeJoin: (identity: Identity) => Promise<void>,
  stop?: AbortSignal,
): Promise<Claim> {
  const lock = lockedDirectory(given, environment, masterKeyOf(given, given.data));
  try {
    const identity = await memberOf(given, underLock(lock, environment), beforeJoin, stop);
    return { settings: settingsForShards(given, identity.openedShardCount), identity, lock, isEmbedded: false };
  } catch (cause) {
    lock.release();
    throw withNextStep(cause, given.data, null);
  }
}

/** Locks the directory of a node without other members, whatever its name is. Throws as `claimDirectory` does. */
export function adoptDirectory(given: NodeSettings, environment: Environment, masterKey?: Uint8Array): Claim {
  const lock = lockedDirectory(given, environment, masterKey);
  try {
    const identity = claimedBy(given, underLock(lock, environment), true);
    const { nodeName: id, openedShardCount: shards, members } = identity;
    // The address and rack set by its servers are kept.
    const { peerAddress = "", rack = given.rack } = members.members[0] ?? {};
    const peer = peerAddress === "" ? given.peer : peerAddress;
    const settings = { ...settingsForShards(given, shards), id, rack, peer, peers: [{ name: id, address: peer }] };
    return { settings, identity, lock, isEmbedded: true };
  } catch (cause) {
    lock.release();
    throw withNextStep(cause, given.data, null);
  }
}

function lockedDirectory({ data }: NodeSettings, environment: Environment, masterKey?: Uint8Array): KeyedLock {
  const { disk, log } = environment;
  disk.makeDirectory(data);
  const lock = caught(() => lockWithKey(data, environment, masterKey, createDataKey));
  if (lock instanceof EnvelopeError) throw withNextStep(lock, data, null);
  if (disk.exists(`${data}/${SALVAGE_DIRECTORY}`)) {
    lock.release();
    throw new EnvelopeError("MISSING_FILE", interruptedSalvageAdvice(data));
  }
  if (disk instanceof RealDisk) closeToOthers(data, log);
  return lock;
}

/**
 * Adds the operator's next step to an error about a damaged or missing file. Other causes stay as they are. `shard` is
 * the one that has failed.
 */
function withNextStep<Cause>(
  cause: Cause,
  directory: string,
  isAlone: boolean | null,
  shard: number | null = null,
): Cause | EnvelopeError {
  if (!(cause instanceof EnvelopeError) || (cause.code !== "CORRUPTION" && cause.code !== "MISSING_FILE")) return cause;
  const { code, message, place } = cause;
  // The error about such a copy has its own advice.
  if ([RING_FILE, CATALOG_COPY_FILE].some(({ name }) => place?.file.endsWith(`/${name}`))) return cause;
  const isLocal = isAlone === false && shard === LOCAL_SHARD;
  const advice = isLocal
    ? `move ${LOCAL_DIRECTORY} out of the data directory and start the node again, and the other owners fill it`
    : lostDirectoryAdvice(directory, isAlone);
  return new EnvelopeError(code, `${message}; ${advice}`, place);
}

/** A wrong key is refused before the lock changes its file. `rekey` may have run until the lock is taken. */
export function lockWithKey(
  directory: string,
  environment: Environment,
  masterKey: Uint8Array | undefined,
  dataKeyOf = findDataKey,
): KeyedLock {
  findDataKey(environment.disk, directory, masterKey);
  const lock = environment.disk.lock(directory);
  try {
    return Object.assign(lock, { dataKey: dataKeyOf(underLock(lock, environment).disk, directory, masterKey) });
  } catch (cause) {
    lock.release();
    throw cause;
  }
}

/** An environment whose disk encrypts if there is a key, and checks the hold if the kernel has no lock. */
export function underLock({ hold, dataKey }: KeyedLock, environment: Environment): Environment {
  return { ...environment, disk: withDataKey(hold === undefined ? environment.disk : new HeldDisk(hold), dataKey) };
}

/** Resolves when all shards have recovered. Otherwise releases the directory and throws the reason. */
export async function openCore(
  claim: Claim,
  environment: Environment,
  logs = new NodeLogs(environment.log, claim.settings),
  group = new WorkerGroup(),
): Promise<NodeCore> {
  let core: NodeCore;
  try {
    core = new NodeCore(claim, environment, logs, await threadCode(claim.settings), group);
  } catch (cause) {
    claim.lock.release();
    throw cause;
  }
  try {
    await core.until(() => core.node.opened);
    return core;
  } catch (cause) {
    await core.stop();
    throw cause;
  }
}

export class NodeCore {
  readonly settings: NodeSettings;
  readonly environment: Environment;
  readonly node: ClusterNode;
  readonly shards: RunningShards;
  readonly logs: NodeLogs;
  /** Null if no gate is needed: the kernel guards the directory, and a defect ends the process. */
  readonly gate: NodeGate | null;
  /** Null for a server, and if the shards run in workers. */
  readonly reads: LocalReads | null;
  /** Called when a connection to the peer port is refused. node-ports.ts sets it when the ports open. */
  onPeerRefused: Refused = () => undefined;
  readonly #claim: Claim;
  /** This clock also runs while the gate is closed. */
  readonly #clock: Clock;
  readonly #failureListeners: ((failure: EnvelopeError) => void)[] = [];
  #failure: EnvelopeError | null = null;
  /** True if a worker was lost: its shards will not report that they have stopped. */
  #hasLostWorker = false;
  #hasStarted = false;
  #isSettleDue = false;

  constructor(claim: Claim, environment: Environment, logs: NodeLogs, code: ThreadCode, group: WorkerGroup) {
    const { settings, identity, lock } = claim;
    const { hold } = lock;
    this.settings = settings;
    this.#claim = claim;
    this.#clock = environment.clock;
    const gate =
      claim.isEmbedded || hold !== undefined ? new NodeGate(hold ?? null, (cause) => this.#broken(cause)) : null;
    this.gate = gate;
    if (hold !== undefined) hold.onLost = () => this.fail("DIRECTORY_IN_USE", hold.lossMessage);
    const clock = gate?.clock(environment.clock) ?? environment.clock;
    this.environment = { ...underLock(lock, environment), clock, log: logs.of("node") };
    this.logs = logs;
    const died = (reason: string): void => {
      this.#hasLostWorker = true;
      this.fail("IO", reason);
    };
    const turn = (): void => this.node.turnNow();
    const events = { died, repliesCame: gate === null ? turn : () => gate.run(turn, undefined) };
    const stir = (shard: number): void => (gate === null ? this.#stir(shard) : gate.run(this.#stir, shard));
    const hasPeers = identity.members.members.length > 1;
    const ofStorage = { ...this.environment, log: logs.of("storage") };
    const housing = { environment: ofStorage, settings, identity, hasPeers, code, hold: hold?.share };
    const shards =
      settings.workers === 0 ? shardsOnThisThread(housing, stir) : shardsInWorkers(housing, events, logs, group);
    this.shards = shards;
    const network = this.gated(environment.network);
    // A shard on this thread throws if it cannot be opened.
    let opening: number | null = null;
    const open: OpenShard = (shard, onReply) => {
      opening = shard;
      const port = shards.open(shard, gate === null ? onReply : (reply) => gate.run(onReply, reply));
      opening = null;
      if (this.#hasStarted) this.#settleSoon();
      return port;
    };
    const ofCluster = { ...this.environment, network, log: logs.of("cluster"), raftLog: logs.of("raft") };
    try {
      this.node = new ClusterNode(ofCluster, clusterSettings(settings), identity, this.#hostOf(open));
    } catch (cause) {
      shards.stop();
      throw withNextStep(cause, settings.data, this.isAlone, opening);
    }
    this.reads = claim.isEmbedded && shards.local !== undefined ? new LocalReads(this.node, shards.local) : null;
    this.node.onTurnEnd(() => this.node.coordinator.clients.executeReads());
    shards.start();
    this.#hasStarted = true;
  }

  /** Shards that are added together share one collection. */
  #settleSoon(): void {
    const { settleHeap } = this.environment;
    if (settleHeap === undefined || this.#isSettleDue) return;
    this.#isSettleDue = true;
    this.#clock.soon(() => {
      this.#isSettleDue = false;
      settleHeap();
    });
  }

  #hostOf(openShard: OpenShard): NodeHost {
    const { settings, shards, environment } = this;
    return {
      openShard,
      modules: NODE_MODULES,
      room: {
        objection: (count) =>
          roomObjection(shards.plan.owner.settings, count, environment.disk.freeBytes(settings.data)) ??
          this.#claim.growthObjection?.(count, this.node.members.list().length) ??
          null,
        prepare: (count) => clusterSettings(shards.plan.grow(count)),
      },
      failed: (shard, code, message) =>
        this.fail(code, `${shard === LOCAL_SHARD ? "the local shard" : `shard ${shard}`}: ${message}`, shard),
      forgotten: () => this.fail("NO_MEMBER", "this node has been removed from the cluster"),
      peerRefused: (from, why) => this.onPeerRefused(from, why),
    };
  }

  /** Wraps the network so that a closed gate blocks it. */
  gated(network: Network): Network {
    return this.gate?.network(network) ?? network;
  }

  /** Whether the cluster has no other members. */
  get isAlone(): boolean {
    return this.#claim.identity.members.members.length === 1;
  }

  get isEmbedded(): boolean {
    return this.#claim.isEmbedded;
  }

  /** See Identity. */
  get databaseId(): string {
    return this.#claim.identity.databaseId;
  }

  /** The first failure of this node; null if there is none. */
  get failure(): EnvelopeError | null {
    return this.#failure;
  }

  fail(code: ErrorCode, reason: string, shard: number | null = null): void {
    if (this.#failure !== null) return;
    this.#failure = withNextStep(new EnvelopeError(code, reason), this.settings.data, this.isAlone, shard);
    for (const tell of this.#failureListeners.splice(0)) tell(this.#failure);
  }

  /** Calls `run` once at the first failure, or now if there has been one. */
  onFailure(run: (failure: EnvelopeError) => void): void {
    if (this.#failure === null) this.#failureListeners.push(run);
    else run(this.#failure);
  }

  /** Resolves as soon as the condition holds; rejects with the failure if that comes first. */
  async until(condition: () => boolean): Promise<void> {
    for (let turn = 0; !condition(); turn++) {
      if (this.#failure !== null) throw this.#failure;
      await (turn < EAGER_TURNS ? this.#turn() : this.#pause());
    }
  }

  /**
   * Lets the shards finish, runs `last`, and releases the directory. If a shard may still write, the directory stays
   * locked as long as the process lives.
   */
  async stop(last: () => Promise<void> = async () => undefined): Promise<void> {
    const hasStopped = this.gate?.isBroken === true ? this.#hasNoThreads : await this.#stopNode();
    this.shards.stop();
    await last();
    if (hasStopped) this.#claim.lock.release();
    else {
      const said = "not all shards have stopped; the directory stays locked while the process lives";
      this.environment.log.error(said, {});
    }
  }

  /** Lets the shards finish in a process whose event loop has ended. The end of the process releases the directory. */
  stopAtExit(): void {
    // The shards write by path, and a script may have put another database there.
    if (this.#failure !== null || this.#claim.lock.isDisplaced?.() === true) return;
    this.gate?.run(() => {
      this.node.stop();
      this.node.stopShards();
      const deadline = this.#clock.monotonicMs() + STOP_MS_MAX;
      while (!this.node.stopped && this.#clock.monotonicMs() <= deadline) {
        Bun.sleepSync(1);
        this.shards.poll();
      }
    }, undefined);
  }

  async #stopNode(): Promise<boolean> {
    this.node.stop(!(this.environment.disk instanceof MemoryDisk));
    const deadline = this.#clock.monotonicMs() + STOP_MS_MAX;
    while (!this.node.stopped && !this.#hasLostWorker && this.#clock.monotonicMs() <= deadline) await this.#pause();
    return this.node.stopped;
  }

  /** Whether all writes come from this thread: then a closed gate stops them. */
  get #hasNoThreads(): boolean {
    return this.settings.workers === 0 && this.settings.compactors === 0;
  }

  /** Gives a turn to a shard on this thread. */
  readonly #stir = (shard: number): void => {
    const { lanes, turns } = this.node;
    // The shard stops when its graphs are saved.
    if (turns.isStopped) return this.shards.local?.[shard]?.turn();
    lanes[shard]!.group.steps?.stir();
    turns.touched.touch(shard);
    turns.run();
  };

  /** An event of the node has ended with an error and left it half-changed. */
  #broken(cause: unknown): void {
    const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    this.fail(
      "IO",
      `the database has stopped after an internal error and does not answer until the process is restarted (${what})`,
    );
  }

  /** Waits for one turn of the event loop. */
  #turn(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#clock.after(POLL_MS, resolve));
  }
}

/** Reads the owner of the directory; a new one gets this node. */
function claimedBy(settings: NodeSettings, { disk, seed }: Environment, adopts: boolean): Identity {
  return Identity.claim(disk, {
    directory: settings.data,
    clusterName: settings.cluster,
    nodeName: settings.id,
    memberNames: settings.peers.map((peer) => peer.name),
    shardCount: settings.shards,
    areShardsSaid: settings.areShardsSaid,
    randomHex: new Random(seed).u32().toString(16),
    joins: settings.join !== undefined,
    adopts,
  });
}

/** The node's identity, after joining the cluster if it is to join one. */
async function memberOf(
  settings: NodeSettings,
  environment: Environment,
  beforeJoin: (identity: Identity) => Promise<void>,
  stop: AbortSignal | undefined,
): Promise<Identity> {
  const { join, joinTimeoutMs, requestTimeoutMs, rack, valueBytesMax, electionMs, replicationFactor } = settings;
  const identity = claimedBy(settings, environment, false);
  if (identity.nodeId !== NO_NODE || join === undefined) return identity;
  const peerAddress = settings.peers.find(({ name }) => name === settings.id)?.address ?? settings.peer;
  if (splitAddress(peerAddress).port === 0) throw new EnvelopeError("CONFIG", "peer must say the port: others dial it");
  if (join === peerAddress) throw new EnvelopeError("CONFIG", `cannot join through ${join}: ${OWN_ADDRESS}`);
  await beforeJoin(identity);
  const { nodeName: name, incarnation } = identity;
  const shared = { valueBytesMax, electionMs, replicationFactor };
  const request = { name, incarnation, peerAddress, rack, ...shared };
  // A member answers after its own request has been answered and the new list has arrived.
  const options = { seed: join, answerMs: 2 * requestTimeoutMs + JOIN_SLACK_MS, giveUpMs: joinTimeoutMs, stop };
  const outcome = await new Promise<Membership | EnvelopeError>((resolve) => {
    new Joiner(environment, request, options, resolve);
  });
  if (outcome instanceof EnvelopeError) throw outcome;
  identity.becomeMember(outcome);
  environment.log.info("joined the cluster", { through: join, nodeId: identity.nodeId });
  return identity;
}

function clusterSettings(settings: NodeSettings) {
  return {
    clusterName: settings.cluster,
    peerAddress: settings.peer,
    peers: settings.peers,
    rack: settings.rack,
    leaderPriority: settings.leaderPriority,
    replicationFactor: settings.replicationFactor,
    replaceAfterMs: parseDuration(settings.replaceAfter) ?? undefined,
    heartbeatMs: settings.heartbeatMs,
    electionMs: settings.electionMs,
    requestTimeoutMs: settings.requestTimeoutMs,
    followerReads: settings.followerReads,
    durability: parseDurability(settings.durability) ?? SYNC,
    defaultIntegrity: settings.defaultIntegrity,
    isReadOnly: settings.isReadOnly === true,
    valueBytesMax: settings.valueBytesMax,
    poolBytes: poolBytes(settings),
    uncommittedBytesMax: uncommittedBytesMax(settings),
    logRetainBytes: settings.logRetainBytes,
    appendBytesMax: settings.appendBytes,
    inflightBytesMax: settings.inflightBytes,
    inflightCountMax: settings.inflightCount,
    tailBytesMax: settings.logTailBytes,
  };
}

/** Limit per shard. The total of all led shards must fit into the reserve that full followers keep for a new leader. */
function uncommittedBytesMax({ uncommittedBytes, segmentBytes, shards }: NodeSettings): number {
  return Math.min(uncommittedBytes, Math.floor(leadershipReserveBytes(segmentBytes) / shards));
}

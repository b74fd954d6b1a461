/**
 * The client port: Redis's protocol, typed lines, and the binary protocol, distinguished by the first byte. It owns the
 * connections, sends the replies of a turn, resumes stalled connections when the node has capacity again, and closes
 * those that leave a request incomplete. Main thread only.
 */
import type { Coordinator } from "../cluster/coordinator.ts";
import type { Clock, Timer } from "../env/clock.ts";
import type { Logger } from "../env/environment.ts";
import type { Connection, ConnectionHandler, Listener, Network } from "../env/network.ts";
import { RefusalLog } from "../cluster/members/peer-refusals.ts";
import { BufferPool } from "../wire/buffer-pool.ts";
import type { RespLimits } from "../wire/resp-frame.ts";
import { RespWriter } from "../wire/resp-writer.ts";
import type { Access, Identity } from "./access/access.ts";
import { BinaryConnection, type BinaryPort } from "./binary/binary-connection.ts";
import { binaryServices, type BinaryServices } from "./binary/binary-session.ts";
import { WriterPool } from "./binary/frame-output.ts";
import { Channels } from "./messages/channels.ts";
import { KeyspaceNotifications } from "./messages/keyspace-notifications.ts";
import { publishSwitches } from "./messages/sentinel-places.ts";
import { Tracking } from "./messages/tracking.ts";
import { Operations } from "./monitor/operations.ts";
import { RespConnection } from "./resp/resp-connection.ts";
import { Arrivals } from "./port/arrivals.ts";
import { Underway } from "./port/underway.ts";
import { ClientMemory } from "./port/client-memory.ts";
import type { CommandTable } from "./command/command-table.ts";
import { commandTable, type RespModules } from "./commands.ts";
import type { DrainingPort } from "./port/drain.ts";
import type { NodeControl } from "./port/node-control.ts";
import { type PortClient, refusingWith } from "./connection/connection-port.ts";
import type { PortConnection } from "./connection/port-connection.ts";
import type { RespPort } from "./resp/resp-port.ts";
import { ScanCursors } from "./command/scan-cursors.ts";
import { SlotMaps } from "./slots/slot-map.ts";
import { Traffic } from "./port/traffic.ts";
import { parseTenant, TurnShares } from "./port/turn-shares.ts";
import {
  type ClientPortSettings,
  type IntakeLimit,
  intakeRoom,
  outputPauseBytes,
  respLimits,
} from "./port/settings.ts";
import { EnvelopeError } from "../core/errors.ts";
import { utf8 } from "../core/bytes/bytes.ts";
import { SharedMessages } from "./messages/message-queue.ts";
import { Monitors } from "./messages/monitors.ts";
import { NO_SCRIPTING, type Scripting } from "./command/scripting.ts";

const SWEEPS_PER_IDLE_TIME = 8;
const SWEEP_MS_MIN = 5;
/** A scratch array grown beyond this is not kept. */
const SCRATCH_BYTES_KEPT = 256 * 1024;

/** What modules add to the client port. */
export interface PortModules extends RespModules {
  readonly handlers: BinaryServices["handlers"];
  scripting?(port: ClientPort): Scripting;
}

export class ClientPort implements BinaryPort, DrainingPort, RespPort {
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly control: NodeControl;
  readonly access: Access;
  readonly respLimits: RespLimits;
  outputPauseBytes: number;
  readonly operations: Operations;
  readonly commands: CommandTable;
  readonly cursors = new ScanCursors();
  readonly slotMaps: SlotMaps;
  readonly scripts: Scripting;
  readonly channels: Channels;
  readonly messages: SharedMessages;
  readonly tracking: Tracking;
  readonly monitors = new Monitors();
  readonly #notifications: KeyspaceNotifications;
  readonly pool = new BufferPool();
  readonly memory: ClientMemory;
  readonly arrivals: Arrivals;
  readonly underway: Underway;
  readonly shares: TurnShares;
  /** For replies that cannot go straight to an output. Used within one call only. */
  readonly scratch: RespWriter = new RespWriter(this.pool);
  readonly refusals: RefusalLog;
  /** Shared by the clients of the binary protocol. */
  readonly binary: BinaryServices;
  readonly writers = new WriterPool();
  readonly startedMs: number;
  /** Redis's tuning settings that clients have set (commands/admin/live-settings.ts). */
  readonly tuning = new Map<string, string>();
  maxMemoryBytes = 0;
  /** The last listening address. */
  address = "";
  /** Number of RANDOMKEY commands. */
  samplesAsked = 0;
  readonly traffic = new Traffic();
  /** Connections of the HTTP port that count towards `connectionsMax`. */
  otherConnectionCount = 0;
  /** All connections of the HTTP port. */
  httpConnectionCount = 0;
  readonly #refuse = refusingWith(utf8("-ERR max number of clients reached\r\n"), this.traffic);
  /** The commands of closed connections, minus all commands before the last reset of the counters. */
  #pastCommandCount = 0;

  readonly #network: Network;
  readonly #connections = new Map<number, PortConnection>();
  readonly #listeners: Listener[] = [];
  #dirty: PortClient[] = [];
  #flushing: PortClient[] = [];
  #flushRegistered = false;
  readonly #stalled = new Set<PortClient>();
  #reliefRegistered = false;
  #prefersQuiet = false;
  #sweep: Timer | null = null;
  #intake: IntakeLimit = { bytesMax: Number.POSITIVE_INFINITY, share: 1 };
  /** The connections that the port had when it was closed; null until then. */
  #last: readonly PortConnection[] | null = null;

  settings: ClientPortSettings;

  constructor(
    coordinator: Coordinator,
    network: Network,
    clock: Clock,
    log: Logger,
    access: Access,
    settings: ClientPortSettings,
    control: NodeControl,
    modules: PortModules,
  ) {
    this.coordinator = coordinator;
    this.#network = network;
    this.clock = clock;
    this.log = log;
    this.access = access;
    access.admin.catalog.onChange(() => {
      for (const connection of this.connections()) connection.login.accessChanged();
      this.shares.ratesChanged();
    });
    this.settings = settings;
    this.control = control;
    this.commands = commandTable(modules);
    this.operations = new Operations(clock, (bucket) => control.hasBucket(bucket));
    this.refusals = new RefusalLog(clock, log, "client", (from, why) => access.connectionRefused("client", from, why));
    this.respLimits = respLimits(settings);
    this.outputPauseBytes = outputPauseBytes(settings);
    this.binary = binaryServices(coordinator, clock, settings, modules.handlers);
    this.shares = new TurnShares(clock, settings.rateDelayMs, {
      isTurnAhead: () => coordinator.clients.isTurnAhead,
      rateOf: (name) => this.#rateOf(name),
    });
    this.arrivals = new Arrivals(clock);
    this.underway = new Underway(clock);
    this.limitIntake(this.#intake);
    this.memory = new ClientMemory(
      settings.clientMemoryBytes,
      coordinator.memory,
      () => this.#connections.values(),
      clock,
    );
    this.slotMaps = new SlotMaps(coordinator, clock);
    this.messages = new SharedMessages(this.memory);
    this.channels = new Channels(coordinator.changes);
    publishSwitches(coordinator, this.channels);
    this.tracking = new Tracking(coordinator, clock);
    this.#notifications = new KeyspaceNotifications(coordinator, this.channels);
    this.#configureMessages();
    this.startedMs = clock.monotonicMs();
    this.scripts = modules.scripting?.(this) ?? NO_SCRIPTING;
  }

  /** Begins to accept clients at `host:port` (port 0: a free one); returns the port. Throws CONFIG. */
  listen(address: string): number {
    const listener = this.#network.listen(address, (connection) => this.#accept(connection, false));
    this.#listeners.push(listener);
    this.address = `${address.slice(0, address.lastIndexOf(":"))}:${listener.port}`;
    return listener.port;
  }

  /** As `listen`, for clients of Redis Cluster. They share all limits with the others. */
  listenAsCluster(address: string): number {
    const listener = this.#network.listen(address, (connection) => this.#accept(connection, true));
    this.#listeners.push(listener);
    return listener.port;
  }

  /** Takes effect with the next command of each connection. */
  changeSettings(changes: Partial<ClientPortSettings>): void {
    this.settings = { ...this.settings, ...changes };
    this.outputPauseBytes = outputPauseBytes(this.settings);
    this.memory.bytesMax = this.settings.clientMemoryBytes;
    this.limitIntake(this.#intake);
    this.shares.delayMsMax = this.settings.rateDelayMs;
    this.#configureMessages();
    this.shares.ratesChanged();
  }

  limitIntake(limit: IntakeLimit): void {
    this.#intake = limit;
    const { arrivingBytes, underwayBytes } = intakeRoom(this.settings, limit);
    this.arrivals.resize(arrivingBytes, limit.share);
    this.underway.resize(underwayBytes, limit.share);
  }

  #configureMessages(): void {
    this.#notifications.configure(this.settings.notifyKeyspaceEvents);
    this.tracking.keys.limit(this.settings.trackedKeysMax);
  }

  receiver(id: number): RespConnection | null {
    const connection = this.#connections.get(id);
    return connection instanceof RespConnection ? connection : null;
  }

  resetCounters(): void {
    this.traffic.reset();
    this.operations.series.resetCalls();
    this.#pastCommandCount -= this.commandCount;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  get isFull(): boolean {
    return this.#connections.size + this.otherConnectionCount >= this.settings.connectionsMax;
  }

  /** Number of clients of the binary protocol. */
  get binaryCount(): number {
    return this.connections().filter((connection) => connection instanceof BinaryConnection).length;
  }

  get commandCount(): number {
    return this.connections().reduce((sum, { commandCount }) => sum + commandCount, this.#pastCommandCount);
  }

  connections(): readonly PortConnection[] {
    return [...this.#connections.values()];
  }

  close(): void {
    this.#last = this.connections();
    this.#notifications.configure("");
    this.slotMaps.close();
    for (const listener of this.#listeners) listener.close();
    this.#listeners.length = 0;
    for (const connection of this.#last) connection.endInput();
  }

  finish(): void {
    for (const connection of this.connections()) connection.finish();
  }

  giveUp(): void {
    for (const connection of this.connections()) connection.giveUp();
  }

  get isDrained(): boolean {
    return this.#connections.size === 0;
  }

  get hasSockets(): boolean {
    return this.#last?.some(({ isSocketClosed }) => !isSocketClosed) === true;
  }

  /**
   * Sends all gathered replies now. This happens by itself at the end of each turn. A caller that resolves operations
   * at the end of a turn can avoid a delay until the next one.
   */
  flush(): void {
    this.coordinator.clients.executeReads();
    const batch = this.#dirty;
    if (batch.length === 0) return;
    this.#dirty = this.#flushing;
    this.#flushing = batch;
    for (const connection of batch) connection.flush();
    this.operations.endDue();
    batch.length = 0;
    if (this.scratch.bytes.length > SCRATCH_BYTES_KEPT) this.scratch.release();
  }

  /** The node has finished a turn. */
  turnEnded(): void {
    this.flush();
    this.shares.turnEnded();
  }

  /** A user and a bucket may have rates of their own. */
  #rateOf(tenant: string): number {
    const { kind, name } = parseTenant(tenant);
    const ofUser = kind === "user" ? this.access.content.users.get(name)?.rate : undefined;
    const own = kind === "user" ? (ofUser ?? 0) : this.coordinator.buckets.ref(name).settings.rate;
    return own === 0 ? this.settings.requestsPerSecond : own;
  }

  // ── for its connections ──

  flushSoon(connection: PortClient): void {
    this.#dirty.push(connection);
    if (this.#flushRegistered) return;
    this.#flushRegistered = true;
    this.clock.soon(this.#flushTurn);
  }

  waitForRelief(connection: PortClient): void {
    this.#stalled.add(connection);
    if (this.#reliefRegistered) return;
    this.#reliefRegistered = true;
    this.coordinator.clients.onRelief(() => {
      this.#reliefRegistered = false;
      // Quiet connections go first, but only every other time, so that they cannot keep the others out.
      this.#prefersQuiet = !this.#prefersQuiet;
      const all = [...this.#stalled];
      for (const stalled of this.#prefersQuiet ? [...all.filter(({ isQuiet }) => isQuiet), ...all] : all) {
        // One of them may congest the node again; the others keep their places.
        if (this.coordinator.clients.congested) break;
        if (this.#stalled.delete(stalled)) stalled.tryContinue();
      }
      const [first] = this.#stalled;
      if (first !== undefined) this.waitForRelief(first);
    });
  }

  speaksBinary(id: number, connection: Connection): BinaryConnection {
    const successor = new BinaryConnection(id, this, connection);
    this.#connections.set(id, successor);
    return successor;
  }

  forget(connection: PortClient): void {
    this.#connections.delete(connection.id);
    this.#pastCommandCount += connection.commandCount;
    this.#stalled.delete(connection);
  }

  readonly #flushTurn = (): void => {
    this.#flushRegistered = false;
    this.flush();
  };

  /** Accepts a connection in RESP3 whose login was checked by another port. Throws OVERLOADED. */
  acceptAs(connection: Connection, identity: Identity | null): RespConnection {
    if (this.isFull) throw new EnvelopeError("OVERLOADED", "the node accepts no more connections");
    const client = this.#open(connection, false);
    client.login.assume(identity);
    client.session.version = 3;
    return client;
  }

  #accept(connection: Connection, isClusterClient: boolean): ConnectionHandler {
    if (this.isFull) return this.#refuse(connection);
    const client = this.#open(connection, isClusterClient);
    // A handshake of TLS may end after the listener has closed.
    if (this.#last !== null) client.finish();
    else client.accepted();
    return client;
  }

  #open(connection: Connection, isClusterClient: boolean): RespConnection {
    this.traffic.acceptedCount += 1;
    const client = new RespConnection(this.traffic.acceptedCount, this, connection, isClusterClient);
    this.#connections.set(client.id, client);
    this.log.debug("client connected", { client: client.id, address: client.remoteAddress });
    if (this.#sweep === null) this.#sweepLater();
    return client;
  }

  #sweepLater(): void {
    const { frameIdleMs, loginTimeoutMs, outputIdleMs } = this.settings;
    const shortest = Math.min(frameIdleMs, loginTimeoutMs, outputIdleMs === 0 ? frameIdleMs : outputIdleMs);
    const period = Math.max(SWEEP_MS_MIN, shortest / SWEEPS_PER_IDLE_TIME);
    const dueMs = this.clock.monotonicMs() + period;
    this.#sweep = this.clock.after(period, () => this.#sweepConnections(dueMs));
  }

  /**
   * Closes connections with incomplete requests, unread replies, missing logins or expired tokens. Idle connections
   * free memory that they do not need. It judges them as of the time at which it was due, because after a pause of the
   * process their bytes may still wait in the sockets.
   */
  #sweepConnections(dueMs: number): void {
    this.#sweep = null;
    if (this.#connections.size === 0) return;
    this.shares.ratesChanged();
    for (const connection of this.#connections.values()) {
      connection.login.check(dueMs, this.settings.loginTimeoutMs);
      this.#closeIfStill(connection, dueMs);
      connection.rest();
    }
    this.#sweepLater();
  }

  #closeIfStill(connection: PortConnection, nowMs: number): void {
    const { frameIdleMs, outputIdleMs } = this.settings;
    const requestSinceMs = connection.frameWatch.sinceMs;
    const replySinceMs = connection.outputWatch.sinceMs;
    if (requestSinceMs !== 0 && nowMs - requestSinceMs >= frameIdleMs && !connection.isKeptWaiting) {
      connection.abort(`half a request for more than ${frameIdleMs} ms`, "DEADLINE_EXCEEDED");
    } else if (outputIdleMs !== 0 && replySinceMs !== 0 && nowMs - replySinceMs >= outputIdleMs) {
      this.traffic.slowReaderCount += 1;
      connection.abort(`replies were not read for more than ${outputIdleMs} ms`);
    }
  }
}

/**
 * The client port: Redis's protocol, typed lines, and the binary protocol, distinguished by the first byte. It owns the
 * connections and the parts that they share, and closes those that leave a request incomplete. Main thread only.
 */
import type { Coordinator } from "../cluster/coordinator.ts";
import type { Clock, Timer } from "../env/clock.ts";
import type { Environment, Logger } from "../env/environment.ts";
import type { Connection, ConnectionHandler } from "../env/network.ts";
import type { RespLimits } from "../wire/resp-frame.ts";
import type { Access, Identity } from "./access/access.ts";
import { BinaryConnection, type BinaryPort } from "./binary/binary-connection.ts";
import { binaryServices, type BinaryServices } from "./binary/binary-session.ts";
import { WriterPool } from "./binary/frame-output.ts";
import { Operations } from "./monitor/operations.ts";
import { RespConnection } from "./resp/resp-connection.ts";
import { ClientMemory } from "./port/client-memory.ts";
import type { CommandTable } from "./command-api/command-table.ts";
import { commandTable, type RespModules } from "./commands.ts";
import type { DrainingPort } from "./port/drain.ts";
import type { NodeControl } from "./port/node-control.ts";
import type { PortClient } from "./connection/connection-port.ts";
import type { PortConnection } from "./connection/port-connection.ts";
import type { RespPort } from "./resp/resp-port.ts";
import { ScanCursors } from "./command-api/scan-cursors.ts";
import { SlotMaps } from "./command-api/slot-map.ts";
import { Traffic } from "./port/traffic.ts";
import { parseTenant } from "./port/turn-shares.ts";
import { type ClientPortSettings, outputPauseBytes, respLimits } from "./port/settings.ts";
import { EnvelopeError } from "../core/errors.ts";
import { NO_SCRIPTING, type Scripting } from "./command-api/scripting.ts";
import { Messaging } from "./messages/messaging.ts";
import { PortIntake } from "./port/port-intake.ts";
import { PortListeners } from "./connection/port-listeners.ts";
import { PortOutput } from "./port/port-output.ts";

const SWEEPS_PER_IDLE_TIME = 8;
const SWEEP_MS_MIN = 5;

/** What modules add to the client port. */
export interface PortModules extends RespModules {
  readonly handlers: BinaryServices["handlers"];
  scripting?(port: ClientPort): Scripting;
}

/** The node that a port serves. */
interface PortHost extends Pick<Environment, "network" | "clock" | "log"> {
  readonly coordinator: Coordinator;
  readonly access: Access;
  readonly control: NodeControl;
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
  readonly listeners: PortListeners;
  readonly intake: PortIntake;
  readonly output: PortOutput;
  readonly messaging: Messaging;
  readonly memory: ClientMemory;
  /** Shared by the clients of the binary protocol. */
  readonly binary: BinaryPort["binary"];
  /** Redis's tuning settings that clients have set (commands/admin/live-settings.ts). */
  readonly tuning = new Map<string, string>();
  maxMemoryBytes = 0;
  readonly traffic: Traffic;
  settings: ClientPortSettings;
  readonly #connections = new Map<number, PortConnection>();
  #sweep: Timer | null = null;
  /** The connections that the port had when it was closed; null until then. */
  #last: readonly PortConnection[] | null = null;

  constructor(host: PortHost, settings: ClientPortSettings, modules: PortModules) {
    const { coordinator, clock, log, access, control } = host;
    this.coordinator = coordinator;
    this.clock = clock;
    this.log = log;
    this.access = access;
    access.admin.catalog.onChange(() => {
      for (const connection of this.connections()) connection.login.accessChanged();
      this.intake.shares.ratesChanged();
    });
    this.settings = settings;
    this.control = control;
    this.commands = commandTable(modules);
    this.traffic = new Traffic(clock.monotonicMs());
    this.operations = new Operations(clock, (bucket) => control.hasBucket(bucket));
    this.listeners = new PortListeners(host, this.traffic, (from, why) =>
      access.connectionRefused("client", from, why),
    );
    this.respLimits = respLimits(settings);
    this.outputPauseBytes = outputPauseBytes(settings);
    this.binary = { ...binaryServices(coordinator, clock, settings, modules.handlers), writers: new WriterPool() };
    this.intake = new PortIntake(this, (tenant) => this.#rateOf(tenant));
    this.output = new PortOutput(this);
    this.memory = new ClientMemory(
      settings.clientMemoryBytes,
      coordinator.memory,
      () => this.#connections.values(),
      clock,
    );
    this.slotMaps = new SlotMaps(coordinator, clock);
    this.messaging = new Messaging(coordinator, clock, this.binary.messaging);
    this.messaging.configure(settings);
    this.scripts = modules.scripting?.(this) ?? NO_SCRIPTING;
  }

  /** Begins to accept clients at `host:port` (port 0: a free one); returns the port. Throws CONFIG. */
  listen(address: string): number {
    return this.listeners.openMain(address, (connection) => this.#accept(connection, false));
  }

  /** As `listen`, for clients of Redis Cluster. They share all limits with the others. */
  listenAsCluster(address: string): number {
    return this.listeners.open(address, (connection) => this.#accept(connection, true));
  }

  /** Takes effect with the next command of each connection. */
  changeSettings(changes: Partial<ClientPortSettings>): void {
    this.settings = { ...this.settings, ...changes };
    this.outputPauseBytes = outputPauseBytes(this.settings);
    this.memory.bytesMax = this.settings.clientMemoryBytes;
    this.intake.settingsChanged();
    this.binary.messaging.settings = this.settings;
    this.messaging.configure(this.settings);
  }

  receiver(id: number): RespConnection | null {
    const connection = this.#connections.get(id);
    return connection instanceof RespConnection ? connection : null;
  }

  resetCounters(): void {
    this.traffic.reset();
    this.operations.series.resetCalls();
    this.traffic.pastCommandCount -= this.commandCount;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  get isFull(): boolean {
    return this.#connections.size + this.traffic.otherConnectionCount >= this.settings.connectionsMax;
  }

  /** Number of clients of the binary protocol. */
  get binaryCount(): number {
    return this.connections().filter((connection) => connection instanceof BinaryConnection).length;
  }

  get commandCount(): number {
    return this.connections().reduce((sum, { commandCount }) => sum + commandCount, this.traffic.pastCommandCount);
  }

  connections(): readonly PortConnection[] {
    return [...this.#connections.values()];
  }

  close(): void {
    this.#last = this.connections();
    this.messaging.close();
    this.slotMaps.close();
    this.listeners.close();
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

  /** The node has finished a turn. */
  turnEnded(): void {
    this.output.flush();
    this.intake.shares.turnEnded();
  }

  /** A user and a bucket may have rates of their own. */
  #rateOf(tenant: string): number {
    const { kind, name } = parseTenant(tenant);
    const ofUser = kind === "user" ? this.access.content.users.get(name)?.rate : undefined;
    const own = kind === "user" ? (ofUser ?? 0) : this.coordinator.buckets.ref(name).settings.rate;
    return own === 0 ? this.settings.requestsPerSecond : own;
  }

  // ── for its connections ──

  speaksBinary(id: number, connection: Connection): BinaryConnection {
    const successor = new BinaryConnection(id, this, connection);
    this.#connections.set(id, successor);
    return successor;
  }

  forget(connection: PortClient): void {
    this.#connections.delete(connection.id);
    this.traffic.pastCommandCount += connection.commandCount;
    this.intake.forget(connection);
  }

  /** Accepts a connection in RESP3 whose login was checked by another port. Throws OVERLOADED. */
  acceptAs(connection: Connection, identity: Identity | null): RespConnection {
    if (this.isFull) throw new EnvelopeError("OVERLOADED", "the node accepts no more connections");
    const client = this.#open(connection, false);
    client.login.assume(identity);
    client.session.version = 3;
    return client;
  }

  #accept(connection: Connection, isClusterClient: boolean): ConnectionHandler {
    if (this.isFull) return this.listeners.refuse(connection);
    connection.keepAlive?.(this.settings.keepAliveMs);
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
    this.intake.shares.ratesChanged();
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
    if (requestSinceMs !== 0 && nowMs - requestSinceMs >= frameIdleMs && !connection.arrival.isKeptWaiting) {
      connection.abort(`half a request for more than ${frameIdleMs} ms`, "DEADLINE_EXCEEDED");
    } else if (outputIdleMs !== 0 && replySinceMs !== 0 && nowMs - replySinceMs >= outputIdleMs) {
      connection.abortSlowReader(`replies were not read for more than ${outputIdleMs} ms`);
    }
  }
}

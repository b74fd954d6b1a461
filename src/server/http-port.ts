/**
 * The HTTP port of a node: REST and gRPC, over HTTP/1.1 and HTTP/2.
 *
 *   http-connection.ts → exchange.ts → http-dispatch.ts → gate.ts (site, login) → route → caller.ts → coordinator
 *
 * This file owns the connections. They count towards the limits of the client port. Main thread only.
 */
import type { Timer } from "../env/clock.ts";
import type { Connection, ConnectionHandler } from "../env/network.ts";
import type { ClientPort } from "./client-port.ts";
import { Dispatch, type HttpModules } from "./http-dispatch.ts";
import type { Exchange } from "./http/exchange.ts";
import { Gate } from "./http/calls/gate.ts";
import { type ConnectionHome, HttpConnection, lastReply } from "./http/http-connection.ts";
import { HttpError } from "./http/http-reply.ts";
import type { HttpNode } from "./http/http-node.ts";
import { HttpParsers } from "./http/http-parsers.ts";
import type { LongValue } from "./http/calls/long-values.ts";
import type { DrainingPort } from "./port/drain.ts";
import { refusingWith } from "./connection/connection-port.ts";

/** Accepted beyond `connectionsMax`, so that supervisors reach a node whose client port is full. */
const SPARE_CONNECTIONS = 8;
const FULL = new HttpError(503, "OVERLOADED", "the node has too many connections (connectionsMax)");
const SWEEP_MS_MAX = 500;
const SWEEPS_PER_IDLE_TIME = 4;

export class HttpPort implements ConnectionHome, DrainingPort {
  readonly port: ClientPort;
  readonly parsers = new HttpParsers();
  readonly longValues = new Map<string, LongValue>();
  readonly #gate: Gate;
  readonly #dispatch: Dispatch;
  readonly #connections = new Set<HttpConnection>();
  readonly #refuse: (socket: Connection) => ConnectionHandler;
  #isClosed = false;
  #sweep: Timer | null = null;

  constructor(node: HttpNode, modules: HttpModules) {
    this.port = node.port;
    this.#refuse = refusingWith(lastReply(FULL), node.port.traffic);
    this.#gate = new Gate(node);
    this.#dispatch = new Dispatch(node, this.#gate, modules);
  }

  /** Call this after closing the listener. Open requests are answered, and watches end with SHUTTING_DOWN. */
  close(): void {
    this.#isClosed = true;
    this.#gate.close();
    for (const connection of this.#connections) connection.finish();
  }

  giveUp(): void {
    this.#gate.giveUp();
  }

  get isDrained(): boolean {
    return !this.#connections.values().some(({ isAnswering }) => isAnswering);
  }

  get hasSockets(): boolean {
    return this.#connections.size > 0;
  }

  /** Closes the connections that are left after the drain. */
  end(): void {
    for (const connection of this.#connections) connection.end();
  }

  answer(exchange: Exchange): Promise<void> {
    return this.#dispatch.answer(exchange);
  }

  forget(connection: HttpConnection): void {
    this.#connections.delete(connection);
    this.port.memory.others.delete(connection);
    this.#count();
  }

  accept(socket: Connection): ConnectionHandler {
    if (this.#connections.size >= SPARE_CONNECTIONS && this.port.isFull) return this.#refuse(socket);
    socket.keepAlive?.(this.port.settings.keepAliveMs);
    const connection = new HttpConnection(this, socket);
    this.#connections.add(connection);
    this.port.memory.others.add(connection);
    this.#count();
    if (this.#sweep === null) this.#sweepLater();
    // A handshake of TLS may end after the listener has closed.
    if (this.#isClosed) connection.finish();
    return connection;
  }

  #count(): void {
    this.port.traffic.httpConnectionCount = this.#connections.size;
    this.port.traffic.otherConnectionCount = Math.max(0, this.#connections.size - SPARE_CONNECTIONS);
  }

  #sweepLater(): void {
    const { clock, settings, intake } = this.port;
    const periodMs = Math.min(SWEEP_MS_MAX, settings.frameIdleMs / SWEEPS_PER_IDLE_TIME);
    // The delay of a late sweep is a pause of the process, and does not count against the clients.
    const dueMs = clock.monotonicMs() + periodMs;
    this.#sweep = clock.after(periodMs, () => {
      this.#sweep = null;
      for (const connection of this.#connections) connection.check(dueMs);
      this.#gate.reviewLogins();
      intake.shares.ratesChanged();
      if (this.#connections.size > 0) this.#sweepLater();
    });
  }
}

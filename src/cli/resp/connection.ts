/**
 * One connection to one server, with callbacks: bytes are sent unchanged, replies arrive in order. It stores no requests and does
 * not reconnect; its user, RespClient, knows the unanswered requests. `onClose` is called exactly once, and
 * nothing after it. Runs on Bun, Node and Deno (node:net, node:tls).
 */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { EnvelopeError } from "../../core/errors.ts";
import type { Reply } from "./reply.ts";
import { ReplyReader } from "./reply-reader.ts";
import { encodeRequest } from "./request.ts";
import type { Login, Target, TargetTls } from "../../client/target.ts";

/** The record type with which a TLS port answers anything that is not TLS. */
const TLS_ALERT = 0x15;

export interface ConnectionEvents {
  onReply(reply: Reply): void;
  /** All bytes passed to `send` have left this process's buffers. */
  onDrain(): void;
  /** `isForeign`: the port uses another protocol, so no request was understood. */
  onClose(reason: string, isForeign: boolean): void;
}

export class ServerConnection {
  readonly target: Target;
  readonly #socket: Socket;
  readonly #events: ConnectionEvents;
  /** Receives the answer to the login. */
  #onLogin: ((reply: Reply | null) => void) | null = null;
  readonly #reader = new ReplyReader();
  #hasReceived = false;
  #closed = false;

  private constructor(target: Target, socket: Socket, events: ConnectionEvents) {
    this.target = target;
    this.#socket = socket;
    this.#events = events;
    // Without setEncoding, chunks are always bytes.
    socket.on("data", (chunk) => this.#receive(chunk as Uint8Array));
    socket.on("drain", () => events.onDrain());
    socket.on("error", (error) => this.#finish(error.message));
    socket.on("close", () => this.#finish("the server closed the connection"));
  }

  /**
   * Resolves with an open connection, logged in if the target has a login. Rejects with a plain Error with the reason, after at
   * most `timeoutMs`, or with BAD_CREDENTIALS.
   */
  static async open(target: Target, timeoutMs: number, events: ConnectionEvents): Promise<ServerConnection> {
    const connection = await ServerConnection.#connect(target, timeoutMs, events);
    if (target.login !== null) await connection.#logIn(target.login, timeoutMs);
    return connection;
  }

  static #connect(target: Target, timeoutMs: number, events: ConnectionEvents): Promise<ServerConnection> {
    return new Promise((resolve, reject) => {
      const socket = target.tls === null ? connect(target.port, target.host) : dialTls(target, target.tls);
      const fail = (reason: string): void => {
        clearTimeout(timer);
        socket.removeAllListeners();
        // A late error of an abandoned socket has no other listener and must not end the process.
        socket.on("error", () => undefined);
        socket.destroy();
        reject(new Error(`${target.address}: ${reason}`));
      };
      const timer = setTimeout(() => fail(`no connection within ${timeoutMs} ms`), timeoutMs);
      let isReached = false;
      if (target.tls !== null) {
        socket.once("connect", () => {
          isReached = true;
        });
      }
      socket.once("error", (error) => fail(isReached ? handshakeFailure(error) : error.message));
      socket.once(target.tls === null ? "connect" : "secureConnect", () => {
        clearTimeout(timer);
        socket.removeAllListeners();
        socket.setNoDelay(true);
        resolve(new ServerConnection(target, socket, events));
      });
    });
  }

  /** False if the system takes no more bytes now: continue after `onDrain`. Keeps `bytes` until they are sent. */
  send(bytes: Uint8Array): boolean {
    return this.#closed ? false : this.#socket.write(bytes);
  }

  /** Closes at once. Calls `onClose` with the reason before it returns. */
  destroy(reason: string): void {
    this.#finish(reason);
  }

  async #logIn({ user, password }: Login, timeoutMs: number): Promise<void> {
    const { address } = this.target;
    const timer = setTimeout(() => this.#finish("no answer"), timeoutMs);
    const reply = await new Promise<Reply | null>((resolve) => {
      this.#onLogin = resolve;
      this.send(encodeRequest(["AUTH", user, password]));
    });
    clearTimeout(timer);
    if (reply?.kind === "error") {
      this.#finish("the login was refused");
      throw new EnvelopeError("BAD_CREDENTIALS", `${address}: ${reply.code} ${reply.message}`);
    }
    this.#onLogin = null;
    if (reply === null) throw new Error(`${address}: the connection was lost during the login`);
  }

  #receive(chunk: Uint8Array): void {
    if (!this.#hasReceived) {
      this.#hasReceived = true;
      // No Redis reply begins with this byte.
      if (chunk[0] === TLS_ALERT) return this.#finish("the port speaks TLS: connect with it (--tls)", true);
    }
    try {
      this.#reader.push(chunk, (reply) => {
        if (this.#closed) return;
        if (this.#onLogin === null) this.#events.onReply(reply);
        else this.#onLogin(reply);
      });
    } catch (cause) {
      this.#finish(cause instanceof Error ? cause.message : String(cause));
    }
  }

  #finish(reason: string, isForeign = false): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#socket.destroy();
    if (this.#onLogin === null) this.#events.onClose(reason, isForeign);
    else this.#onLogin(null);
  }
}

/** A port without TLS reads the handshake as an invalid request, and closes the connection or answers in plain text. */
function handshakeFailure({ message }: Error): string {
  const isPlain = /ECONNRESET|EPIPE|wrong version|disconnected before secure|socket hang up/i.test(message);
  return isPlain ? `no TLS handshake (${message}), as at a port without TLS: try it without --tls` : message;
}

/** The certificate must be signed by the authority and name the host. */
function dialTls({ host, port }: Target, { authority, certificate, key }: TargetTls): Socket {
  return connectTls({
    host,
    port,
    minVersion: "TLSv1.3",
    ...(authority === null ? {} : { ca: authority }),
    ...(certificate === null || key === null ? {} : { cert: certificate, key }),
  });
}

/**
 * One connection to one server. Requests are pipelined and answered in order. When it ends, unanswered requests are
 * rejected with UNKNOWN_OUTCOME, because they may have been executed. Runs on Bun, Node and Deno.
 */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { EnvelopeError } from "../../core/errors.ts";
import type { Reply } from "./reply.ts";
import { ReplyReader } from "./reply-reader.ts";
import { type Argument, encodeRequest } from "./request.ts";
import { type Login, OWN_SERVERS, type Target, type TargetTls } from "../../client/target.ts";
import { foreignProtocolIn, handshakeFault, socketFault } from "../../client/transport/connection-faults.ts";
import { concatBytes, plainBytes } from "../../core/bytes/bytes.ts";

export interface ConnectionOptions {
  /** The limit for connecting, and again for the login. */
  readonly connectTimeoutMs: number;
  /** If the server is silent for this long while an answer is due, the connection is closed. 0: no limit. */
  readonly replyTimeoutMs: number;
  /** Receives messages that the server sends without a request. */
  readonly onPush?: (reply: Reply) => void;
}

export type Request = readonly Argument[];

interface Waiting {
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: EnvelopeError) => void;
  /** A request to subscribe or unsubscribe, which is confirmed by pushes. */
  readonly isSubscription: boolean;
}

export class ServerConnection {
  readonly target: Target;
  isOpen = true;
  /** Called with the reason when the connection ends. */
  onClose: (reason: string) => void = () => undefined;
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly #reader = new ReplyReader();
  readonly #waiting: Waiting[] = [];
  #closeReason = "";
  #timer: ReturnType<typeof setTimeout> | undefined;

  private constructor(target: Target, socket: Socket, options: ConnectionOptions) {
    this.target = target;
    this.#socket = socket;
    this.#options = options;
    // Without setEncoding, chunks are always bytes.
    socket.once("data", (chunk) => {
      const foreign = foreignProtocolIn(plainBytes(chunk as Buffer));
      if (foreign !== null) this.close(foreign, true);
    });
    socket.on("data", (chunk) => this.#receive(plainBytes(chunk as Buffer)));
    socket.on("error", (error) => this.close(socketFault(error)));
    socket.on("close", () => this.close("the server closed the connection"));
  }

  /** Connects, and logs in if the target has a login. Rejects with BAD_CREDENTIALS or a plain Error. */
  static async open(target: Target, options: ConnectionOptions): Promise<ServerConnection> {
    const connection = new ServerConnection(target, await dial(target, options.connectTimeoutMs), options);
    if (target.login !== null) await connection.#logIn(target.login);
    return connection;
  }

  /** Sends the requests in one write. Error replies resolve too. Throws UNAVAILABLE if nothing was sent. */
  async pipeline(requests: readonly Request[], isSubscription = false): Promise<Reply[]> {
    if (!this.isOpen) throw new EnvelopeError("UNAVAILABLE", "the connection to the cluster was lost");
    const wasIdle = this.#waiting.length === 0;
    const replies = requests.map(
      () => new Promise<Reply>((resolve, reject) => this.#waiting.push({ resolve, reject, isSubscription })),
    );
    if (wasIdle) this.#watch();
    this.#socket.write(concatBytes(requests.map(encodeRequest)));
    return Promise.all(replies);
  }

  async request(request: Request, isSubscription = false): Promise<Reply> {
    return (await this.pipeline([request], isSubscription))[0]!;
  }

  /** `isForeign`: the port uses another protocol, so no request was understood. */
  close(reason: string, isForeign = false): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#closeReason = reason;
    this.#socket.destroy();
    clearTimeout(this.#timer);
    const message = `${this.target.address}: ${reason}`;
    this.onClose(message);
    for (const { reject } of this.#waiting.splice(0)) {
      if (isForeign) reject(new EnvelopeError("PROTOCOL", message));
      else reject(new EnvelopeError("UNKNOWN_OUTCOME", `${message}; it may have been executed`));
    }
  }

  async #logIn({ user, password }: Login): Promise<void> {
    const { address } = this.target;
    const timer = setTimeout(() => this.close("no answer"), this.#options.connectTimeoutMs);
    const reply = await this.request(["AUTH", user, password]).catch(() => null);
    clearTimeout(timer);
    if (reply === null) throw new Error(`${address}: the connection was lost during the login: ${this.#closeReason}`);
    if (reply.kind !== "error") return;
    this.close("the login was refused");
    // A node that is starting may not have loaded the users yet.
    const code = reply.code === "TRYAGAIN" ? "UNAVAILABLE" : "BAD_CREDENTIALS";
    throw new EnvelopeError(code, `${address}: ${reply.code} ${reply.message}`);
  }

  #receive(chunk: Uint8Array): void {
    try {
      this.#reader.push(chunk, (reply) => this.#answer(reply));
    } catch (cause) {
      this.close((cause as Error).message);
    }
  }

  #answer(reply: Reply): void {
    if (!this.isOpen) return;
    const [next] = this.#waiting;
    // In RESP2 a push is an array.
    if (reply.kind === "push" || (reply.kind === "array" && next?.isSubscription !== false)) {
      this.#options.onPush?.(reply);
      if (next?.isSubscription !== true) return;
    }
    this.#waiting.shift()?.resolve(reply);
    this.#watch();
  }

  /** Restarts the timer for the next answer, or stops it if none is due. */
  #watch(): void {
    clearTimeout(this.#timer);
    const { replyTimeoutMs } = this.#options;
    if (this.#waiting.length === 0 || replyTimeoutMs === 0) return;
    this.#timer = setTimeout(() => this.close(`no answer within ${replyTimeoutMs} ms`), replyTimeoutMs);
  }
}

function dial(target: Target, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const own = OWN_SERVERS.get(target.address)?.();
    const socket = own ?? (target.tls === null ? connect(target.port, target.host) : dialTls(target, target.tls));
    const fail = (reason: string): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(new Error(`${target.address}: ${reason}`));
    };
    const timer = setTimeout(() => fail(`no connection within ${timeoutMs} ms`), timeoutMs);
    let isReached = false;
    socket.once("connect", () => {
      isReached = true;
    });
    // The listener stays after a failure, so that a late error of the socket does not end the process.
    socket.on("error", (error) => fail(isReached ? handshakeFault(error) : error.message));
    socket.once(target.tls === null ? "connect" : "secureConnect", () => {
      clearTimeout(timer);
      socket.removeAllListeners();
      resolve(socket.setNoDelay(true));
    });
  });
}

/** The certificate must be signed by the authority and name the host. */
function dialTls({ host, port }: Target, tls: TargetTls): Socket {
  try {
    return connectTls({ host, port, minVersion: "TLSv1.3", ...pemOptions(tls) });
  } catch (cause) {
    throw new Error(socketFault(cause as Error), { cause });
  }
}

/** The files of a target by the names that node:tls and the client library use. */
export function pemOptions({ authority, certificate, key }: TargetTls): { ca?: string; cert?: string; key?: string } {
  return {
    ...(authority === null ? {} : { ca: authority }),
    ...(certificate === null || key === null ? {} : { cert: certificate, key }),
  };
}

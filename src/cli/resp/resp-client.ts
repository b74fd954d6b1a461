/**
 * A client with promises: one connection at a time, to the first of several targets that can be reached. Requests are pipelined
 * and answered in order. If the connection is lost, unanswered requests are rejected with UNKNOWN_OUTCOME (they may have been
 * executed; the client never repeats a request), and the next request connects to the next target. Runs on Bun, Node and Deno.
 */
import { concatBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { ServerConnection } from "./connection.ts";
import type { Reply } from "./reply.ts";
import { type Argument, encodeRequest } from "./request.ts";
import type { Target } from "../../client/target.ts";

/** The first words of temporary errors, Redis's own included. After all but UNKNOWN the command was not executed. */
const PASSING: ReadonlySet<string> = new Set([
  ...["TRYAGAIN", "UNKNOWN", "BUSY", "RATELIMIT", "NOQUORUM"],
  ...["LOADING", "CLUSTERDOWN", "MASTERDOWN", "NOREPLICAS", "READONLY"],
]);

/** Whether the reply is an error that may be gone when the command is sent again. */
export function mayPass(reply: Reply): boolean {
  return reply.kind === "error" && PASSING.has(reply.code);
}

export interface RespClientOptions {
  readonly targets: readonly Target[];
  /** Limit for connecting to one target. */
  readonly connectTimeoutMs: number;
  /** If the server is silent for this long while an answer is due, the connection is closed. 0: no limit. */
  readonly replyTimeoutMs: number;
  /** 3 requests RESP3, and falls back to 2 if the server refuses. */
  readonly protocol: 2 | 3;
  /** Bucket of all requests; null: the server's default. */
  readonly bucket: string | null;
  /** Receives messages that the server sends without a request. */
  readonly onPush: (reply: Reply) => void;
}

interface Waiting {
  readonly resolve: (reply: Reply) => void;
  /** A request to subscribe or unsubscribe, which is confirmed by pushes. */
  readonly isSubscription: boolean;
  readonly reject: (error: EnvelopeError) => void;
}

export class RespClient {
  /** Selected again after every reconnection. Set it after a successful USE. */
  bucket: string | null;
  /** The command that selected the bucket. SELECT takes a number, which may mean another bucket than this name. */
  chosenBy: "USE" | "SELECT" = "USE";
  /** Called with the reason when a connection has ended. */
  onLost: (reason: string) => void = () => undefined;
  readonly #options: RespClientOptions;
  #connection: ServerConnection | null = null;
  #opening: Promise<ServerConnection> | null = null;
  #nextTarget = 0;
  #waiting: Waiting[] = [];
  #timer: ReturnType<typeof setTimeout> | null = null;
  #ended = false;

  private constructor(options: RespClientOptions) {
    this.#options = options;
    this.bucket = options.bucket;
  }

  /** Throws UNAVAILABLE if no target can be reached, and the server's error if it refuses the bucket. */
  static async connect(options: RespClientOptions): Promise<RespClient> {
    const client = new RespClient(options);
    await client.#open();
    return client;
  }

  /** The connected server, or null between connections. */
  get target(): Target | null {
    return this.#connection?.target ?? null;
  }

  /** Sends one request. Resolves with error replies too; rejects with an EnvelopeError about the connection. */
  async command(...args: Argument[]): Promise<Reply> {
    const connection = this.#connection ?? (await this.#open());
    return this.#request(connection, args);
  }

  /** Like `command`, for several requests in one write. */
  async pipeline(commands: readonly (readonly Argument[])[]): Promise<Reply[]> {
    const connection = this.#connection ?? (await this.#open());
    const replies = commands.map(() => this.#expect(false));
    connection.send(concatBytes(commands.map(encodeRequest)));
    return Promise.all(replies);
  }

  /** Sends SUBSCRIBE or one of its relatives. Confirmations go to `onPush`; the result is the first one, or an error. */
  async subscription(...args: Argument[]): Promise<Reply> {
    return this.#request(this.#connection ?? (await this.#open()), args, true);
  }

  /** Closes at once; unanswered requests are rejected. */
  close(): void {
    this.#ended = true;
    this.#connection?.destroy("the client was closed");
  }

  #open(): Promise<ServerConnection> {
    if (this.#ended) return Promise.reject(new EnvelopeError("UNAVAILABLE", "the client was closed"));
    this.#opening ??= this.#openAny().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async #openAny(): Promise<ServerConnection> {
    const { targets } = this.#options;
    const reasons: string[] = [];
    for (let attempt = 0; attempt < targets.length; attempt++) {
      const target = targets[this.#nextTarget % targets.length];
      this.#nextTarget += 1;
      if (target === undefined) continue;
      try {
        const connection = await this.#openOne(target);
        await this.#greet(connection);
        this.#connection = connection;
        this.#nextTarget -= 1;
        return connection;
      } catch (cause) {
        if (cause instanceof EnvelopeError && cause.retry === "never") throw cause;
        reasons.push(cause instanceof Error ? cause.message : String(cause));
      }
    }
    throw new EnvelopeError("UNAVAILABLE", `no target can be reached (${reasons.join("; ")})`);
  }

  #openOne(target: Target): Promise<ServerConnection> {
    return ServerConnection.open(target, this.#options.connectTimeoutMs, {
      onReply: (reply) => this.#answer(reply),
      onDrain: () => undefined,
      onClose: (reason, isForeign) => this.#lost(target, reason, isForeign),
    });
  }

  async #greet(connection: ServerConnection): Promise<void> {
    if (this.#options.protocol === 3) await this.#request(connection, ["HELLO", "3"]);
    if (this.bucket === null) return;
    const reply = await this.#request(connection, [this.chosenBy, this.bucket]);
    if (reply.kind !== "error") return;
    connection.destroy("the bucket was refused");
    const code = mayPass(reply) ? "UNAVAILABLE" : "INVALID_ARGUMENT";
    throw new EnvelopeError(code, `${this.chosenBy} ${this.bucket}: ${reply.code} ${reply.message}`);
  }

  #request(connection: ServerConnection, args: readonly Argument[], isSubscription = false): Promise<Reply> {
    const reply = this.#expect(isSubscription);
    connection.send(encodeRequest(args));
    return reply;
  }

  #expect(isSubscription: boolean): Promise<Reply> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject, isSubscription });
      if (this.#waiting.length === 1) this.#watch();
    });
  }

  #answer(reply: Reply): void {
    const [next] = this.#waiting;
    // In RESP2 a push is an array.
    if (reply.kind === "push" || (reply.kind === "array" && next?.isSubscription !== false)) {
      this.#options.onPush(reply);
      if (next?.isSubscription !== true) return;
    }
    const waiting = this.#waiting.shift();
    this.#watch();
    waiting?.resolve(reply);
  }

  #lost(target: Target, reason: string, isForeign: boolean): void {
    this.#connection = null;
    this.#nextTarget += 1;
    const unanswered = this.#waiting;
    this.#waiting = [];
    this.#watch();
    const said = `${target.address}: ${reason}`;
    this.onLost(said);
    for (const { reject } of unanswered) {
      if (isForeign) reject(new EnvelopeError("PROTOCOL", said));
      else reject(new EnvelopeError("UNKNOWN_OUTCOME", `${said}; it may have been executed`));
    }
  }

  /** Restarts the timer for the next answer, or stops it if none is due. */
  #watch(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const { replyTimeoutMs } = this.#options;
    if (this.#waiting.length === 0 || replyTimeoutMs === 0) return;
    this.#timer = setTimeout(() => this.#connection?.destroy(`no answer within ${replyTimeoutMs} ms`), replyTimeoutMs);
  }
}

/**
 * A RESP connection that tells exactly which requests were answered before it ended, and how long the server was silent
 * while it owed a reply.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Reply } from "../../../src/cli/resp/reply.ts";
import { ReplyReader } from "../../../src/cli/resp/reply-reader.ts";
import { encodeRequest } from "../../../src/cli/resp/request.ts";

export class PipelinedConnection {
  isOpen = true;
  longestSilenceMs = 0;
  readonly #socket: Socket;
  readonly #waiting: ((reply: Reply | null) => void)[] = [];
  #silentSinceMs = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    const reader = new ReplyReader();
    socket.on("data", (chunk: Uint8Array) => {
      const nowMs = performance.now();
      this.longestSilenceMs = Math.max(this.longestSilenceMs, nowMs - this.#silentSinceMs);
      this.#silentSinceMs = nowMs;
      reader.push(chunk, (reply) => this.#waiting.shift()?.(reply));
    });
    for (const event of ["end", "error", "close"]) socket.on(event, () => this.close());
  }

  static async open(port: number): Promise<PipelinedConnection> {
    const socket = connect(port, "127.0.0.1").setNoDelay(true);
    await once(socket, "connect");
    return new PipelinedConnection(socket);
  }

  /** Sends the requests in one write. A request that the connection ends without answering gets null. */
  async send(requests: readonly (readonly string[])[]): Promise<(Reply | null)[]> {
    if (!this.isOpen) return requests.map(() => null);
    if (this.#waiting.length === 0) this.#silentSinceMs = performance.now();
    const replies = requests.map(() => new Promise<Reply | null>((resolve) => this.#waiting.push(resolve)));
    this.#socket.write(Buffer.concat(requests.map(encodeRequest)));
    return await Promise.all(replies);
  }

  close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    for (const resolve of this.#waiting.splice(0)) resolve(null);
  }
}

/**
 * A RESP connection that tells exactly which requests were answered before it ended, and how long the server was silent
 * while it owed a reply.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Reply } from "../../../src/cli/resp/reply.ts";
import { ReplyReader } from "../../../src/cli/resp/reply-reader.ts";
import { encodeRequest } from "../../../src/cli/resp/request.ts";

/** A time without any reply, and the request whose reply was due. */
export interface Pause {
  readonly ms: number;
  readonly request: readonly string[];
}

export const NO_PAUSE: Pause = { ms: 0, request: [] };

export function longest(pauses: readonly Pause[]): Pause {
  return pauses.reduce((found, pause) => (pause.ms > found.ms ? pause : found), NO_PAUSE);
}

export class PipelinedConnection {
  isOpen = true;
  longestPause = NO_PAUSE;
  readonly #socket: Socket;
  readonly #waiting: { readonly request: readonly string[]; readonly resolve: (reply: Reply | null) => void }[] = [];
  #silentSinceMs = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    const reader = new ReplyReader();
    socket.on("data", (chunk: Uint8Array) => {
      const nowMs = performance.now();
      const pause = { ms: nowMs - this.#silentSinceMs, request: this.#waiting[0]?.request ?? [] };
      this.longestPause = longest([this.longestPause, pause]);
      this.#silentSinceMs = nowMs;
      reader.push(chunk, (reply) => this.#waiting.shift()?.resolve(reply));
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
    const replies = requests.map(
      (request) => new Promise<Reply | null>((resolve) => this.#waiting.push({ request, resolve })),
    );
    this.#socket.write(Buffer.concat(requests.map(encodeRequest)));
    return await Promise.all(replies);
  }

  close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    for (const { resolve } of this.#waiting.splice(0)) resolve(null);
  }
}

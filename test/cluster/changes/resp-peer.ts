/** A RESP client that returns replies and pushed messages alike, in the order of their arrival. */
import { once } from "node:events";
import { connect } from "node:net";
import { ReplyReader } from "../../../src/cli/resp/reply-reader.ts";
import { encodeRequest } from "../../../src/cli/resp/request.ts";
import { text } from "../../../src/core/bytes/bytes.ts";

export class RespPeer {
  readonly socket;
  readonly #reader = new ReplyReader();
  readonly #arrived: string[] = [];

  constructor(port: number) {
    this.socket = connect(port, "127.0.0.1").setNoDelay();
    this.socket.on("data", (bytes) =>
      this.#reader.push(new Uint8Array(bytes), (reply) => this.#arrived.push(wordsOf(reply))),
    );
    this.socket.on("error", () => undefined);
  }

  /** Sends commands with one write. Their words are separated by spaces. */
  send(...commands: string[]): void {
    this.socket.write(Buffer.concat(commands.map((command) => encodeRequest(command.split(" ")))));
  }

  /** The next reply or message as words; a push begins with ">". */
  async next(): Promise<string> {
    while (this.#arrived.length === 0) await once(this.socket, "data");
    return this.#arrived.shift();
  }

  async take(count: number): Promise<string[]> {
    const taken = [];
    while (taken.length < count) taken.push(await this.next());
    return taken;
  }

  /** Sends the commands, and returns the last of as many replies. */
  async ask(...commands: string[]): Promise<string> {
    this.send(...commands);
    return (await this.take(commands.length)).at(-1);
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

export function wordsOf(reply): string {
  if (reply.kind === "error") return `${reply.code} ${reply.message}`;
  if (reply.items !== undefined) return (reply.kind === "push" ? "> " : "") + reply.items.map(wordsOf).join(" ");
  return reply.bytes === undefined ? String(reply.text ?? reply.value ?? "nil") : text(reply.bytes);
}

/** The test's own timeout ends the wait. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) await Bun.sleep(2);
}

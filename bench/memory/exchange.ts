/** A RESP connection that compares the replies with the expected bytes as they arrive, and keeps none of them. */
import { type Argument, encodeRequest } from "../../src/cli/resp/request.ts";

/** The last of 400 large transactions waits for all others. */
const SILENCE_MS_MAX = 900_000;
const QUOTED_BYTES_MAX = 160;

/** Starts one client. It rejects if an answer is missing or wrong. */
export type Client = (number: number) => Promise<void>;

export interface Load {
  readonly clientCount: number;
  readonly planMib: number;
  readonly nodeCount: number;
  readonly shardCount?: number;
  /** It keeps the log full, behind which a GET waits too. So the time of the GET has no bound. */
  readonly congests?: true;
  prepare(port: number, httpAddress: string): Promise<Client>;
}

/** Requests that are sent as one pipeline, and their replies. */
export interface Exchange {
  readonly requests: Buffer;
  readonly replies: Buffer;
  /** Called when the earlier exchanges have ended. */
  begin?(): void;
}

/** Each step is a command and its encoded reply. */
export function exchangeOf(...steps: readonly (readonly [readonly Argument[], string | Uint8Array])[]): Exchange {
  return {
    requests: Buffer.concat(steps.map(([words]) => encodeRequest(words))),
    replies: Buffer.concat(steps.map(([, reply]) => Buffer.from(reply))),
  };
}

/** Runs the exchanges in turn on a new connection. Rejects at the first byte that differs. */
export async function converse(port: number, ...exchanges: readonly Exchange[]): Promise<void> {
  let unsent: Buffer = Buffer.alloc(0);
  let awaited: Buffer = Buffer.alloc(0);
  let answered = Promise.withResolvers<void>();
  const fail = (why: string): void => answered.reject(new Error(why));
  const send = (socket: Bun.Socket): void => {
    if (unsent.length > 0) unsent = unsent.subarray(Math.max(0, socket.write(unsent)));
  };
  const data = (_: Bun.Socket, bytes: Buffer): void => {
    silence.refresh();
    if (!bytes.equals(awaited.subarray(0, bytes.length))) return fail(`the reply was ${differenceOf(bytes, awaited)}`);
    awaited = awaited.subarray(bytes.length);
    if (awaited.length === 0) answered.resolve();
  };
  const close = (): void => fail("the node closed the connection");
  const socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data, drain: send, close } });
  const silence = setTimeout(() => fail(`no reply for ${SILENCE_MS_MAX} ms`), SILENCE_MS_MAX);
  try {
    for (const [i, { requests, replies, begin }] of exchanges.entries()) {
      if (i > 0) answered = Promise.withResolvers<void>();
      unsent = requests;
      awaited = replies;
      begin?.();
      send(socket);
      await answered.promise;
    }
  } finally {
    clearTimeout(silence);
    socket.terminate();
  }
}

/** The line in which the bytes first differ from those expected. */
function differenceOf(bytes: Buffer, expected: Buffer): string {
  const at = bytes.findIndex((byte, i) => byte !== expected[i]);
  const start = Math.max(at === 0 ? 0 : bytes.lastIndexOf("\n", at - 1) + 1, at - QUOTED_BYTES_MAX / 2);
  return JSON.stringify(bytes.toString("latin1", start, start + QUOTED_BYTES_MAX).split("\r\n")[0]);
}

/** A database inside the test's process with a client port, and the command line run against it without a new process. */
import { spyOn } from "bun:test";
import { runProgram } from "../../../src/cli/program.ts";
import { bytes } from "../../../src/client/codec.ts";
import type { Database } from "../../../src/client/database.ts";
import { type Reply, replyText } from "../../../src/cli/resp/reply.ts";
import type { Argument } from "../../../src/cli/resp/request.ts";
import { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { open } from "../../../src/embedded.ts";
import { type Finished, withoutProgress } from "../run-main.ts";

const SIGNALS = ["SIGHUP", "SIGINT", "SIGTERM"] as const;

export type Served = Awaited<ReturnType<typeof serve>>;

export async function serve(options: object = {}) {
  const database = await open({ path: ":memory:", ...options });
  const { client: address, http } = await database.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
  const client = await respClient(address);
  return {
    database,
    address,
    http,
    ask: async (...args: Argument[]) => plain(await client.command(...args)),
    cli: (...args: string[]) => cli(...args, "--target", address),
    async [Symbol.asyncDispose]() {
      client.close();
      await database.close();
    },
  };
}

export function respClient(address: string): Promise<RespClient> {
  const times = { connectTimeoutMs: 60_000, replyTimeoutMs: 60_000 };
  return RespClient.connect({ targets: parseTargets(address), ...times, protocol: 2, bucket: null, onPush: () => {} });
}

export function plain(reply: Reply): unknown {
  if (reply.kind === "error") return `-${reply.code} ${reply.message}`;
  return reply.kind === "array" ? reply.items.map(plain) : replyText(reply);
}

/** One call at a time. `process.emit("SIGHUP")` interrupts it. */
export async function cli(...args: string[]): Promise<Finished> {
  const written = { out: "", err: "" };
  const capture = (name: "out" | "err") => (chunk: string | Uint8Array, done?: () => void) => {
    written[name] += Buffer.from(chunk).toString();
    done?.();
    return true;
  };
  using _out = spyOn(process.stdout, "write").mockImplementation(capture("out"));
  using _err = spyOn(process.stderr, "write").mockImplementation(capture("err"));
  const before = new Set(SIGNALS.flatMap((signal) => process.listeners(signal)));
  const code = await runProgram(args);
  for (const signal of SIGNALS) {
    for (const listener of process.listeners(signal)) if (!before.has(listener)) process.off(signal, listener);
  }
  return { code, out: written.out, err: withoutProgress(written.err) };
}

/** Every key as `key=value` in Latin-1, followed by `@expiry` if it has one. */
export async function contents(database: Pick<Database, "bucket">, bucket: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { keyBytes, value, expiresAt } of database.bucket(bucket, { codec: bytes }).scan()) {
    const pair = [keyBytes, value].map((part) => Buffer.from(part).toString("latin1")).join("=");
    found.push(expiresAt === null ? pair : `${pair}@${expiresAt.getTime()}`);
  }
  return found;
}

/** The ways into the cluster: RESP, REST, the typed client and the command line. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Reply, replyText } from "../../src/cli/resp/reply.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { connect, type Database, text } from "../../src/client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { ERRORS, type ErrorCode } from "../../src/core/errors.ts";
import { PROGRAM } from "../program.ts";
import { Refusal, type Run } from "./run.ts";

/** Longer than `requestTimeoutMs`, so that the node's own answer to a timeout is seen. */
const REPLY_MS_MAX = 8_000;

type Plain = string | null | Plain[];

/** A RESP connection. It moves to the next of its nodes when one fails, and never repeats a request. */
export class Resp {
  readonly #client: RespClient;

  constructor({ cluster, random }: Run, bucket: string, node?: number) {
    const first = random.below(cluster.nodes.length);
    const nodes = node === undefined ? cluster.nodes.map((i) => (first + i) % cluster.nodes.length) : [node];
    const targets = parseTargets(nodes.map((one) => `127.0.0.1:${cluster.clientPorts[one]}`).join(","));
    this.#client = new RespClient({ targets, bucket, replyTimeoutMs: REPLY_MS_MAX });
  }

  async ask(...words: string[]): Promise<Plain> {
    return plain(await this.#client.command(...words));
  }

  /** The results of the commands between MULTI and EXEC. */
  async multi(...commands: string[][]): Promise<Plain[]> {
    const replies = await this.#client.pipeline([["MULTI"], ...commands, ["EXEC"]]);
    const last = replies.at(-1)!;
    const failed = last.kind === "array" ? last.items.find(({ kind }) => kind === "error") : undefined;
    if (failed !== undefined) throw new Error(`a command inside EXEC failed: ${JSON.stringify(failed)}`);
    return plain(last) as Plain[];
  }
}

function plain(reply: Reply): Plain {
  if (reply.kind === "error") throw new Refusal(reply.code, reply.message);
  return reply.kind === "array" ? reply.items.map(plain) : replyText(reply);
}

/** The body of the response, or null for an absent key. */
export async function rest(run: Run, node: number, method: string, path: string, body?: string | object) {
  let status: number;
  let answer: string;
  try {
    const response = await fetch(`http://${run.cluster.httpAddressOf(node)}/v1/${path}`, {
      method,
      // On a reused connection, fetch may send a request twice.
      keepalive: false,
      signal: AbortSignal.timeout(REPLY_MS_MAX),
      body: typeof body === "object" ? JSON.stringify(body) : body,
      headers: typeof body === "object" ? { "content-type": "application/json" } : {},
    });
    [status, answer] = [response.status, await response.text()];
  } catch (cause) {
    throw new Refusal((cause as NodeJS.ErrnoException).code === "ECONNREFUSED" ? "TRYAGAIN" : "UNKNOWN", String(cause));
  }
  if (status < 300) return answer;
  const { code, message, retry } = JSON.parse(answer).error as { code: ErrorCode; message: string; retry: string };
  if (code === "NO_KEY") return null;
  if (status !== ERRORS[code].http) throw new Error(`${code} came with the status ${status}`);
  throw new Refusal(retry === "unknown" ? "UNKNOWN" : ERRORS[code].word, message);
}

/** A client that can check proofs. The cluster's public keys are also left in `trust.json`. */
export async function trustingClient(run: Run): Promise<Database> {
  const trust = JSON.stringify(await run.insist("the trust file", () => run.db.trust()));
  writeFileSync(join(run.directory, "trust.json"), trust);
  return run.insist("a connection", () => connect({ nodes: run.cluster.targets.split(","), trust }));
}

/** Reads and writes of single keys. Null stands for an absent key. */
export interface Store {
  get(key: string): Promise<string | null>;
  set(key: string, value: string | null): Promise<unknown>;
}

export function typedStore({ db }: { db: Database }, name: string, readOptions: { verify?: boolean } = {}): Store {
  const bucket = db.bucket(name, { codec: text });
  return {
    get: async (key) => (await bucket.get(key, readOptions)) ?? null,
    set: (key, value) => (value === null ? bucket.delete(key) : bucket.put(key, value)),
  };
}

/** Reads take turns in the modes that promise linearizability. */
export function respStore(run: Run, bucket: string, node?: number): Store {
  const resp = new Resp(run, bucket, node);
  const mode = () => run.random.pick([[], ["READ", "AT", "lease"], ["READ", "AT", "follower"]]);
  return {
    get: async (key) => (await resp.ask(...mode(), "GET", key)) as string | null,
    set: (key, value) => (value === null ? resp.ask("DEL", key) : resp.ask("SET", key, value)),
  };
}

export function restStore(run: Run, bucket: string, node?: number): Store {
  const ask = (method: string, key: string, body?: string) =>
    rest(run, node ?? run.random.pick(run.cluster.nodes), method, `buckets/${bucket}/keys/${key}`, body);
  return {
    get: (key) => ask("GET", key),
    set: (key, value) => (value === null ? ask("DELETE", key) : ask("PUT", key, value)),
  };
}

/** Sends each request through one of the three ports. */
export function anyPortStore(run: Run, bucket: string): Store {
  const stores = [typedStore(run, bucket), respStore(run, bucket), restStore(run, bucket)];
  return {
    get: (key) => run.random.pick(stores).get(key),
    set: (key, value) => run.random.pick(stores).set(key, value),
  };
}

/** Runs a subcommand of this checkout, and returns its output. It throws unless the exit code is 0. */
export async function tool(...args: string[]): Promise<string> {
  const child = Bun.spawn([...PROGRAM, ...args], { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`envelopedb ${args.join(" ")} exited with ${code}:\n${out}${err}`);
  return out;
}

/** Runs a subcommand against the cluster, again and again while it fails with a message that `mayPass`. */
export async function patientTool(run: Run, mayPass: RegExp, ...args: string[]): Promise<void> {
  await run.insist(args.join(" "), () =>
    tool(...args, "--target", run.cluster.targets).catch((cause: Error) => {
      throw mayPass.test(cause.message) ? new Refusal("TRYAGAIN", cause.message) : cause;
    }),
  );
}

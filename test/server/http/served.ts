/** A database of four shards in this process with its HTTP port, and a small client for it. */
import { type OpenOptions, open, type ServeOptions } from "../../../src/embedded.ts";

export type Served = Awaited<ReturnType<typeof serve>>;
type Headers = Record<string, string>;

export async function serve(ports: Partial<ServeOptions> = {}, options: Partial<OpenOptions> = {}) {
  const database = await open({ path: ":memory:", shards: 4, ...options });
  const { client, http } = await database.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0", ...ports });
  const address = http as string;
  return { database, client, address, port: Number(address.split(":")[1]), ask: requester(address) };
}

/** `ask("PUT /path", body)`: text and bytes are sent as they are, and objects as JSON. */
export function requester(address: string, always: Headers = {}) {
  return async (line: string, content?: unknown, more: Headers = {}) => {
    const [method, path] = line.split(" ");
    const isJson = typeof content === "object" && !(content instanceof Uint8Array);
    const response = await fetch(`http://${address}${path}`, {
      method,
      body: (isJson ? JSON.stringify(content) : content) as string,
      headers: { ...(isJson ? { "content-type": "application/json" } : {}), ...always, ...more },
    });
    const { status, headers } = response;
    const bytes = await response.bytes();
    const text = Buffer.from(bytes).toString();
    const json = text !== "" && headers.get("content-type")?.startsWith("application/json") ? JSON.parse(text) : null;
    return { status, headers, bytes, text, json, outcome: `${status} ${json?.error?.code ?? ""}`.trim() };
  };
}

export function linesOf({ text }: { text: string }) {
  return text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
}

/** Server-sent events. `next` passes over events of progress, and fails at any other that is not the wanted kind. */
export async function eventsOf(url: string, headers: Headers = {}) {
  const stop = new AbortController();
  const response = await fetch(url, { headers, signal: stop.signal });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  const next = async (wanted = "message") => {
    while (!text.includes("\n\n")) {
      const { done, value } = await reader.read();
      if (done) throw new Error(`the events have ended: ${text}`);
      text += value;
    }
    const block = text.slice(0, text.indexOf("\n\n"));
    text = text.slice(block.length + 2);
    const { event = "message", id, data } = Object.fromEntries(block.split("\n").map((line) => line.split(/: (.*)/)));
    if (event === wanted) return { id, data: JSON.parse(data) };
    if (event !== "progress") throw new Error(`not ${wanted}: ${block}`);
    return next(wanted);
  };
  return { next, close: () => stop.abort() };
}

export function basic(user: string, password: string): Headers {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}

export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + 90_000;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`never true: ${holds}`);
    await Bun.sleep(5);
  }
}

/** A figure of INFO. */
export async function figure({ client }: Served, name: string): Promise<number> {
  const redis = new Bun.RedisClient(`redis://${client}`);
  const info = await redis.send("INFO", []);
  redis.close();
  return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(info)?.[1]);
}

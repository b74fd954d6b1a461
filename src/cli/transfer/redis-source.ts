/**
 * Reads the strings of one Redis database by SCAN, with their expiry. It only sends commands that read, so a replica will do.
 * A cursor is valid only in the process that gave it, so a position contains the server's run id.
 */
import { type Reply, replyText } from "../../client/reply.ts";
import type { Argument } from "../../client/request.ts";
import { RespClient } from "../../client/resp-client.ts";
import { parseTarget } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { shownKey } from "./escaped-bytes.ts";
import type { KeyEntry } from "./key-entry.ts";
import { type KeyBatch, type KeySource, LOGIN_ADVICE, type SourceAddress, type SourceOptions } from "./key-source.ts";

const SCAN_KEYS = "1000";
const BATCH_BYTES = 16 * 1024 * 1024;
/** No node accepts a longer value. */
const VALUE_BYTES_MAX = 48 * 1024 * 1024;
const END = "end";

export class RedisSource implements KeySource {
  readonly name: string;
  readonly #client: RespClient;
  readonly #prefix: Uint8Array;
  #runId = "";
  #keyCount = 0;
  /** PEXPIRETIME exists since Redis 7.0. */
  #tellsExpiry = false;

  private constructor(name: string, client: RespClient, prefix: Uint8Array) {
    this.name = name;
    this.#client = client;
    this.#prefix = prefix;
  }

  static async open(address: SourceAddress, { tls, prefix, note }: SourceOptions): Promise<KeySource> {
    if (!/^\d{0,9}$/.test(address.path)) {
      throw new EnvelopeError("INVALID_ARGUMENT", `${address.name}: the path is the number of a database`);
    }
    const targets = [{ ...parseTarget(address.host), tls: address.isTls ? tls : null }];
    const times = { connectTimeoutMs: 5_000, replyTimeoutMs: 30_000 };
    const client = await RespClient.connect({ targets, ...times, protocol: 2, bucket: null, onPush: () => undefined });
    const source = new RedisSource(address.name, client, prefix);
    try {
      await source.#greet(address, note);
    } catch (cause) {
      client.close();
      throw cause;
    }
    return source;
  }

  async whyStale(position: string): Promise<string | null> {
    if (this.#runId === "") return "the server does not report its run_id in INFO";
    return position.startsWith(`${this.#runId}:`) ? null : "the server has been restarted, which changes its cursors";
  }

  async *batches(position: string | null): AsyncGenerator<KeyBatch> {
    const escaped = Buffer.from(this.#prefix)
      .toString("latin1")
      .replace(/[*?[\]\\]/g, "\\$&");
    const pattern = Buffer.from(`${escaped}*`, "latin1");
    for (let cursor = position?.split(":")[1] ?? "0"; cursor !== END; ) {
      const page = await this.#ask("SCAN", cursor, "MATCH", pattern, "COUNT", SCAN_KEYS);
      const [next, keys] = page.kind === "array" ? page.items : [];
      if (next === undefined || keys?.kind !== "array") {
        throw new EnvelopeError("PROTOCOL", `${this.name} does not answer SCAN as Redis does`);
      }
      const names = keys.items.flatMap((key) => (key.kind === "bytes" ? [key.bytes] : []));
      yield* this.#values(names, `${this.#runId}:${cursor}`);
      cursor = replyText(next) === "0" ? END : (replyText(next) ?? END);
      yield { entries: [], problems: [], position: `${this.#runId}:${cursor}` };
    }
  }

  fraction(keyCount: number): number | null {
    return this.#keyCount === 0 || this.#prefix.length > 0 ? null : keyCount / this.#keyCount;
  }

  close(): void {
    this.#client.close();
  }

  async #greet({ user, password, path }: SourceAddress, note: SourceOptions["note"]): Promise<void> {
    if (password !== "") await this.#ask("AUTH", ...(user === "" ? [] : [user]), password);
    const database = Number(path);
    await (database === 0 ? this.#ask("PING") : this.#ask("SELECT", String(database)));
    const info = replyText(await this.#send("INFO")) ?? "";
    this.#runId = /^run_id:(\w+)/m.exec(info)?.[1] ?? "";
    this.#tellsExpiry = (await this.#send("PEXPIRETIME", this.#prefix)).kind === "integer";
    for (const [, number, keys] of info.matchAll(/^db(\d+):keys=(\d+)/gm)) {
      if (Number(number) === database) this.#keyCount = Number(keys);
      else if (path === "") note(`database ${number} has ${keys} keys too: import ${this.name}/${number} for them`);
    }
    if (/^cluster_enabled:1/m.test(info)) note("this is one node of a Redis Cluster: import from each primary");
  }

  /** Asks for the lengths first, so that a batch is limited in bytes. */
  async *#values(keys: readonly Uint8Array[], position: string): AsyncGenerator<KeyBatch> {
    const lengths = await Promise.all(keys.map((key) => this.#send("STRLEN", key)));
    let reads: Promise<KeyEntry | string | null>[] = [];
    let byteCount = 0;
    for (const [index, key] of keys.entries()) {
      const length = Number(replyText(lengths[index]!) ?? 0);
      reads.push(this.#read(key, length));
      byteCount += length;
      if (byteCount < BATCH_BYTES && index < keys.length - 1) continue;
      const found = (await Promise.all(reads)).filter((one) => one !== null);
      const problems = found.filter((one) => typeof one === "string");
      yield { entries: found.filter((one) => typeof one !== "string"), problems, position };
      reads = [];
      byteCount = 0;
    }
  }

  /** The entry, a problem, or null if the key has gone since the scan. */
  async #read(key: Uint8Array, length: number): Promise<KeyEntry | string | null> {
    if (length > VALUE_BYTES_MAX) return `${shownKey(key)}: its ${length} bytes are more than a value can have`;
    const [value, life] = await Promise.all([
      this.#send("GET", key),
      this.#ask(this.#tellsExpiry ? "PEXPIRETIME" : "PTTL", key),
    ]);
    if (value.kind === "error" && value.code === "WRONGTYPE") {
      return `${shownKey(key)}: a ${replyText(await this.#ask("TYPE", key))}; only strings can be imported`;
    }
    const ms = Number(replyText(life));
    const checked = this.#checked("GET", value);
    if (checked.kind !== "bytes" || ms === -2) return null;
    return { key, value: checked.bytes, expiryMs: ms < 0 ? 0 : this.#tellsExpiry ? ms : Date.now() + ms };
  }

  async #ask(command: string, ...args: Argument[]): Promise<Reply> {
    return this.#checked(command, await this.#send(command, ...args));
  }

  /** Never reconnects: a new connection would be in another database, or at another server. */
  #send(...args: Argument[]): Promise<Reply> {
    if (this.#client.target !== null) return this.#client.command(...args);
    return Promise.reject(new EnvelopeError("UNAVAILABLE", `${this.name} closed the connection`));
  }

  #checked(command: string, reply: Reply): Reply {
    if (reply.kind !== "error") return reply;
    const refusal = `${this.name} refuses ${command}: ${reply.code} ${reply.message}`;
    if (command !== "AUTH" && reply.code !== "NOAUTH") throw new EnvelopeError("UNAVAILABLE", refusal);
    throw new EnvelopeError("BAD_CREDENTIALS", `${refusal} (${LOGIN_ADVICE})`);
  }
}

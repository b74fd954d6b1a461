/** A database with all kinds of data in all kinds of files, and the model of what its clients can read. */
import { cpSync } from "node:fs";
import { bytes } from "../../../src/client/codec.ts";
import { connect } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { serve } from "../../cli/import/served-database.ts";

export const KEY = "7".repeat(64);
export const PASSWORD = "a long password";
const KIB = 1024;
const ROUNDS = 4;
const FAR_MS = Date.UTC(2200, 0);
/** Small files, so that little data fills several levels and segments. */
export const SMALL = {
  logLevel: "error",
  scrubBytesPerSecond: 0,
  memtableBytes: 256 * KIB,
  segmentBytes: 128 * KIB,
  tableBytes: 64 * KIB,
  valueBytesMax: 64 * KIB,
  keyBytesMax: KIB,
  separateValueBytes: 2 * KIB,
} as const;

const BUCKETS = {
  spread: { changes: "1h" },
  moved: {},
  emptied: {},
  dropped: {},
  past: { history: "1d" },
  people: { placement: "single" },
  ledger: { integrity: "ledger", batch: 8 },
  state: { integrity: "state" },
};
const READS = {
  h: ["HGETALL"],
  l: ["LRANGE", 0, -1],
  s: ["SMEMBERS"],
  z: ["ZRANGE", 0, -1, "WITHSCORES"],
  x: ["XRANGE", "-", "+"],
};

export interface Shape {
  readonly seed: number;
  readonly isEncrypted: boolean;
  /** Whether the directory is that of a killed process, with writes that only the log has. */
  readonly isKilled: boolean;
  /** A vector index starts a thread at each opening, which makes a case much slower. */
  readonly hasVectors: boolean;
  readonly shards: number;
  readonly compression: "none" | "zstd";
}

/** Every key begins with the first name of its bucket, so it can be found under a generated one. */
export interface Model {
  readonly keys: Map<string, { bucket: string; content: string; past: string }>;
  /** The settings, indexes and schemas of each bucket. */
  readonly buckets: Map<string, string>;
  readonly roots: Map<string, string>;
}

export function optionsOf(path: string, { isEncrypted }: Pick<Shape, "isEncrypted">) {
  return { path, ...SMALL, ...(isEncrypted && { encryptionKey: KEY }) };
}

/** Returns the model, and for each key a time after its last write. */
export async function buildSample(path: string, shape: Shape) {
  const { seed, shards, compression, isKilled } = shape;
  const live = isKilled ? `${path}.live` : path;
  await using server = await serve({ ...optionsOf(live, shape), shards, compression, blockBytes: KIB });
  const { database, ask } = server;
  for (const [name, options] of Object.entries(BUCKETS)) await database.buckets.create(name, options);
  const people = database.bucket("people");
  await people.schemas.add({ required: ["email"] });
  await people.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
  if (shape.hasVectors)
    await people.indexes.create("byPlace", { fields: { place: { type: "vector", dimensions: 2, metric: "l2" } } });
  await ask("USER", "ADD", "root", "PASSWORD", PASSWORD, "ROLES", "admin,cluster");
  await ask("AUTH", "root", PASSWORD);
  await using client = await connect({ nodes: [server.address], user: "root", password: PASSWORD });
  const writer = new Writer(new Random(seed), server, client);
  for (let round = 0; round < ROUNDS; round++) {
    await writer.round(round);
    if (round === 1) await database.buckets.move("moved", { shard: shards - 1 });
    if (round === 2 || (round === 3 && seed % 2 === 0)) await writer.empty("emptied");
    if (round === 1) await database.buckets.drop("dropped");
    if (round < ROUNDS - 1) await writer.must(round === 0 ? "MERGE" : "FLUSH");
  }
  const model = await readModel(database);
  if (isKilled) cpSync(live, path, { recursive: true });
  return { model, writtenMs: writer.writtenMs };
}

class Writer {
  readonly writtenMs = new Map<string, number>();
  #count = 0;

  constructor(
    readonly random: Random,
    readonly server,
    readonly client,
  ) {}

  async must(...words) {
    const reply = await this.server.ask(...words.map(String));
    if (/^-(ERR|NO|CROSS|UNKNOWN|TRYAGAIN|IOERR)/.test(reply) && !/no such key/i.test(reply))
      throw new Error(`${words[0]}: ${reply}`);
  }

  async empty(bucket: string) {
    await this.server.database.buckets.empty(bucket);
    this.#wrote(...this.writtenMs.keys().filter((key) => key.startsWith(`${bucket}:`)));
    await this.#write(bucket, "SET", `${bucket}:after`, this.#text(20));
  }

  async round(round: number) {
    const { database } = this.server;
    for (const bucket of ["0", "spread", "moved", "emptied", "past", "state", ...(round < 2 ? ["dropped"] : [])]) {
      const keys = Array.from({ length: round === 0 ? 70 : 12 }, () => this.#key(bucket, "v", 80));
      await database.bucket(bucket).putMany([...new Set(keys)].map((key) => [key, this.#text(40)]));
      this.#wrote(...keys);
      for (let i = 0; i < 8; i++) await this.#changeString(bucket);
    }
    for (let i = 0; i < 10; i++) await this.#changeCollection(i % 2 === 0 ? "0" : "spread", "hlszx"[i % 5]);
    for (let i = 0; i < 16; i++) await this.#changeDocuments();
    for (let i = 0; i < 4; i++) await this.#transfer();
    // Values stay in the log only if they fill a third of their memtable.
    if (round % 2 === 1) return;
    await this.must("FLUSH");
    for (let i = 0; i < 24; i++) {
      const bucket = i % 4 === 0 ? "past" : "spread";
      await this.#write(bucket, "SET", this.#key(bucket, "large", 12), this.#text(6 * KIB));
    }
  }

  async #changeString(bucket: string) {
    const [a, b] = [this.#key(bucket, "v", 80), this.#key(bucket, "v", 80)];
    const [tagged, other] = [this.#key(bucket, "{t}", 6), this.#key(bucket, "{t}x", 6)];
    const counter = this.#key(bucket, "n", 6);
    const script = "return redis.call('SET', KEYS[2], (redis.call('GET', KEYS[1]) or '') .. '!')";
    const commands = [
      ["DEL", a],
      ["APPEND", a, "+"],
      ["APPEND", tagged, this.#text(4)],
      ["SET", a, this.#text(9), "NX"],
      ["SET", a, this.#text(9), "XX", "PXAT", FAR_MS + this.#count],
      ["INCRBY", counter, 3],
      ["RENAME", tagged, other],
      ["RENAME", a, b],
      ["COPY", a, `${b}c`, "REPLACE"],
      ["EVAL", script, 2, tagged, other],
      ["EVAL", script, 2, a, b],
    ];
    const command = commands[this.random.below(commands.length + 1)];
    if (command !== undefined) return this.#write(bucket, ...command);
    // The client's writes belong to a session.
    await this.client.bucket(bucket).increment(counter);
    this.#wrote(counter);
  }

  async #changeCollection(bucket: string, type: string) {
    const key = this.#key(bucket, type, 2);
    const members = Array.from({ length: this.random.chance(0.7) ? 25 : 2 }, () => this.#text(200));
    if (type === "l") await this.#write(bucket, "RPUSH", key, ...members);
    if (type === "l") await this.#write(bucket, "LMOVE", key, this.#key(bucket, type, 2), "LEFT", "RIGHT");
    if (type === "s") await this.#write(bucket, "SADD", key, ...members);
    if (type === "z") await this.#write(bucket, "ZADD", key, ...members.flatMap((member, at) => [at, member]));
    if (type === "x") await this.#write(bucket, "XADD", key, "*", "text", members.join());
    if (type !== "h") return;
    await this.#write(bucket, "HSET", key, "first", 1, ...members.flatMap((member) => [member, 1]));
    await this.#write(bucket, "HPEXPIREAT", key, FAR_MS + this.#count, "FIELDS", 1, "first");
  }

  /** The unique index and the ledger refuse some of these writes. */
  async #changeDocuments() {
    const { random } = this;
    const person = { email: `${random.below(40)}@example.com`, place: [random.below(9), 1], text: this.#text(60) };
    await this.#write("people", "SET", this.#key("people", "v", 40), JSON.stringify(person));
    await this.#write("ledger", "SET", this.#key("ledger", "v", 200), this.#text(60));
  }

  async #transfer() {
    const keys = [this.#key("spread", "n", 6), this.#key("moved", "n", 6), `ledger:t:${this.#count++}`];
    await this.server.database.transaction(async (transaction) => {
      for (const key of keys) {
        const bucket = transaction.bucket(key.split(":")[0]);
        await bucket.put(key, ((await bucket.get(key)) ?? 0) + 1);
      }
    });
    this.#wrote(...keys);
  }

  async #write(bucket: string, ...words) {
    await this.must("USE", bucket);
    await this.must(...words);
    this.#wrote(...words.filter((word) => String(word).startsWith(`${bucket}:`)));
  }

  #wrote(...keys: string[]) {
    for (const key of keys) this.writtenMs.set(key, Date.now() + 1);
  }

  #key(bucket: string, type: string, count: number): string {
    return `${bucket}:${type}:${this.random.below(count)}`;
  }

  #text(length: number): string {
    return `${this.#count++}.${this.random.u32()}-`.padEnd(length, "abc");
  }
}

export async function readModel(database): Promise<Model> {
  const model: Model = { keys: new Map(), buckets: new Map(), roots: new Map() };
  for (const info of await database.buckets.list()) {
    const { name } = info;
    const bucket = database.bucket(name, { codec: bytes });
    if (/^([1-9]|1\d)$/.test(name)) continue;
    const indexes = (await database.bucket(name).indexes.list()).map(({ name, state }) => [name, state]);
    model.buckets.set(name, shown([info, indexes, await bucket.schemas.list()]));
    if (info.integrity) model.roots.set(name, shown((await bucket.root()).root));
    // A generated bucket must also lead each key to its shard, which a scan does not show.
    const strings = name.startsWith("salvaged-") ? [] : await Array.fromAsync(bucket.scan({ versions: true }));
    const scanned = new Map(strings.map((entry) => [entry.key, entry]));
    const read = async ({ key }) => {
      const past = info.historyMs ? shown(await Array.fromAsync(bucket.versions(key)).catch(String)) : "";
      model.keys.set(key, { bucket: name, content: await contentOf(bucket, key, scanned.get(key)), past });
    };
    await Promise.all((await Array.fromAsync(bucket.scan({ keysOnly: true }))).map(read));
  }
  return model;
}

/** Throws if the key does not exist. */
async function contentOf(bucket, key: string, scanned): Promise<string> {
  const type = key.split(":")[1];
  const [command, ...words] = READS[type] ?? [];
  const { version, expiresAt } = (!command && scanned) || (await bucket.metadata(key));
  const value = command ? await bucket.call(command, key, words) : (scanned?.value ?? (await bucket.get(key)));
  const fields = type === "h" ? await bucket.call("HPEXPIRETIME", key, ["FIELDS", 1, "first"]) : null;
  return `${version} ${expiresAt?.getTime()} ${shown([value, fields])}`;
}

function shown(value: unknown): string {
  if (value instanceof Uint8Array) return String(Bun.hash(value));
  if (value === null || typeof value !== "object" || value instanceof Date) return String(value?.valueOf());
  const items = Array.isArray(value) ? value.map(shown) : Object.entries(value).map(shown);
  return `[${items.join()}]`;
}

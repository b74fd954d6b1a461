/**
 * The connection of `import` and `restore` to one bucket. Writes go through sessions (session-writer.ts). Reads use
 * RESP and are simply repeated at the next target.
 *
 * A Redis server can be the target too. It has no sessions, so a write whose answer is lost is not repeated there.
 */
import { type Reply, replyText, textsOf } from "../resp/reply.ts";
import type { Argument } from "../resp/request.ts";
import { CLOSED, mayPass, RespClient } from "../resp/resp-client.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { withRetries } from "../../env/retries.ts";
import { CommandWriter } from "../export/collection-commands.ts";
import { CollectionDigest } from "../export/collection-parts.ts";
import { answerOf, readCollection, requestOf } from "../export/collection-reader.ts";
import type { KeyWrite } from "../export/key-entry.ts";
import { type LinkOptions, SessionWriter } from "./session-writer.ts";
import type { SendRound } from "./rounds.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import type { Request } from "../resp/connection.ts";
import type { Target } from "../../client/target.ts";

const FIRST_BUCKET = "0";
/** By default a node runs so many commands of a connection at once. More reads are divided among connections. */
const READS_PER_CONNECTION = 1024;
const CONNECTIONS_MAX = 8;
/** Every key would get these errors. */
const OF_LOGIN: ReadonlySet<string> = new Set(["NOAUTH", "WRONGPASS", "NOPERM"]);

/** Identifies the destination. A cluster that was created again, or a bucket that was emptied, lacks earlier keys. */
export interface Destination {
  /** Null if the server does not report it. */
  readonly database: string | null;
  /** The id changes when the bucket is emptied. Null if the bucket does not exist, or the id is not reported. */
  readonly bucketId: number | null;
}

export class KeyLink implements AsyncDisposable {
  readonly #options: LinkOptions;
  readonly #closing = new AbortController();
  readonly #client: RespClient;
  /** The further connections for reads, by their place and target. */
  readonly #readers = new Map<string, RespClient>();
  readonly #commands = new CommandWriter();
  /** Resolves to null for a server without sessions. */
  #writer: Promise<SessionWriter | null> | null = null;

  /** Connects at the first call. */
  constructor(options: Omit<LinkOptions, "signal">) {
    this.#options = { ...options, signal: this.#closing.signal };
    this.#client = new RespClient(options);
  }

  /** The target that has answered the last read, or is tried next. */
  get target(): Target {
    return this.#client.targets[0]!;
  }

  /** For each key, null if it was written, or the reason of its refusal. */
  readonly write = async (writes: readonly KeyWrite[]): Promise<readonly (string | null)[]> => {
    const writer = await this.#sessions();
    if (writer !== null) return writer.write(writes).catch(throwRefusal);
    const commands = writes.map((write) => commandsOf(write, this.#commands));
    const replies = (await this.#exchange(commands.flat(), false)).values();
    return writes.map(({ piece }, i) => {
      const error = commands[i]!.map(() => replies.next().value!).find((reply) => reply.kind === "error");
      return typeof piece?.part === "string"
        ? piece.part
        : error === undefined
          ? null
          : `${error.code} ${error.message}`;
    });
  };

  /** The replies to commands that are safe to repeat. */
  async read(commands: readonly Request[]): Promise<readonly Reply[]> {
    const count = Math.max(READS_PER_CONNECTION, Math.ceil(commands.length / CONNECTIONS_MAX));
    const parts = Map.groupBy(commands, (_, i) => Math.floor(i / count));
    return (await Promise.all(Array.from(parts, ([place, part]) => this.#exchange(part, true, place)))).flat();
  }

  /** Throws NO_BUCKET if the bucket does not exist. It uses a link without a bucket, because USE could create it. */
  async requireBucket(): Promise<void> {
    const { bucket } = this.#options;
    if (bucket === null) return;
    await using link = new KeyLink({ ...this.#options, bucket: null });
    const [names] = await link.read([["BUCKET", "LIST"]]);
    if (names?.kind !== "array" || textsOf(names).includes(bucket)) return;
    // The list also omits a bucket in which the user has no right. This question throws that refusal.
    await link.read([["BUCKET", "INFO", bucket]]);
    throw new EnvelopeError("NO_BUCKET", `no such bucket '${bucket}'`);
  }

  async destination(): Promise<Destination> {
    const info = await this.#text("INFO", "envelopedb");
    const bucketId = (await (await this.#sessions())?.bucketId().catch(throwRefusal)) ?? null;
    return { database: /^database_id:(\w+)/m.exec(info)?.[1] ?? null, bucketId };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    for (const client of [this.#client, ...this.#readers.values()]) client.close();
    // A failure to connect has reached the call that waited for it.
    await (await this.#writer?.catch(() => null))?.close();
  }

  #sessions(): Promise<SessionWriter | null> {
    this.#writer ??= this.#openWriter().catch(throwRefusal);
    return this.#writer;
  }

  async #openWriter(): Promise<SessionWriter | null> {
    if (!(await this.#text("INFO", "server")).includes("envelopedb_version:")) return null;
    const bucket = this.#options.bucket ?? (await this.#defaultBucket());
    return SessionWriter.open({ ...this.#options, targets: [...this.#client.targets] }, bucket, () => this.#serverMs());
  }

  async #serverMs(): Promise<number> {
    const [time] = await this.read([["TIME"]]);
    if (time?.kind === "error") throw refusal(`${time.code} ${time.message}`);
    const [seconds, micros] = textsOf(time!);
    return Number(seconds) * 1000 + Number(micros) / 1000;
  }

  /** A user may have a bucket of their own, in which RESP connections start. */
  async #defaultBucket(): Promise<string> {
    if (this.#client.targets[0]?.login === null) return FIRST_BUCKET;
    const [user] = await this.read([["USER", "INFO", await this.#text("ACL", "WHOAMI")]]);
    const fields = textsOf(user!);
    const at = fields.findIndex((field, i) => i % 2 === 0 && field === "bucket");
    return (at >= 0 && fields[at + 1]) || FIRST_BUCKET;
  }

  /** Empty if the server does not know the command. */
  async #text(...command: Argument[]): Promise<string> {
    const [reply] = await this.read([command]);
    return reply?.kind === "error" ? "" : (replyText(reply!) ?? "");
  }

  /** The connection at a `place` above 0 gets one attempt. After any failure there, the first connection takes over. */
  async #exchange(commands: readonly Request[], isRepeatable: boolean, place = 0): Promise<readonly Reply[]> {
    const open = (): RespClient => new RespClient({ ...this.#options, targets: [this.target] });
    const reader = place === 0 ? null : this.#readers.getOrInsertComputed(`${place} ${this.target.address}`, open);
    const replies =
      (reader && (await this.#attempt(reader, commands, true).catch(() => null))) ??
      (await withRetries(this.#options, () => this.#attempt(this.#client, commands, isRepeatable)));
    for (const reply of replies) {
      if (reply.kind === "error" && OF_LOGIN.has(reply.code)) throw refusal(`${reply.code} ${reply.message}`);
    }
    return replies;
  }

  /** Throws an error that `withRetries` repeats only if no command can take effect after its repetition. */
  async #attempt(client: RespClient, commands: readonly Request[], isRepeatable: boolean): Promise<readonly Reply[]> {
    const connection = await client.connection();
    const replies = await connection.pipeline(commands).catch((cause: EnvelopeError) => {
      if (isRepeatable || cause.code !== "UNKNOWN_OUTCOME") throw cause;
      throw new EnvelopeError("IO", `${cause.message}, and this server cannot recognize a repeated write`);
    });
    const passing = replies.find(mayPass);
    if (passing?.kind !== "error") return replies;
    connection.close(CLOSED);
    throw new EnvelopeError("UNAVAILABLE", `${passing.code} ${passing.message}`);
  }
}

function commandsOf({ key, value, expiryMs, command, piece }: KeyWrite, collections: CommandWriter): Request[] {
  if (piece !== undefined) {
    const { part } = piece;
    if (typeof part !== "string") return collections.commandsOf(key, expiryMs, { ...piece, part });
    return [[piece.index > 0 ? "DEL" : "EXISTS", key]];
  }
  if (value === null) return [["DEL", key]];
  if (command !== undefined) return [[command, key, value]];
  return [expiryMs === 0 ? ["SET", key, value] : ["SET", key, value, "PXAT", String(expiryMs)]];
}

function refusal(reason: string): EnvelopeError {
  return new EnvelopeError("INVALID_ARGUMENT", `the server refuses: ${reason}`);
}

/** A missing right gets the same error and exit code in both protocols. */
function throwRefusal(cause: unknown): never {
  if (!(cause instanceof EnvelopeError)) throw cause;
  if (cause.code === "UNAUTHENTICATED") throw refusal(`NOAUTH ${cause.message}`);
  throw cause.code === "FORBIDDEN" ? refusal(`NOPERM ${cause.message}`) : cause;
}

// `--verify` compares each key with the stored one: the value byte for byte, and the expiry within a second.
// A collection is compared by its digest when its last piece has come.

const EXPIRY_SLACK_MS = 1_000;
const NO_EXPIRY = -1;
const NO_KEY = -2;

/** For each key, how the server's entry differs from it, or null. */
export function differences(link: KeyLink): SendRound<string | null> {
  let digest = new CollectionDigest();
  return async (round) => {
    const ask = (requests: readonly Request[]): Promise<readonly Reply[]> => link.read(requests).catch(throwWithRight);
    const replies = await ask([
      ...round.map(({ key, piece }) => [piece === undefined ? "GET" : "TYPE", key]),
      ...round.map(({ key }) => ["PEXPIRETIME", key]),
    ]);
    // Redis before 7.0 only tells the time that is left.
    const isRelative = replies.at(-1)?.kind === "error";
    const expiries = isRelative ? await ask(round.map(({ key }) => ["PTTL", key])) : replies.slice(round.length);
    const since = isRelative ? Date.now() : 0;
    return Promise.all(
      round.map(async (entry, i) => {
        const [{ key, value, piece }, stored] = [entry, replies[i]!];
        const isEqual = stored.kind === "bytes" && value !== null && equalBytes(stored.bytes, value);
        if (piece === undefined) return difference(entry, stored, isEqual, expiries[i]!, since);
        if (typeof piece.part === "string") return piece.part;
        if (piece.index === 0) digest = new CollectionDigest();
        digest.add(piece.part);
        if (!piece.isLast) return null;
        const [expected, { type }] = [digest.value, piece.part];
        const isSame = replyText(stored) === type && (await storedDigest(link, key, type)) === expected;
        return difference(entry, stored, isSame, expiries[i]!, since);
      }),
    );
  };
}

async function storedDigest(link: KeyLink, key: Uint8Array, type: string): Promise<string | null> {
  const ask = async (name: string, ...args: string[]) => answerOf((await link.read([requestOf(name, key, args)]))[0]!);
  const digest = new CollectionDigest();
  for await (const part of readCollection({ ask, nowMs: Date.now }, type)) {
    if (typeof part === "string") return null;
    digest.add(part);
  }
  return digest.value;
}

function throwWithRight(cause: unknown): never {
  if (!(cause instanceof EnvelopeError && cause.message.includes("NOPERM"))) throw cause;
  throw new EnvelopeError(cause.code, `${cause.message} (verifying needs the right read)`);
}

function difference(entry: KeyWrite, stored: Reply, isEqual: boolean, expiry: Reply, since: number): string | null {
  const { expiryMs, expirySlackMs = 0 } = entry;
  for (const reply of [stored, expiry]) if (reply.kind === "error") return `${reply.code} ${reply.message}`;
  const slackMs = EXPIRY_SLACK_MS + expirySlackMs;
  const ms = Number(replyText(expiry));
  if (stored.kind === "null" || ms === NO_KEY) {
    return expiryMs !== 0 && expiryMs <= Date.now() + EXPIRY_SLACK_MS ? null : "missing";
  }
  if (!isEqual) return "different";
  const storedMs = ms === NO_EXPIRY ? 0 : since + ms;
  const isSame = storedMs === 0 || expiryMs === 0 ? storedMs === expiryMs : Math.abs(storedMs - expiryMs) <= slackMs;
  return isSame ? null : `its expiry is ${shownExpiry(storedMs)} instead of ${shownExpiry(expiryMs)}`;
}

function shownExpiry(ms: number): string {
  // The latest expiries are beyond the range of Date.
  return ms === 0 ? "never" : (new Date(ms).toJSON() ?? String(ms));
}

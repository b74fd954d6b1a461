/**
 * Reads the keys of etcd 3.4 or later through its JSON gateway, all at one revision. A key with a lease expires when
 * the lease would without renewal. A position is the cluster's id, the revision and the next key.
 */
import { z } from "zod";
import { concatBytes, plainBytes } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { outcomeOf } from "../../../env/retries.ts";
import type { KeyEntry } from "../../export/key-entry.ts";
import { pemOptions } from "../../resp/connection.ts";
import { type KeyBatch, type KeySource, LOGIN_ADVICE, type SourceAddress, type SourceOptions } from "./key-source.ts";

const TIMEOUT_MS = 30_000;
/** etcd limits a page only in keys, so the limit follows the size of the last page. */
const PAGE_KEYS_MIN = 8;
const PAGE_KEYS_MAX = 2_048;
const PAGE_BYTES = 4 * 1024 * 1024;
/** etcd rounds the time of a lease down to seconds. */
const LEASE_STEP_MS = 1_000;
const ZERO = Uint8Array.of(0);
/** Status codes of gRPC. */
const OUT_OF_RANGE = 11;
const UNAUTHENTICATED = 16;

const RANGE = z.object({
  header: z.object({ cluster_id: z.string().default(""), revision: z.string() }),
  kvs: z
    .array(z.object({ key: z.string(), value: z.string().default(""), lease: z.string().default("0") }))
    .default([]),
  more: z.boolean().default(false),
  count: z.string().default("0"),
});
const LEASE = z.object({ TTL: z.string().default("0") });
const LOGIN = z.object({ token: z.string() });
const V2_KEYS = z.object({ node: z.object({ nodes: z.array(z.unknown()).min(1) }) });
const REFUSAL = z.object({ code: z.int(), message: z.string() });

export class EtcdSource implements KeySource {
  readonly name: string;
  readonly #address: SourceAddress;
  readonly #options: SourceOptions;
  /** The range of keys, in base64. */
  readonly #first: string;
  readonly #end: string;
  #token: string | null = null;
  #cluster = "";
  #revision = "";
  #keyCount = 0;

  private constructor(address: SourceAddress, options: SourceOptions) {
    const { prefix } = options;
    this.name = address.name;
    this.#address = address;
    this.#options = options;
    this.#first = (prefix.length === 0 ? ZERO : prefix).toBase64();
    // A prefix is UTF-8, so its last byte is below 0xff.
    this.#end = (prefix.length === 0 ? ZERO : prefix.with(-1, prefix.at(-1)! + 1)).toBase64();
  }

  static async open(address: SourceAddress, options: SourceOptions): Promise<KeySource> {
    if (address.path !== "") {
      const advice = "choose keys with --prefix; a file has to be downloaded first";
      throw new EnvelopeError("INVALID_ARGUMENT", `${address.name}: an etcd endpoint has no path (${advice})`);
    }
    const source = new EtcdSource(address, options);
    if (address.user !== "") await source.#logIn();
    const { header, count } = await source.#range({ count_only: true });
    source.#cluster = header.cluster_id;
    source.#revision = header.revision;
    source.#keyCount = Number(count);
    await source.#refuseVersion2();
    return source;
  }

  async whyStale(position: string): Promise<string | null> {
    const [cluster, revision] = position.split(":");
    if (cluster !== this.#cluster) return "it is another etcd cluster";
    const counted = await outcomeOf(this.#range({ count_only: true, revision }), ["HISTORY_GONE"]);
    return counted instanceof EnvelopeError ? `revision ${revision} is gone` : null;
  }

  async *batches(position: string | null): AsyncGenerator<KeyBatch> {
    const [, revision = this.#revision, first = this.#first] = position?.split(":") ?? [];
    let key = first;
    for (let limit = PAGE_KEYS_MIN; ; ) {
      const { kvs, more } = await this.#range({ key, revision, limit });
      const expiries = await this.#expiries(new Set(kvs.map(({ lease }) => lease)));
      const entries: KeyEntry[] = kvs.map((found) => ({
        key: plainBytes(Buffer.from(found.key, "base64")),
        value: plainBytes(Buffer.from(found.value, "base64")),
        expiryMs: expiries.get(found.lease) ?? 0,
        expirySlackMs: LEASE_STEP_MS,
      }));
      const last = entries.at(-1);
      if (last === undefined) return;
      key = concatBytes([last.key, ZERO]).toBase64();
      yield { entries, problems: [], position: `${this.#cluster}:${revision}:${key}` };
      if (!more) return;
      const byteCount = entries.reduce((sum, { value }) => sum + value.length, 1);
      const fitting = Math.floor((limit * PAGE_BYTES) / byteCount);
      limit = Math.max(PAGE_KEYS_MIN, Math.min(2 * limit, fitting, PAGE_KEYS_MAX));
    }
  }

  fraction(keyCount: number): number {
    return keyCount / Math.max(1, this.#keyCount);
  }

  close(): void {}

  /** The API v2 has a store of its own, which the API v3 does not show. */
  async #refuseVersion2(): Promise<void> {
    if (!V2_KEYS.safeParse(await this.#fetch("v2/keys", null)).success) return;
    const what = `${this.name} has keys of the API v2, which cannot be imported`;
    const advice =
      "convert those that you need with etcdctl migrate of etcd 3.4, and start etcd with --enable-v2=false";
    throw new EnvelopeError("INVALID_ARGUMENT", `${what}: ${advice}`);
  }

  /** A lease that has ended has a negative time, so its keys have expired. */
  async #expiries(leases: ReadonlySet<string>): Promise<ReadonlyMap<string, number>> {
    const expiries = new Map<string, number>();
    for (const ID of leases) {
      if (ID === "0") continue;
      const { TTL } = await this.#call("lease/timetolive", { ID }, LEASE);
      expiries.set(ID, Date.now() + LEASE_STEP_MS * (Number(TTL) + 1));
    }
    return expiries;
  }

  #range(fields: object): Promise<z.infer<typeof RANGE>> {
    return this.#call("kv/range", { key: this.#first, range_end: this.#end, ...fields }, RANGE);
  }

  async #logIn(): Promise<void> {
    const { user: name, password } = this.#address;
    this.#token = null;
    this.#token = (await this.#call("auth/authenticate", { name, password }, LOGIN)).token;
  }

  async #call<Answer>(path: string, body: object, schema: z.ZodType<Answer>, mayLogIn = true): Promise<Answer> {
    const answer = await this.#fetch(`v3/${path}`, body);
    const refusal = REFUSAL.safeParse(answer).data;
    if (refusal === undefined) {
      const parsed = schema.safeParse(answer);
      if (parsed.success) return parsed.data;
      throw new EnvelopeError("PROTOCOL", `${this.name} does not answer as the client port of etcd 3.4 or later does`);
    }
    if (refusal.code === UNAUTHENTICATED && this.#token !== null && mayLogIn) {
      await this.#logIn();
      return this.#call(path, body, schema, false);
    }
    const message = `${this.name}: ${refusal.message}`;
    if (/auth|user name|permission/.test(refusal.message)) {
      throw new EnvelopeError("BAD_CREDENTIALS", `${message} (${LOGIN_ADVICE})`);
    }
    throw new EnvelopeError(refusal.code === OUT_OF_RANGE ? "HISTORY_GONE" : "UNAVAILABLE", message);
  }

  /** GET without a body, otherwise POST. Null if the answer is not JSON. */
  async #fetch(path: string, body: object | null): Promise<unknown> {
    const { host, isTls } = this.#address;
    try {
      const response = await fetch(`${isTls ? "https" : "http"}://${host}/${path}`, {
        ...(body === null ? {} : { method: "POST", body: JSON.stringify(body) }),
        headers: this.#token === null ? {} : { authorization: this.#token },
        redirect: "manual",
        signal: AbortSignal.timeout(TIMEOUT_MS),
        tls: pemOptions(this.#options.tls),
      });
      return JSON.parse(await response.text());
    } catch (cause) {
      if (cause instanceof SyntaxError) return null;
      throw new EnvelopeError("UNAVAILABLE", `${this.name} cannot be reached: ${(cause as Error).message}`);
    }
  }
}

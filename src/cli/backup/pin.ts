/** A moment that is pinned in the log of every shard. Any node, and any later leader, can read the rows as of it. */
import { type Reply, replyText } from "../resp/reply.ts";
import { decodePage, decodeRows, HAS_PAGES, type Row, type RowPlace } from "../../core/reports/backup-row-format.ts";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { ClusterLink } from "../resp/cluster-link.ts";
import { outcomeOf } from "../../env/retries.ts";
import { pageSpaceOf } from "../../core/companions.ts";

/** The pin of a killed process ends after this time. */
const LEASE_MS = 300_000;
const RENEW_MS = 20_000;
const PROBES_AT_ONCE = 256;
const STAMP_DIGITS = 16;

export class Pin implements AsyncDisposable {
  readonly token: string;
  readonly stamp: string;
  readonly #link: ClusterLink;
  readonly #timer: ReturnType<typeof setInterval>;
  #renewal: Promise<unknown> = Promise.resolve();
  #keptMs: number | null;

  /** Renews the pin until it is disposed. Then it is released, unless it is kept for `keptMs` more. */
  constructor(link: ClusterLink, token: string, keptMs: number | null = null) {
    this.#keptMs = keptMs;
    this.token = token;
    this.stamp = token.slice(0, STAMP_DIGITS);
    this.#link = link;
    // If renewals fail for too long, the next read reports it.
    this.#timer = setInterval(() => {
      this.#renewal = outcomeOf(this.#renew());
    }, RENEW_MS);
  }

  /** `keepsLater`: the shards also keep every later version, for the archive. */
  static async take(link: ClusterLink, keepsLater: boolean): Promise<Pin> {
    const reply = await link.command("BACKUP", "PIN", String(LEASE_MS), ...(keepsLater ? ["KEEPLATER"] : []));
    return new Pin(link, replyText(reply) ?? "");
  }

  /** The pin outlives this object by `leaseMs`, unless it is released. Throws HISTORY_GONE. */
  async keep(leaseMs: number): Promise<void> {
    this.#keptMs = leaseMs;
    await this.#renewal;
    await this.#renew();
  }

  /** If this fails, the lease ends the pin. */
  async release(): Promise<void> {
    await outcomeOf(this.#link.command("BACKUP", "RELEASE", this.token));
  }

  /**
   * For each bucket, and for the space of its pages if it has any, the shards in which `rows` may find some. This saves
   * a round trip for each empty one.
   */
  async shardsOf(buckets: readonly number[], since: Pin | null): Promise<ReadonlyMap<number, readonly number[]>> {
    const { shardCount } = this.#link;
    const shards = [...Array(shardCount).keys()];
    const found = new Map<number, number[]>();
    for (const rest = [...buckets]; rest.length > 0; ) {
      const asked = rest.splice(0, Math.ceil(PROBES_AT_ONCE / shardCount));
      const flags = bytesOf(
        await this.#link.command("BACKUP", "PROBE", this.token, since?.token ?? "-", ...asked.map(String)),
      );
      for (const [at, bucket] of asked.entries()) {
        const used = shards.filter((shard) => flags[at * shardCount + shard] !== 0);
        const withPages = used.filter((shard) => (flags[at * shardCount + shard]! & HAS_PAGES) !== 0);
        found.set(bucket, used);
        if (withPages.length > 0) found.set(pageSpaceOf(bucket), withPages);
      }
    }
    return found;
  }

  /** The keys of a bucket in one shard, or with `since` the versions written after that pin. */
  async *rows(shard: number, bucket: number, since: Pin | null): AsyncGenerator<readonly Row[]> {
    const request = ["BACKUP", "READ", this.token, since?.token ?? "-", String(shard), String(bucket)];
    const ask = (place: RowPlace | null) =>
      outcomeOf(this.#link.command(...request, ...(place === null ? [] : [place.key, String(place.beforeMs)])));
    let asked: ReturnType<typeof ask> | null = ask(null);
    try {
      while (asked !== null) {
        const reply = await asked;
        if (reply instanceof EnvelopeError) throw reply;
        const { rows, next } = decodePage(bytesOf(reply));
        asked = next === null ? null : ask(next);
        yield decodeRows(rows, "a page of a backup");
      }
    } finally {
      await asked;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await this.#renewal;
    if (this.#keptMs === null) await outcomeOf(this.#link.once(["BACKUP", "RELEASE", this.token]));
  }

  #renew(): Promise<unknown> {
    return this.#link.command("BACKUP", "RENEW", this.token, String(this.#keptMs ?? LEASE_MS));
  }
}

function bytesOf(reply: Reply): Uint8Array {
  if (reply.kind === "bytes") return plainBytes(reply.bytes);
  throw new EnvelopeError("PROTOCOL", `the server answered BACKUP with ${reply.kind}`);
}

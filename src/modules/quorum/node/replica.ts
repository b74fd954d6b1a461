/**
 * Executes the requests of coordinators and sweeps on this node's local shard (replica-frame-format.ts). It accepts
 * only requests of its own epoch of the ring, and only versions that were made recently. Main thread only.
 */
import { unreachable } from "../../../core/assert.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import { SYNC } from "../../../core/durability.ts";
import type { NodeId } from "../../../core/ids.ts";
import { type Stamp, stampMs } from "../../../core/stamp.ts";
import { CommandType } from "../../../record/command-format.ts";
import {
  hasClientStamp,
  headerOf,
  isVersion,
  purgeTimeIn,
  stampIn,
  valueIn,
} from "../../../record/quorum-version-format.ts";
import { type Done, errorResult, OK, type ScanEntry } from "../../../record/result.ts";
import type { Waiter } from "../../../cluster/api/request.ts";
import { MedianTime } from "../../../cluster/peers/median-time.ts";
import type { LocalShard } from "./local-shard.ts";
import { PurgeMarks } from "./purge-marks.ts";
import { isTimely, type QuorumHost, SKEW_MS_MAX } from "./quorum-host.ts";
import {
  type Ask,
  AskKind,
  COMPARISON,
  HASHES,
  SCAN,
  digestOf,
  reservationIn,
  SWEEP_PAGE,
  versionHash,
} from "./replica-frame-format.ts";
import { ALL_PARTITIONS, type Ring, type RingBucket } from "../../../cluster/members/token-ring.ts";
import { AskedAccount } from "./value-accounts.ts";

/** The sender gets this node's ring before this answer, if that ring is the newer one. */
const OTHER_EPOCH = errorResult("FENCED", "it has another epoch of the ring");
const OTHER_TIME = errorResult(
  "UNAVAILABLE",
  "the request is over three hours old, or the clocks differ by over an hour",
);
const LACKING = errorResult("CORRUPTION", "it has lost data of the bucket, and other owners have not restored it yet");
const UNCOUNTED = errorResult("UNKNOWN_OUTCOME", LACKING.message);
const MALFORMED = errorResult("PROTOCOL", "the request is malformed");
/** The receiver of a comparison reads this many pages at most. The sender then sends more than necessary. */
const COMPARED_PAGES_MAX = 4;

export class Replica {
  readonly time: MedianTime;
  readonly marks: PurgeMarks;
  readonly #node: QuorumHost;
  readonly #local: LocalShard;

  constructor(node: QuorumHost, local: LocalShard) {
    this.#node = node;
    this.#local = local;
    this.time = new MedianTime(node, SKEW_MS_MAX);
    this.marks = new PurgeMarks(node, local);
  }

  /** Keeps this node's view of its peers' clocks and marks up to date. */
  tick(): void {
    this.time.tick();
    this.marks.tick();
  }

  /** A stamp far ahead comes from a wrong clock, and must not spread to other keys. */
  observe({ clock }: RingBucket, stamp: Stamp, nowMs: number): void {
    if (stampMs(stamp) <= nowMs + SKEW_MS_MAX) clock.observe(stamp.high, stamp.low);
  }

  /** The bytes of the request may change after the call. */
  serve(from: NodeId, ask: Ask, waiter: Waiter, tag: number): void {
    const ring = this.#node.ring.current;
    const bucket = ring?.epoch === ask.epoch ? ring.buckets.get(ask.bucket) : undefined;
    if (bucket === undefined) return waiter.resolve(tag, OTHER_EPOCH);
    const { lackingIds } = this.#local;
    if (lackingIds.size > 0 && lackingIds.has(bucket.id)) {
      if (ask.kind === AskKind.get || ask.kind === AskKind.summary || ask.kind === AskKind.scan)
        return waiter.resolve(tag, LACKING);
      if (ask.kind === AskKind.merge) return this.#merge(ring!, bucket, ask, uncounted(waiter), tag);
    }
    switch (ask.kind) {
      case AskKind.merge:
      case AskKind.fill:
        return this.#merge(ring!, bucket, ask, waiter, tag);
      case AskKind.get:
        return this.#get(bucket, ask, waiter, tag);
      case AskKind.summary:
        return this.#local.summarize(bucket.id, ask.key, waiter, tag);
      case AskKind.scan:
        return this.#scan(bucket, ask, (result) => waiter.resolve(tag, result));
      case AskKind.compare:
        return this.#compare(from, bucket, ask, (result) => waiter.resolve(tag, result));
      default:
        unreachable(ask.kind);
    }
  }

  #get({ id }: RingBucket, { key, body, account }: Ask, waiter: Waiter, tag: number): void {
    const reservationBytes = reservationIn(body);
    if (reservationBytes === null) return this.#local.get(id, key, waiter, tag, { account });
    const asked = new AskedAccount(reservationBytes, waiter);
    this.#local.get(id, key, asked, tag, { account: asked });
  }

  #merge({ layout }: Ring, bucket: RingBucket, { key, body, madeMs }: Ask, waiter: Waiter, tag: number): void {
    const { id, name } = bucket;
    const nowMs = this.#node.environment.clock.wallMs();
    if (!isVersion(body)) return waiter.resolve(tag, MALFORMED);
    if (!isTimely(madeMs, nowMs)) return waiter.resolve(tag, OTHER_TIME);
    if (!hasClientStamp(body)) this.observe(bucket, stampIn(body), nowMs);
    // Moves and purges rely on what other replicas have confirmed, so only a single node may answer before its sync.
    const durability = layout.holders.length === 1 ? this.#node.catalog.ref(name).settings.durability : SYNC;
    const expiryMs = purgeTimeIn(body);
    if (expiryMs !== 0) this.marks.raise();
    this.#local.write({ type: CommandType.merge, bucket: id, key, value: body, expiryMs, durability }, waiter, tag);
  }

  #scan(bucket: RingBucket, { body }: Ask, done: Done): void {
    const scan = decodeWhole(SCAN, new Uint8Array(body));
    if (scan === null) return done(MALFORMED);
    const { partition, keysOnly, ...range } = scan;
    this.#local.scan({ ...range, bucket: bucket.id }, (page) => {
      if (page.kind === "error") return done(page);
      const entries: ScanEntry[] = [];
      for (const entry of page.entries) {
        const { key, value } = entry;
        if (partition === ALL_PARTITIONS || bucket.partitionOf(key) === partition)
          entries.push(keysOnly ? { key, expiryMs: valueIn(value).length, value: headerOf(value) } : entry);
        else if (page.isCut && entry === page.entries.at(-1)) entries.push({ key, expiryMs: 0, value: EMPTY_BYTES });
      }
      done({ kind: "entries", entries, isCut: page.isCut });
    });
  }

  #compare(from: NodeId, bucket: RingBucket, { key, body, madeMs }: Ask, done: Done): void {
    // A sender with a wrong clock would go on to purge values that have not expired.
    if (!isTimely(madeMs, this.#node.environment.clock.wallMs())) return done(OTHER_TIME);
    const comparison = decodeWhole(COMPARISON, new Uint8Array(body));
    if (comparison === null) return done(MALFORMED);
    const scan = {
      bucket: bucket.id,
      lower: { key: new Uint8Array(key), isInclusive: true },
      upper: { key: comparison.last, isInclusive: true },
      entriesMax: COMPARED_PAGES_MAX * SWEEP_PAGE.entriesMax,
      bytesMax: COMPARED_PAGES_MAX * SWEEP_PAGE.bytesMax,
    };
    this.#local.scan(scan, (page) => {
      if (page.kind === "error") return done(page);
      const hashes = page.entries.map((entry) => versionHash(entry, comparison.seed));
      const common = hashes.filter((_, place) => {
        const partition = bucket.partitionOf(page.entries[place]!.key);
        return (
          bucket.owners.includes(partition, from) &&
          bucket.owners.present[partition]!.includes(this.#node.identity.nodeId)
        );
      });
      done(digestOf(common) === comparison.digest ? OK : { kind: "bytes", bytes: encodeWhole(HASHES, hashes) });
    });
  }
}

/** A replica that has lost data may not know the version that wins over a write, so it must not confirm the write. */
function uncounted(waiter: Waiter): Waiter {
  return { resolve: (tag, result) => waiter.resolve(tag, result.kind === "error" ? result : UNCOUNTED) };
}

/**
 * This node's part of all quorum buckets: a shard whose only voter is the node itself. It has the log, tables and
 * compactions of any other shard, and is driven by the same turns. It has no lane, so gossip, placement, moments and
 * forwarding do not see it. A node opens it when it first sees a ring. Main thread only.
 */
import { summaryOf } from "../../../record/quorum-version-format.ts";
import { SUMMARY_QUERY } from "../../../keys/query.ts";
import { collectIfDue, noteWork } from "../../../core/bytes/allocation.ts";
import type { ScanRequest } from "../../../bridge/shard-protocol.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { slabCopy } from "../../../core/bytes/slab-bytes.ts";
import { SYNC } from "../../../core/durability.ts";
import { HINT_BUCKET } from "../../../core/ids.ts";
import { type ReadAccount, UNCHARGED } from "../../../core/memory-pool.ts";
import { awaited, runAll, type Waiting } from "../../../core/waiting.ts";
import type { Clock } from "../../../env/clock.ts";
import type { Environment } from "../../../env/environment.ts";
import { type CommandType, rangeOf } from "../../../record/command-format.ts";
import { type EntriesResult, type ErrorResult, errorResult, type Result } from "../../../record/result.ts";
import { resultOf, type Waiter, waiterOf } from "../../../cluster/api/request.ts";
import { NO_BYTES, Write } from "../../../cluster/api/write.ts";
import type { ShardGroup } from "../../../cluster/group/shard-group.ts";
import type { ReplicaReadOptions } from "../../../cluster/reads/read-batch.ts";

/** Buckets of the local shard that only this node uses. The catalog gives out no id from 17 to 63. */
export const LocalBucket = { hints: HINT_BUCKET, purgeMarks: 18 } as const;

/** Omitted fields mean all keys with their values, in ascending order. */
export type LocalScan = Partial<Omit<ScanRequest, "type" | "asOf">> &
  Pick<ScanRequest, "bucket" | "entriesMax" | "bytesMax">;

/** A command of the local shard. Its durability is `sync` if it is omitted. */
export interface LocalWrite {
  readonly type: CommandType;
  readonly bucket: number;
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  /** A time of this node's own clock. */
  readonly expiryMs?: number;
  readonly durability?: number;
}

/** An entry of a page leaves as much garbage as this many bytes of messages. */
const ENTRY_WORK_BYTES = 128;
const NOT_OPEN = errorResult("UNAVAILABLE", "its local shard is not open");
const WHOLE_BUCKET = { prefix: EMPTY_BYTES, lower: null, upper: null, isReverse: false, keysOnly: false } as const;

interface GetOptions {
  readonly query?: Uint8Array;
  readonly account?: ReadAccount | undefined;
}

export class LocalShard {
  /** Null until it is opened. */
  group: ShardGroup | null = null;
  /** The buckets in which it has lost data (local-damage.ts). */
  lackingIds: ReadonlySet<number> = new Set();
  readonly #write = new Write();
  readonly #clock: Clock;

  constructor({ clock }: Environment) {
    this.#clock = clock;
  }

  /** Whether it is about to accept operations. */
  get isStarting(): boolean {
    const { group } = this;
    return group === null || (!group.accepting && !group.isStopped);
  }

  /** The caller may reuse the bytes after the call. */
  write(command: LocalWrite, waiter: Waiter, tag: number): void {
    const { type, bucket, key, value = EMPTY_BYTES, expiryMs = 0, durability = SYNC } = command;
    const write = this.#write.set(type, rangeOf(key), rangeOf(value), 0, expiryMs === 0 ? 0 : this.#shardMs(expiryMs));
    write.bucket = bucket;
    write.durability = durability;
    const outcome = this.group?.admission?.write(write, waiter, tag) ?? NOT_OPEN;
    // The reused object must not keep a long value alive.
    write.set(type, NO_BYTES, NO_BYTES);
    if (typeof outcome !== "number") waiter.resolve(tag, outcome);
  }

  /** The read sees every write that has been answered. Result: version or nil. */
  get(bucket: number, key: Uint8Array, waiter: Waiter, tag: number, { query, account }: GetOptions = {}): void {
    const admission = this.group?.admission ?? null;
    const read = { bucket, key: rangeOf(key), metadataOnly: false, query };
    const refusal = admission === null ? NOT_OPEN : admission.get(read, this.#options(0, account), waiter, tag);
    if (refusal !== null) waiter.resolve(tag, refusal);
  }

  /** Like `get`, but the value stays where it lies. Result: bytes, the summary of the version; or nil. */
  summarize(bucket: number, key: Uint8Array, waiter: Waiter, tag: number): void {
    // The row cache answers with the version itself.
    const summarizer = waiterOf((result) =>
      waiter.resolve(
        tag,
        result.kind === "version" ? { kind: "bytes", bytes: summaryOf(rangeOf(result.value)) } : result,
      ),
    );
    this.get(bucket, key, summarizer, 0, { query: SUMMARY_QUERY });
  }

  /** The page also shows the writes that are still under way. The scan must own its bytes. */
  scan(scan: LocalScan, done: (page: EntriesResult | ErrorResult) => void): void {
    const admission = this.group?.admission ?? null;
    if (admission === null) return done(NOT_OPEN);
    const read = { type: "scan", asOf: null, ...WHOLE_BUCKET, ...scan } as const;
    const waiter = waiterOf((result) => {
      // A sweep has no client whose traffic would make the thread collect its garbage.
      if (result.kind === "entries") noteWork(result.entries.length * ENTRY_WORK_BYTES);
      collectIfDue();
      done(result as EntriesResult | ErrorResult);
    });
    const refusal = admission.read({ kind: "read", read }, this.#options(this.group!.openIndex), waiter, 0);
    if (refusal !== null) waiter.resolve(0, refusal);
  }

  /** Reads the page behind a key, or the first one. The page owns its bytes. */
  *page(scan: LocalScan, after: Uint8Array | null): Waiting<EntriesResult | ErrorResult> {
    const lower = after && { key: after, isInclusive: false };
    return yield* awaited((done) =>
      this.scan({ ...scan, lower }, (page) => done(page.kind === "error" ? page : ownedPage(page))),
    );
  }

  /** Proposes the commands together, and waits for their results. */
  writeAll(commands: readonly LocalWrite[]): Waiting<readonly Result[]> {
    return runAll(commands.map((command) => resultOf((waiter, tag) => this.write(command, waiter, tag))));
  }

  /**
   * The shard judges expiry by the cluster's time, which never goes back. So it stays ahead for long after a leader's
   * clock was wrong, and would make the shard forget tombstones and hints too early.
   */
  #shardMs(ownMs: number): number {
    return ownMs + Math.max(0, (this.group?.admission?.readingMs() ?? 0) - this.#clock.wallMs());
  }

  /** The coordinator of a scan holds its account, and a sweep reads a few pages at a time. */
  #options(minIndex: number, account: ReadAccount = UNCHARGED): ReplicaReadOptions {
    return { minIndex, requester: this.group!.self, proof: "round", account };
  }
}

export function ownedPage(page: EntriesResult): EntriesResult {
  if (page.isOwned === true) return page;
  const entries = page.entries.map(({ key, expiryMs, value }) => ({
    key: slabCopy(key),
    expiryMs,
    value: slabCopy(value),
  }));
  return { ...page, entries };
}

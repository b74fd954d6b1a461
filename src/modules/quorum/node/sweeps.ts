/**
 * The sweep walks over all keys of this node, in pages and at a set rate (page-sweep.ts). It repairs other
 * owners, fills new ones, and purges tombstones. One begins at every interval, and whenever owners may have come to
 * differ: after the start, when a peer connects or is lost, when a hint is dropped, and in each phase of a move. Main
 * thread only.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import type { EndedSweep, QuorumFigures } from "../../../core/reports/quorum-report.ts";
import { TransferWindow } from "../../../core/transfer-window.ts";
import { run, runAll, type Waiting } from "../../../core/waiting.ts";
import type { Result, ScanEntry } from "../../../record/result.ts";
import type { Layout } from "../../../record/system/ring-format.ts";
import { SWEEP_PAGE } from "./replica-frame-format.ts";
import { PageSweep, type SweepParts } from "./page-sweep.ts";
import { paceMs, pause } from "./quorum-host.ts";

/** A sweep that missed a connected member is repeated after this time. A member that connects causes one anyway. */
const RETRY_MS = 5_000;
/** How often a phase of a move abandons a sweep. Later ones run to their end, for the sake of the other owners. */
const ABANDONED_MAX = 3;
const ABANDONED_RETRY_MS = 1_000;
/** A single node has nothing to repair, and first sweeps after this time to purge tombstones. */
const FIRST_ALONE_MS = 60_000;
/** A page with differences takes two round trips, so on a long link up to this many are swept at once. */
const PAGES_AT_ONCE_MAX = 8;

/** Consecutive pages of a bucket. */
interface Pages {
  readonly pages: readonly (readonly ScanEntry[])[];
  readonly end: "more" | "last" | "failed";
}

interface Pass {
  readonly number: number;
  readonly layout: Layout;
  /** Whether it runs at the rate of moves. */
  readonly isUrgent: boolean;
  /** The count of dropped hints at its beginning. */
  readonly dropCount: number;
  missed: ReadonlySet<NodeId>;
  keyCount: number;
  isAbandoned: boolean;
}

export class Sweeps {
  /** See QuorumFigures. */
  sweptLayout = 0;
  readonly #parts: SweepParts;
  /** Holds the pages beyond the first, and their copies for the other owners. */
  readonly #account: MemoryAccount;
  #pass: Pass | null = null;
  #begunCount = 0;
  #last: EndedSweep | null = null;
  #wholeMs: number | null = null;
  /** The monotonic time of the last whole sweep or of the first tick, and the dropped hints that it has made up for. */
  #ageFromMs: number | null = null;
  #sweptDropCount = 0;
  /** The layout in which the last sweep began, and the monotonic time at which it ended. */
  #begunLayout = 0;
  #endedMs: number;
  #dueMs = Number.POSITIVE_INFINITY;
  #isRequested = false;
  #abandonedCount = 0;

  constructor(parts: SweepParts) {
    this.#parts = parts;
    this.#account = parts.node.memory.open("request");
    this.#endedMs = this.#nowMs;
  }

  get figures(): QuorumFigures["sweeps"] {
    return {
      begunCount: this.#begunCount,
      keyCount: this.#pass?.keyCount ?? null,
      last: this.#last,
      wholeMs: this.#wholeMs,
      wholeAgeMs: Math.round(this.#nowMs - (this.#ageFromMs ?? this.#nowMs)),
      intervalMs: this.#parts.limits.sweepIntervalMs,
      unsweptDrops: this.#parts.counts.hintsDropped - this.#sweptDropCount,
    };
  }

  /** Makes a sweep begin within this time, or after the running one. */
  dueIn(ms: number): void {
    this.#dueMs = Math.min(this.#dueMs, this.#nowMs + ms);
  }

  /** Begins a sweep at the rate of moves, instead of the running one. */
  request(): void {
    this.#isRequested = true;
  }

  tick(layout: Layout): void {
    this.#ageFromMs ??= this.#nowMs;
    if (this.#pass !== null || this.#parts.local.isStarting) return;
    const isNew = layout.number !== this.#begunLayout;
    if (isNew) this.dueIn(layout.phase === "settled" && layout.hosts.length === 1 ? FIRST_ALONE_MS : 0);
    if (isNew) this.#abandonedCount = 0;
    this.#begunLayout = layout.number;
    if (!this.#isRequested && this.#nowMs < Math.min(this.#dueMs, this.#endedMs + this.#parts.limits.sweepIntervalMs))
      return;
    const isUrgent = this.#isRequested || layout.phase !== "settled";
    const dropCount = this.#parts.counts.hintsDropped;
    this.#pass = {
      number: ++this.#begunCount,
      layout,
      isUrgent,
      dropCount,
      missed: new Set(),
      keyCount: 0,
      isAbandoned: false,
    };
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#isRequested = false;
    run(this.#sweep(this.#pass));
  }

  get #nowMs(): number {
    return this.#parts.node.environment.clock.monotonicMs();
  }

  /**
   * A move needs a sweep that misses no member, and the first page often misses a new node that is still opening its
   * local shard. Finishing that sweep would double the time of the move.
   */
  #abandonIfFutile(pass: Pass): void {
    if (pass.layout.phase === "settled" || this.#abandonedCount === ABANDONED_MAX) return;
    pass.isAbandoned = pass.missed.size > 0 && [...pass.missed].every((id) => this.#parts.links.canAsk(id));
    if (pass.isAbandoned) this.#abandonedCount += 1;
  }

  #isOvertaken({ layout, isAbandoned }: Pass): boolean {
    return isAbandoned || this.#isRequested || this.#parts.node.ring.current?.layout.number !== layout.number;
  }

  /** A bucket that is created meanwhile needs no sweep for a move, because all its writes go to the new owners. */
  *#sweep(pass: Pass): Waiting {
    const { node, links } = this.#parts;
    for (const id of [...node.ring.current!.buckets.keys()]) yield* this.#sweepBucket(pass, id);
    this.#pass = null;
    if (this.#isOvertaken(pass)) return this.dueIn(pass.isAbandoned ? ABANDONED_RETRY_MS : 0);
    const endedMs = node.environment.clock.wallMs();
    const missed = [...pass.missed];
    this.#endedMs = this.#nowMs;
    this.#last = {
      number: pass.number,
      endedMs,
      keyCount: pass.keyCount,
      missed: missed.map((id) => node.members.nameOf(id) ?? String(id)),
    };
    if (missed.some((id) => links.canAsk(id))) this.dueIn(RETRY_MS);
    if (missed.length > 0) return;
    this.#wholeMs = endedMs;
    this.#ageFromMs = this.#nowMs;
    this.#sweptDropCount = pass.dropCount;
    this.sweptLayout = pass.layout.number;
  }

  *#sweepBucket(pass: Pass, id: number): Waiting {
    const { node, limits, counts } = this.#parts;
    const bytesMax = Math.min(PAGES_AT_ONCE_MAX * SWEEP_PAGE.bytesMax, node.settings.inflightBytesMax);
    const window = new TransferWindow(SWEEP_PAGE.bytesMax, bytesMax);
    for (let after: Uint8Array | null = null, isCut = true; isCut && !this.#isOvertaken(pass); ) {
      const ring = node.ring.current!;
      const bucket = ring.buckets.get(id);
      if (bucket === undefined) return;
      const beganMs = this.#nowMs;
      const sweep = new PageSweep(this.#parts, ring, bucket, pass.missed);
      const { sentKeys } = counts;
      let count = Math.floor(window.bytes / SWEEP_PAGE.bytesMax);
      while (!this.#account.keepWindow((count - 1) * SWEEP_PAGE.bytesMax * bucket.owners.replicas)) count -= 1;
      const { pages, end }: Pages = yield* this.#readPages(id, after, count);
      yield* runAll(pages.map((page) => sweep.run(page)));
      this.#account.keepWindow(0);
      // Digests alone say nothing about the bandwidth.
      if (counts.sentKeys > sentKeys) window.answered(this.#nowMs - beganMs);
      // The peers may have refused the pages for their epoch, so they are swept again.
      if (node.ring.current !== ring) continue;
      pass.missed = sweep.missed;
      if (end === "failed") return void sweep.missed.add(node.identity.nodeId);
      const entries = pages.flat();
      pass.keyCount += entries.length;
      counts.sweptKeys += entries.length;
      after = entries.at(-1)?.key ?? null;
      isCut = end === "more";
      this.#abandonIfFutile(pass);
      const rate = pass.isUrgent ? limits.moveBytesPerSecond : limits.sweepBytesPerSecond;
      yield* pause(node, beganMs + paceMs(entries, rate) - this.#nowMs);
    }
  }

  *#readPages(bucket: number, after: Uint8Array | null, count: number): Waiting<Pages> {
    const pages: (readonly ScanEntry[])[] = [];
    while (pages.length < count) {
      const page: Result = yield* this.#parts.local.page({ bucket, ...SWEEP_PAGE }, pages.at(-1)?.at(-1)?.key ?? after);
      if (page.kind !== "entries") return { pages, end: "failed" };
      pages.push(page.entries);
      if (!page.isCut) return { pages, end: "last" };
    }
    return { pages, end: "more" };
  }
}

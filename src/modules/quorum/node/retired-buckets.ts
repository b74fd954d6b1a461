/**
 * The end of dropped and emptied quorum buckets on this node. A node that is cut off keeps serving such a bucket, and
 * discards its writes when it gets the newer ring. So the others report that node until it has confirmed the ring, and
 * the node itself counts the discarded keys before it fences the bucket in its local shard. Main thread only.
 */
import { SYSTEM_BUCKET } from "../../../core/ids.ts";
import type { UnconfirmedDrop } from "../../../core/reports/quorum-report.ts";
import { stampMs } from "../../../core/stamp.ts";
import { run, type Waiting } from "../../../core/waiting.ts";
import { CommandType } from "../../../record/command-format.ts";
import { changeStampIn, isVersion, stampIn } from "../../../record/quorum-version-format.ts";
import { type EntriesResult, type ErrorResult, isError } from "../../../record/result.ts";
import { fenceKey } from "../../../record/system/catalog-format.ts";
import type { Drop } from "../../../record/system/ring-format.ts";
import { encodeFence } from "../../../cluster/catalog/fence-set.ts";
import type { LocalShard } from "./local-shard.ts";
import { SWEEP_PAGE } from "./replica-frame-format.ts";
import { pause, type QuorumHost } from "./quorum-host.ts";

/** The argument is the id of a bucket. The answer is the node's `Drop`, or false. */
const DROP_TOPIC = "drop";
/** A node that hears of a drop within this time has only discarded writes that were concurrent with it. */
const PROMPT_MS = 250;
/** After a partition, the connections to the peers come back one by one. */
const ASK_PAUSE_MS = 500;
const ASKS_MAX = 6;

export class RetiredBuckets {
  readonly #node: QuorumHost;
  readonly #local: LocalShard;
  #isBusy = false;
  /** The bucket that has been counted. Its fence may need several attempts, for example on a full disk. */
  #countedId = 0;

  constructor(node: QuorumHost, local: LocalShard) {
    this.#node = node;
    this.#local = local;
    node.questions.serve(DROP_TOPIC, (id) => node.ring.drops.find((drop) => drop.id === id) ?? false);
  }

  get unconfirmed(): readonly UnconfirmedDrop[] {
    const { ring, members } = this.#node;
    return ring.drops
      .map(({ name, awaited }) => ({ bucket: name, nodes: awaited.flatMap((id) => members.nameOf(id) ?? []) }))
      .filter(({ nodes }) => nodes.length > 0);
  }

  tick(): void {
    const [id] = this.#node.ring.retiredIds;
    if (id === undefined || this.#isBusy || this.#local.isStarting) return;
    this.#isBusy = true;
    run(this.#retire(id), () => {
      this.#isBusy = false;
    });
  }

  /** After the fence, compactions remove the keys. */
  *#retire(id: number): Waiting {
    const { ring } = this.#node;
    const drop = ring.drops.find((one) => one.id === id);
    if (drop !== undefined && id !== this.#countedId) yield* this.#logDiscarded(drop);
    this.#countedId = id;
    const fence = { type: CommandType.fence, bucket: SYSTEM_BUCKET, key: fenceKey(id), value: encodeFence(id) };
    if (!(yield* this.#local.writeAll([fence])).some(isError)) ring.retiredIds.delete(id);
  }

  *#logDiscarded(drop: Drop): Waiting {
    const droppedMs = yield* this.#firstHeardMs(drop);
    if (drop.heardMs - droppedMs < PROMPT_MS) return;
    const keys = yield* this.#countWrittenSince(drop.id, droppedMs);
    if (keys === 0) return;
    this.#node.environment.log.warn("writes to a bucket that was already dropped or emptied are discarded", {
      bucket: drop.name,
      keys,
      since: new Date(droppedMs).toISOString(),
    });
  }

  /** When the first member heard of the drop, by this node's clock. It also takes over the others' confirmations. */
  *#firstHeardMs({ id, heardMs }: Drop): Waiting<number> {
    const { questions, ring, environment } = this.#node;
    let firstMs = heardMs;
    for (let askCount = 0; askCount < ASKS_MAX; askCount++) {
      const nodes = yield* questions.survey<Drop | false>(DROP_TOPIC, id);
      for (const { report, clockAheadMs } of nodes) {
        if (!report) continue;
        firstMs = Math.min(firstMs, report.heardMs - clockAheadMs);
        ring.confirmDrops((drop, node) => drop.id === id && !report.awaited.includes(node));
      }
      const isRecent = environment.clock.wallMs() - heardMs < ASKS_MAX * ASK_PAUSE_MS;
      if (!isRecent || nodes.every(({ problem }) => problem === null || problem === "outdated")) break;
      yield* pause(this.#node, ASK_PAUSE_MS);
    }
    return firstMs;
  }

  /** Deletions and changes of the expiry count too. A damaged table ends the count. */
  *#countWrittenSince(bucket: number, sinceMs: number): Waiting<number> {
    const isLate = (version: Uint8Array): boolean =>
      isVersion(version) && Math.max(stampMs(stampIn(version)), stampMs(changeStampIn(version))) >= sinceMs;
    let count = 0;
    let after: Uint8Array | null = null;
    for (;;) {
      const page: EntriesResult | ErrorResult = yield* this.#local.page({ bucket, ...SWEEP_PAGE }, after);
      if (page.kind === "error") return count;
      count += page.entries.filter(({ value }) => isLate(value)).length;
      after = page.entries.at(-1)?.key ?? null;
      if (!page.isCut || after === null) return count;
      yield* pause(this.#node, 1);
    }
  }
}

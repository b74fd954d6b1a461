/** Queues in a shard: the counts of their jobs. Nothing here influences the log. Shard thread. */
import { QUEUE_REPORT } from "../../bridge/queue-read-format.ts";
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { errorResult, type Result } from "../../record/result.ts";
import type { ModuleReads } from "../../shard/module-parts.ts";
import type { Recovered } from "../../shard/recovery.ts";
import type { ShardModule, ShardService } from "../../shard/shard-module.ts";
import { COUNTED_QUEUES_MAX, QueueTally } from "./shard/queue-tally.ts";

const TOO_MANY = errorResult(
  "TOO_LARGE",
  `jobs are counted only while at most ${COUNTED_QUEUES_MAX} queues of their bucket have any`,
);

export const QUEUES_IN_SHARD = {
  open: () => ({ commands: {} }),
  serve: ({ parts }) => new ShardQueues(parts),
} satisfies ShardModule;

class ShardQueues implements ShardService {
  readonly reads: Pick<ModuleReads, "queues"> = {
    queues: (read, nowMs, answering) => answering.run(() => this.#answer(read, nowMs)),
  };
  readonly dueInMs = Number.POSITIVE_INFINITY;
  /** By bucket, from its first read on. */
  readonly #tallies = new Map<number, QueueTally>();
  #parts: Recovered;

  constructor(parts: Recovered) {
    this.#parts = parts;
  }

  resume(): void {}

  step(): boolean {
    return false;
  }

  repaired(): void {
    for (const tally of this.#tallies.values()) tally.isSpoiled = true;
  }

  continueOn(parts: Recovered): void {
    this.#tallies.clear();
    this.#parts = parts;
  }

  close(): boolean {
    return true;
  }

  /** Throws CORRUPTION. */
  #answer({ bucket, queue }: ReadOf<"queues">, nowMs: number): Result {
    const { store, context } = this.#parts;
    for (const [id, tally] of this.#tallies) {
      if (!tally.isSpoiled && !context.fences.has(id)) continue;
      store.unobserve(id, tally);
      this.#tallies.delete(id);
    }
    store.undecided.checkBucket(bucket);
    const tally = this.#tallies.getOrInsertComputed(bucket, () => new QueueTally(store, bucket));
    const report = tally.report(queue && byteString(queue), nowMs);
    return report === null ? TOO_MANY : { kind: "bytes", bytes: encodeWhole(QUEUE_REPORT, report) };
  }
}

/**
 * The differences that this node has found and that are not yet known to be gone, one range of keys for each bucket of
 * a shard. A range shrinks when all replicas have compared equal in it. The list is in memory only: after a restart the
 * next comparison finds the differences again. Main thread only.
 */
import { compareBytes } from "../../core/bytes/bytes.ts";
import { companionKindOf, owningBucket } from "../../core/companions.ts";
import type { Difference } from "../../core/reports/comparison.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { comparePlaces, type KeyPlace } from "../../record/system/compare-format.ts";
import type { ComparedPage, DifferingKeys } from "./page-comparison.ts";
import type { CompareParts, Replicas } from "./replicas.ts";

const OPEN_MAX = 256;
/** The time after which a difference is compared again. */
const REPAIR_MS = 2_000;
const NO_MAJORITY_MS = 60_000;

interface Open extends DifferingKeys {
  dueMs: number;
}

export class Differences {
  /** All differences since the start. */
  foundCount = 0;
  readonly #node: CompareParts;
  readonly #replicas: Replicas;
  readonly #open = new Map<string, Open>();

  constructor(node: CompareParts, replicas: Replicas) {
    this.#node = node;
    this.#replicas = replicas;
  }

  get open(): readonly DifferingKeys[] {
    return [...this.#open.values()];
  }

  /** A difference that should be compared again now. */
  takeDue(): DifferingKeys | undefined {
    const nowMs = this.#node.time.monotonicMs();
    const due = this.#open.size === 0 ? undefined : this.#open.values().find(({ dueMs }) => dueMs <= nowMs);
    if (due !== undefined) due.dueMs = nowMs + NO_MAJORITY_MS;
    return due;
  }

  /** Takes the outcome of the page that begins at `from`. */
  note(shard: number, from: KeyPlace, { next, differences, unknown }: ComparedPage): void {
    for (const found of differences) this.#add(found);
    if (unknown.length > 0) return;
    for (const [name, open] of this.#open) {
      const { bucket, low, high } = open;
      const start = { bucket, key: low };
      const isInPage = open.shard === shard && comparePlaces(from, start) <= 0 && comparePlaces(start, next) < 0;
      if (!isInPage || differences.some((found) => found.bucket === bucket)) continue;
      if (comparePlaces(next, { bucket, key: high }) <= 0) this.#open.set(name, { ...open, low: next.key, dueMs: 0 });
      else {
        this.#open.delete(name);
        this.#node.environment.log.info("replicas agree again", { shard, bucket: this.describe(open).bucket });
      }
    }
  }

  describe({ shard, bucket, low, high, nodes, hasMajority }: DifferingKeys): Difference {
    const owner = owningBucket(bucket);
    return {
      shard,
      bucket: this.#node.catalog.list().find(({ id }) => id === owner)?.name ?? `(${owner})`,
      companion: companionKindOf(bucket)?.name ?? null,
      firstKey: showKey(low),
      lastKey: showKey(high),
      nodes: nodes.map((node) => this.#replicas.nameOf(node)),
      state: hasMajority ? "repairing" : "noMajority",
    };
  }

  #add(found: DifferingKeys): void {
    const name = `${found.shard}/${found.bucket}`;
    const known = this.#open.get(name);
    const low = known !== undefined && compareBytes(known.low, found.low) <= 0 ? known.low : found.low;
    const high = known !== undefined && compareBytes(known.high, found.high) >= 0 ? known.high : found.high;
    const dueMs = this.#node.time.monotonicMs() + (found.hasMajority ? REPAIR_MS : NO_MAJORITY_MS);
    if (known !== undefined || this.#open.size < OPEN_MAX) this.#open.set(name, { ...found, low, high, dueMs });
    if (low === known?.low && high === known.high && found.hasMajority === known.hasMajority) return;
    this.foundCount += 1;
    const { nodes, state, companion, ...place } = this.describe(found);
    const fields = { ...place, nodes: nodes.join(","), ...(companion === null ? {} : { companion }) };
    const { log } = this.#node.environment;
    if (state === "repairing") log.error("a replica differs from the majority and will be repaired", fields);
    else log.error("replicas differ without a majority; nothing is changed", fields);
  }
}

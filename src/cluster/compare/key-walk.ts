/**
 * Compares the keys of a shard page after page. A replica that repairs itself cannot be compared, so the walk waits for
 * it. Otherwise it would miss the replica's further differences. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type ErrorResult, isError } from "../../record/result.ts";
import type { KeyPlace } from "../../record/system/compare-format.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import { Differences } from "./differences.ts";
import { type ComparedPage, type DifferingKeys, PageComparison } from "./page-comparison.ts";
import type { CompareParts, Replicas } from "./replicas.ts";

/** The longest wait for a connected replica whose hashes are unknown, and the pause between two attempts. */
const WAIT_MS_MAX = 10_000;
const RETRY_MS = 250;

export interface WalkedPage extends ComparedPage {
  /** Differences that were found on the way, and are gone. */
  readonly repaired: readonly DifferingKeys[];
}

export class KeyWalk {
  readonly differences: Differences;
  /** The bytes of keys and values that this node has had compared. */
  byteCount = 0;
  readonly #node: CompareParts;
  readonly #pages: PageComparison;
  #paused: (() => void)[] = [];

  constructor(node: CompareParts, dispatcher: Dispatcher, replicas: Replicas) {
    this.#node = node;
    this.#pages = new PageComparison(node, dispatcher, replicas);
    this.differences = new Differences(node, replicas);
  }

  tick(): void {
    if (this.#paused.length > 0) for (const resume of this.#paused.splice(0)) resume();
  }

  /** Counts time by ticks, so that no work continues in a node that has stopped. */
  *pause(ms: number): Waiting {
    const untilMs = this.#node.time.monotonicMs() + ms;
    while (this.#node.time.monotonicMs() < untilMs) yield (resume) => void this.#paused.push(resume);
  }

  /** Compares the first page from `from` on and below `to`. It does not wait for the `excused` replicas. */
  *page(shard: number, from: KeyPlace, to: KeyPlace, excused: readonly NodeId[]): Waiting<WalkedPage | ErrorResult> {
    const { time, times, health } = this.#node;
    const untilMs = time.monotonicMs() + WAIT_MS_MAX * times.timeoutFactor;
    const found = new Map<number, DifferingKeys>();
    for (; ; yield* this.pause(RETRY_MS)) {
      const page = yield* this.#pages.compare(shard, from, to);
      const isLate = time.monotonicMs() >= untilMs;
      if (isError(page)) {
        // The leader hands over if it is the replica that differs.
        if (found.size === 0 || isLate) return page;
        continue;
      }
      this.differences.note(shard, from, page);
      for (const difference of page.differences) found.set(difference.bucket, difference);
      const isAwaited = (node: NodeId): boolean => health.isConnected(node) && !excused.includes(node);
      const isRepairing = page.differences.some(({ hasMajority }) => hasMajority);
      if (!isLate && (isRepairing || page.unknown.some(isAwaited))) continue;
      for (const part of page.parts) this.byteCount += part.byteCount;
      const isGone = ({ bucket, nodes }: DifferingKeys): boolean =>
        !page.differences.some((one) => one.bucket === bucket) && !nodes.some((node) => page.unknown.includes(node));
      const all = [...found.values()];
      return { ...page, differences: all.filter((one) => !isGone(one)), repaired: all.filter(isGone) };
    }
  }
}

/**
 * The wall clocks of a run with quorum buckets. Days pass when all clocks jump together, because simulating each second
 * would take too long. Monotonic clocks stay as they are, so the nodes see no timeout.
 */
import type { Random } from "../../core/random.ts";
import type { SimNode } from "../sim-node.ts";
import type { Stage } from "./fault-kinds.ts";

const HOUR_MS = 3_600_000;
/** Longer than the time for which a tombstone waits for its purge. */
export const DAY_MS = 25 * HOUR_MS;
/** Two clocks with this error differ by just under the hour that quorum buckets allow. */
const TOLERATED_ERROR_MS = 0.49 * HOUR_MS;
const WRONG_ERROR_MS = 48 * HOUR_MS;

export class Calendar {
  readonly #stage: Pick<Stage, "nodes" | "trace">;
  #passedMs = 0;

  constructor(stage: Pick<Stage, "nodes" | "trace">) {
    this.#stage = stage;
  }

  pass(ms: number): void {
    this.#stage.trace.note(`${ms / HOUR_MS} hours pass`);
    this.#passedMs += ms;
    for (const node of this.#stage.nodes) node.jumpClock(ms);
  }

  /** A tolerated error is often the largest one, because that tests the margins. */
  misadjust(node: SimNode, random: Random, isTolerated: boolean): void {
    const errorMs = isTolerated ? TOLERATED_ERROR_MS : WRONG_ERROR_MS;
    this.set(node, random.pick([-errorMs, errorMs, random.between(-errorMs, errorMs)]));
  }

  set(node: SimNode, errorMs = 0): void {
    node.jumpClock(this.#passedMs + errorMs - node.wallOffsetMs);
  }

  correctAll(): void {
    for (const node of this.#stage.nodes) this.set(node);
  }
}

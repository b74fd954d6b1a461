/**
 * How far the compactions of a tree are behind. That depends on its layout, and on whether its tables are read: level 0
 * may have more runs while they are not (compaction-leveled.ts). One thread.
 */
import { unreadLevel0Tables } from "./compaction-leveled.ts";
import { compactionDebt, excessRuns } from "./compaction-pick.ts";
import type { Layout } from "../layout.ts";
import type { TreeOptions } from "../../tree-options.ts";
import { at } from "../../../core/assert.ts";

/** Look-ups since the last flush from which on the tables count as read. */
export const LOOK_UPS_MIN = 4096;
/** A scan has to enter every run, so it counts as this many look-ups. */
export const SCAN_LOOK_UPS = 64;

/**
 * Large compactions need this many times the bytes of level 0 free: three for their output, the rest for other shards.
 */
const ROOM_FACTOR = 8;

export class CompactionUrgency {
  /** The tree's options, with the `level0Tables` that holds now. */
  options: TreeOptions;
  /** Estimate of the bytes that compactions have to rewrite until none is due. */
  debtBytes = 0;
  /** Number of runs above the limit at which a compaction becomes due. */
  excessRuns = 0;
  /** Whether reads would make a compaction due. */
  isDeferring = false;
  readonly #configured: TreeOptions;
  #lookUpCount = 0;
  #wasRead = false;
  #hasRoom = true;
  /** Runs that have gathered on purpose. They must not slow down writers when reads begin. */
  #permittedRuns = 0;

  constructor(options: TreeOptions) {
    this.options = options;
    this.#configured = options;
  }

  /** True if the tables count as read from now on: call `measure`. */
  noteLookUps(count: number): boolean {
    if (this.#lookUpCount >= LOOK_UPS_MIN) return false;
    this.#lookUpCount += count;
    return this.#lookUpCount >= LOOK_UPS_MIN;
  }

  noteFlush(): void {
    this.#wasRead = this.#lookUpCount >= LOOK_UPS_MIN;
    this.#lookUpCount = 0;
  }

  /** Call this before a pick. On a disk with little room nothing is deferred, and jobs stay small. */
  lookAtRoom(layout: Layout, freeBytes: () => number): void {
    const { level0Tables, level0TablesMax } = this.#configured;
    if (level0TablesMax === undefined || at(layout.levels, 0).length < level0Tables) return;
    this.#hasRoom = freeBytes() >= ROOM_FACTOR * at(layout.levelBytes, 0);
    this.measure(layout);
  }

  measure(layout: Layout): void {
    const configured = this.#hasRoom ? this.#configured : { ...this.#configured, level0TablesMax: undefined };
    const isRead = this.#wasRead || this.#lookUpCount >= LOOK_UPS_MIN;
    const mayWait = !isRead && configured.compaction === "leveled";
    const level0Tables = mayWait ? unreadLevel0Tables(layout, configured) : configured.level0Tables;
    const runCount = at(layout.levels, 0).length;
    this.isDeferring = runCount >= configured.level0Tables && runCount < level0Tables;
    this.#permittedRuns = Math.max(level0Tables, Math.min(this.#permittedRuns, runCount));
    this.options = { ...configured, level0Tables };
    this.debtBytes = compactionDebt(layout, this.options);
    this.excessRuns = excessRuns(layout, { ...configured, level0Tables: this.#permittedRuns });
  }
}

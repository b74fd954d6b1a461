/**
 * Saves term and vote, and repeats that while the disk is full. (Copy-on-write file systems need space even to
 * overwrite.) Only the newest state matters: main waits for it, and meanwhile sends nothing that depends on it. Shard
 * thread.
 */
import type { ShardReply, ShardRequest } from "../bridge/shard-protocol.ts";
import { isDiskFull } from "../core/errors.ts";
import type { Clock } from "../env/clock.ts";
import type { HardStateFile } from "../engine/wal/hard-state-file.ts";

type SaveRequest = Extract<ShardRequest, { type: "saveHardState" }>;

const RETRY_MS = 100;

export class HardStateSaves {
  readonly #file: HardStateFile;
  readonly #clock: Clock;
  readonly #reply: (reply: ShardReply) => void;
  #unsaved: SaveRequest | null = null;
  #retryAtMs = 0;

  constructor(file: HardStateFile, clock: Clock, reply: (reply: ShardReply) => void) {
    this.#file = file;
    this.#clock = clock;
    this.#reply = reply;
  }

  /** Milliseconds until the next attempt on a full disk. */
  get dueInMs(): number {
    if (this.#unsaved === null) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.#retryAtMs - this.#clock.monotonicMs());
  }

  /** Throws IO. */
  save(request: SaveRequest): void {
    this.#unsaved = request;
    this.#save(request);
  }

  /** Repeats a failed save when it is due. Throws IO. */
  retry(): void {
    if (this.#unsaved !== null && this.dueInMs === 0) this.#save(this.#unsaved);
  }

  /** Writes the saved state again, unless a newer one waits for room. Throws IO. */
  probe(): void {
    if (this.#unsaved === null) this.#write(this.#file);
  }

  #save({ term, vote }: SaveRequest): void {
    if (!this.#write({ term, vote })) return;
    this.#unsaved = null;
    this.#reply({ type: "hardStateSaved", term, vote });
  }

  /** False if the disk is full. */
  #write({ term, vote }: Pick<SaveRequest, "term" | "vote">): boolean {
    try {
      this.#file.save(term, vote);
      return true;
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      this.#retryAtMs = this.#clock.monotonicMs() + RETRY_MS;
      return false;
    }
  }
}

/**
 * The sent and the acknowledged entries of a simulated engine's log: the append requests of a life, in order, after a
 * log that is certain. After a crash the engine must restart with the log as it was after one of these requests, not
 * before the last acknowledged one. After a power cut it may lose everything since the last acknowledged request that
 * asked for a sync.
 *
 * An index has one content per term, so (index, term) of the last entry identifies such a state.
 */
import { stampMilliseconds } from "../../core/stamp.ts";
import { SYNC } from "../../core/durability.ts";
import { entryDurability } from "../../record/entry-format.ts";
import type { EngineEntry } from "./engine-command.ts";

type Entries = readonly EngineEntry[];

interface Append {
  readonly firstIndex: number;
  readonly entries: Entries;
  /** Whether one of its entries asks for a sync. */
  readonly isSynced: boolean;
  /** Number of secured requests when this one was sent, counted from the start of the life. */
  readonly securedBefore: number;
}

/** Which acknowledged entries may be missing. */
export type Tolerance =
  | "nothing"
  /** Entries that were acknowledged before they were synced. */
  | "what was not synced"
  /** Damage to bytes without a later proof cannot be distinguished from a torn write. */
  | "what was not proven";

export class EngineLog {
  /** All sent entries: index i is at position i − 1. */
  #sent: EngineEntry[] = [];
  /** The log before the first of `#appends`. */
  #base: EngineEntry[] = [];
  #appends: Append[] = [];
  /** Number of requests that were removed from `#appends`, because a later header proves them. */
  #provenCount = 0;
  /** Number of requests acknowledged in this life. */
  #acknowledgedCount = 0;
  /** Number of acknowledged requests up to the last one that asked for a sync. */
  #securedCount = 0;

  get sent(): Entries {
    return this.#sent;
  }

  get lastIndex(): number {
    return this.#sent.length;
  }

  /** Milliseconds of the newest stamp up to an index; 0 if there is none. */
  stampMsAt(index: number): number {
    for (let i = Math.min(index, this.#sent.length); i > 0; i--) {
      const { commands, stampHigh, stampLow } = this.#sent[i - 1]!;
      if (commands.length > 0) return stampMilliseconds(stampHigh, stampLow);
    }
    return 0;
  }

  /** Whether all sent entries have been acknowledged. */
  get isAcknowledged(): boolean {
    return this.#acknowledgedCount === this.#provenCount + this.#appends.length;
  }

  /** The last acknowledged entry that no acknowledged one supersedes. */
  get acknowledgedIndex(): number {
    let last = this.#base.length;
    for (const append of this.#appends.slice(0, this.#acknowledgedCount - this.#provenCount)) last = endOf(append);
    return last;
  }

  /** The lowest index of the requests that are not acknowledged; infinite if there is none. */
  get firstPendingIndex(): number {
    const pending = this.#appends.slice(this.#acknowledgedCount - this.#provenCount);
    return Math.min(...pending.map(({ firstIndex }) => firstIndex));
  }

  /** Consecutive entries; an index that exists supersedes the rest. */
  append(entries: Entries): void {
    const firstIndex = entries[0]?.index ?? 0;
    const isSynced = entries.some((entry) => entryDurability(entry.bytes) === SYNC);
    this.#appends.push({ firstIndex, entries, isSynced, securedBefore: this.#securedCount });
    this.#sent.length = firstIndex - 1;
    this.#sent.push(...entries);
  }

  /** The engine reports that its log is durable up to this entry. False if no sent log ends there. */
  acknowledge(lastIndex: number, lastTerm: number): boolean {
    for (let i = this.#acknowledgedCount - this.#provenCount; i < this.#appends.length; i++) {
      const last = this.#appends[i]?.entries.at(-1);
      if (last?.index !== lastIndex || last.term !== lastTerm) continue;
      this.#acknowledgedCount = this.#provenCount + i + 1;
      const secured = this.#appends.findLastIndex((append, j) => j <= i && append.isSynced);
      this.#securedCount = Math.max(this.#securedCount, this.#provenCount + secured + 1);
      this.#dropProven(this.#appends[i]?.securedBefore ?? 0);
      return true;
    }
    return false;
  }

  /** The sent log that ends at this entry and has everything that must not be missing; null if there is none. */
  stateEndingAt(lastIndex: number, lastTerm: number, tolerance: Tolerance): Entries | null {
    const counted = { nothing: this.#acknowledgedCount, "what was not synced": this.#securedCount };
    const least = tolerance === "what was not proven" ? 0 : counted[tolerance] - this.#provenCount;
    const state = this.#base.slice();
    for (let i = 0; i <= this.#appends.length; i++) {
      const isRight = state.length === lastIndex && (state.at(-1)?.term ?? 0) === lastTerm;
      if (isRight && i >= least) return state;
      const append = this.#appends[i];
      if (append === undefined) break;
      state.length = append.firstIndex - 1;
      state.push(...append.entries);
    }
    return null;
  }

  /** Begins a new life with the log that the engine has restored. */
  begin(entries: Entries): void {
    this.#sent = entries.slice();
    this.#base = entries.slice();
    this.#appends = [];
    this.#provenCount = 0;
    this.#acknowledgedCount = 0;
    this.#securedCount = 0;
  }

  #dropProven(count: number): void {
    for (; this.#provenCount < count; this.#provenCount++) {
      const append = this.#appends.shift();
      if (append === undefined) return;
      this.#base.length = append.firstIndex - 1;
      this.#base.push(...append.entries);
    }
  }
}

function endOf({ firstIndex, entries }: Append): number {
  return firstIndex + entries.length - 1;
}

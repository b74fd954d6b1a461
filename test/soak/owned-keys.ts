/** The model of keys that only one client writes, one request at a time. Null stands for an absent key. */
import type { Outcome } from "./run.ts";

/** Per key. A write that so many later unknown ones have followed is taken to be gone. */
const UNKNOWN_WRITES_MAX = 32;

export class OwnedKeys {
  readonly #keys = new Map<string, { last: string | null; unknown: (string | null)[] }>();

  wrote(key: string, value: string | null, { fate }: Outcome<unknown>): void {
    const state = this.#stateOf(key);
    if (fate === "done") state.last = value;
    if (fate === "unknown") state.unknown = [...state.unknown, value].slice(-UNKNOWN_WRITES_MAX);
  }

  /** The last acknowledged value, and those of unknown writes, which may take effect even after newer ones. */
  possible(key: string): readonly (string | null)[] {
    const { last, unknown } = this.#stateOf(key);
    return [last, ...unknown];
  }

  /** Whether a read may return this value. An unknown write takes effect once, so seeing it settles it. */
  saw(key: string, value: string | null): boolean {
    const state = this.#stateOf(key);
    if (value === state.last) return true;
    const place = state.unknown.indexOf(value);
    if (place < 0) return false;
    state.unknown.splice(place, 1);
    state.last = value;
    return true;
  }

  #stateOf(key: string) {
    return this.#keys.getOrInsert(key, { last: null, unknown: [] });
  }
}

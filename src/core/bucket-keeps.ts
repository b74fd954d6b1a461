/** The settings `history` and `changes` of a bucket: how long it keeps replaced versions and events. Any thread. */
import { parseDuration } from "./text/duration.ts";

/** 0: not at all. */
export interface BucketKeeps {
  readonly historyMs: number;
  readonly changesMs: number;
}

const DAY_MS = 86_400_000;
export const KEEP_MS_MAX = 36_500 * DAY_MS;

/** Milliseconds of a duration, of `on` or `true` (a day), or of `off` or `false`. Null if it is none of these. */
export function parseKeep(given: unknown): number | null {
  if (typeof given !== "string" && typeof given !== "number" && typeof given !== "boolean") return null;
  const word = String(given).toLowerCase();
  if (word === "on" || word === "true" || word === "yes") return DAY_MS;
  if (word === "off" || word === "false" || word === "no") return 0;
  const ms = parseDuration(word);
  return ms === null || ms > KEEP_MS_MAX ? null : ms;
}

/** The message for a value that `parseKeep` refuses. */
export function invalidKeep(setting: string): string {
  return `${setting} is a duration such as 90s, 15m, 12h or 7d, at most 36500d; 0 turns it off`;
}

/** Only the given fields. */
export function keepFields(historyMs?: number | null, changesMs?: number | null): Partial<BucketKeeps> {
  return { ...(historyMs == null ? {} : { historyMs }), ...(changesMs == null ? {} : { changesMs }) };
}

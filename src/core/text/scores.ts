/** Scores of sorted sets in replies and files. Commands parse theirs as C does, in keys/collections. Any thread. */

/** NaN for a text that is no score. */
export function scoreOfText(text: string): number {
  return text.trim() === "" ? Number.NaN : Number(text.replace(/^([+-]?)inf$/, "$1Infinity"));
}

/** Derives arguments for a command from its usage, so that a test of all commands needs no line for a new one. */

const WORDS: Record<string, string> = { "key-count": "2", numkeys: "2", unit: "km", path: "$", min: "(1", max: "(2" };

/** Leaves out what is optional, and takes the first of alternatives. A command that takes several keys gets two. */
export function sampleArguments(usage: string, keyAt: (index: number) => string, value = "1"): string {
  let keyCount = 0;
  let required = usage.replace(/<key> (\[<key> \.\.\.\]|\.\.\.)/, "<key> <key>");
  while (required.includes("[")) required = required.replace(/\[[^[\]]*\]/, "");
  return required
    .replace(/\|\S+|\.\.\./g, "")
    .replace(/<(key|new-key|source|destination|target)>/g, () => keyAt(keyCount++))
    .replace(/<([^>]+)>/g, (_, word) => (word === "value" ? value : (WORDS[word] ?? "1")))
    .replace(/ +/g, " ")
    .trim();
}

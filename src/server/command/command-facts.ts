/** Expands the short facts in a command's row into the metadata of COMMAND INFO and COMMAND DOCS. */
import type { CommandInfo, CommandKeys } from "./command-info.ts";

export interface CommandDetails {
  readonly group: string;
  readonly since: string;
  readonly complexity: string;
  readonly flags: readonly string[];
  /** Without the `@`. */
  readonly categories: readonly string[];
  readonly tips: readonly string[];
  readonly keySpecs: readonly KeySpec[];
}

/** Where keys stand in the arguments, and what happens to them. */
interface KeySpec {
  readonly flags: readonly string[];
  readonly notes: string | null;
  readonly first: number;
  /** Counted from the first one; −1: to the last argument. */
  readonly last: number;
  readonly step: number;
}

/** In the order in which Redis lists them. */
const CATEGORIES = words(
  "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking " +
    "dangerous connection transaction scripting",
);

export function detailsOf(entry: CommandInfo): CommandDetails {
  const [group = "envelopedb", since = "", complexity = ""] = words(entry.docs ?? "");
  const flags = words(entry.flags).filter((flag) => !flag.startsWith("@"));
  const [categories, tips] = [categoriesOf(entry, flags), words(entry.tips ?? "")];
  return { group, since, complexity, flags, categories, tips, keySpecs: keySpecsOf(entry) };
}

/** The categories that the row names, and those that Redis derives from the flags. */
function categoriesOf(entry: CommandInfo, flags: readonly string[]): string[] {
  const all = [...words(entry.flags), flags.includes("fast") ? "@fast" : "@slow"];
  if (entry.isWrite) all.push("@write");
  if (flags.includes("readonly") && entry.isScript !== true) all.push("@read");
  if (flags.includes("pubsub")) all.push("@pubsub");
  if (flags.includes("admin") && entry.docs !== undefined) all.push("@admin", "@dangerous");
  return CATEGORIES.filter((category) => all.includes(`@${category}`));
}

function keySpecsOf({ keys, keySpecs, isWrite, arity, subcommands }: CommandInfo): KeySpec[] {
  if (keySpecs === undefined && (keys[0] === 0 || subcommands.length > 0)) return [];
  const texts = (keySpecs ?? (isWrite ? "RW access update" : "RO access")).split("; ");
  // The channels of sharded pub/sub stand where keys would.
  const [first, end, step]: CommandKeys = keySpecs === "not_key" ? [1, arity < 0 ? -1 : 1, 1] : keys;
  return texts.map((text, place) => {
    const [, flags = "", notes] = /^([^(]*?)(?: \((.*)\))?$/.exec(text) ?? [];
    // All specifications but the last stand for one argument each.
    const last = place < texts.length - 1 ? 0 : end < 0 ? end : end - first - place;
    return { flags: words(flags), notes: notes ?? null, first: first + place, last, step };
  });
}

function words(text: string): string[] {
  return text === "" ? [] : text.split(" ");
}

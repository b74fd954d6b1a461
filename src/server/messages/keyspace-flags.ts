/** The value of Redis's setting `notify-keyspace-events`: one letter for each class of events. */

/** The classes that `A` stands for, and the other letters, in the order in which Redis shows them. */
const ALL_CLASSES = "g$lshzxetd";
const OTHERS = "nKEm";

/** Each letter once and in order, with `A` expanded. */
export function expandedFlags(flags: string): string {
  const given = flags.includes("A") ? flags + ALL_CLASSES : flags;
  return [...(ALL_CLASSES + OTHERS)].filter((letter) => given.includes(letter)).join("");
}

export function shownFlags(flags: string): string {
  return expandedFlags(flags).replace(ALL_CLASSES, "A");
}

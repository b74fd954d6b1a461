/** The text of the prompt's `help`: the server's commands, grouped by task, with the common tasks first. */

const COLUMNS_MAX = 80;
const OTHER = "Server and cluster";

/**
 * A word in lower case is a group of COMMAND DOCS. One in upper case is a command, or the part of its name before a
 * dot, and takes precedence, because Redis has no groups for the commands that it lacks.
 */
const TASKS = Object.entries({
  "Values and counters": "string ADD",
  "Keys and expiry": "generic RANGE",
  Buckets: "USE SELECT LIST BUCKET DBSIZE FLUSHDB FLUSHALL SWAPDB",
  "JSON and search": "JGET JSON FT",
  Hashes: "hash",
  Lists: "list",
  Sets: "set",
  "Sorted sets": "sorted-set",
  "Streams and messages": "stream pubsub",
  "Transactions and scripts": "transactions scripting BEGIN COMMIT ROLLBACK LOCK LOCKS",
  "Bits, estimates and places": "bitmap hyperloglog geo",
  "History and proofs": "SNAPSHOT VERSIONS TRUST ROOT PROVE LEDGER",
  Users: "AUTH USER ROLE TOKEN ACL",
  Connection: "connection READ WRITE HELP",
  [OTHER]: "",
}).map(([title, words]) => ({ title, words: words.split(" ") }));

/** `names` are in upper case. `groups` comes from COMMAND DOCS, whose names are in lower case. */
export function commandList(names: readonly string[], groups: ReadonlyMap<string, string>): string {
  const titleOf = (word = ""): string | undefined => TASKS.find(({ words }) => words.includes(word))?.title;
  const byTitle = Map.groupBy(
    names,
    (name) => titleOf(name.split(".")[0]) ?? titleOf(groups.get(name.toLowerCase())) ?? OTHER,
  );
  const lines: string[] = [];
  for (const { title } of TASKS.filter((task) => byTitle.has(task.title))) {
    lines.push(`${title}:`, " ");
    for (const name of byTitle.get(title)!) {
      if (lines.at(-1)!.length + name.length >= COLUMNS_MAX) lines.push(" ");
      lines[lines.length - 1] += ` ${name}`;
    }
  }
  return `${lines.join("\n")}\n\nhelp COMMAND explains one.`;
}

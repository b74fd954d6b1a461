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

export interface ListedCommand {
  /** In upper case. */
  readonly name: string;
  readonly group: string;
}

export function commandList(commands: readonly ListedCommand[]): string {
  const titleOf = (word: string): string | undefined => TASKS.find(({ words }) => words.includes(word))?.title;
  const byTitle = Map.groupBy(commands, ({ name, group }) => titleOf(name.split(".")[0]!) ?? titleOf(group) ?? OTHER);
  const lines: string[] = [];
  for (const { title } of TASKS.filter((task) => byTitle.has(task.title))) {
    lines.push(`${title}:`, " ");
    for (const { name } of byTitle.get(title)!) {
      if (lines.at(-1)!.length + name.length >= COLUMNS_MAX) lines.push(" ");
      lines[lines.length - 1] += ` ${name}`;
    }
  }
  return `${lines.join("\n")}\n\nhelp COMMAND explains one.`;
}

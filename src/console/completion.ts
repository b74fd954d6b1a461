/** Completes the name of a typed command from the server's table. */

export interface CommandHelp {
  /** One or two words, in capitals. */
  readonly name: string;
  readonly usage: string;
  readonly summary: string;
}

export interface Completion {
  /** The commands whose last word is being typed. */
  readonly matches: readonly CommandHelp[];
  /** The command that the line names so far. */
  readonly named: CommandHelp | undefined;
  /** The line with as much of the name as all matches share; null if that adds nothing. */
  readonly longer: string | null;
}

export function complete(commands: readonly CommandHelp[], line: string): Completion {
  const typed = line.trimStart().replace(/\s+/g, " ").toUpperCase();
  const matches = commands
    .filter(({ name }) => typed !== "" && name.startsWith(typed) && !name.includes(" ", typed.length))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const named = commands.findLast(({ name }) => `${typed} `.startsWith(`${name} `));
  // The names are sorted, so the first and the last one differ earliest.
  const [first, last] = [matches[0], matches.at(-1)].map((match) => (match === undefined ? "" : `${match.name} `));
  const differing = [...first!].findIndex((letter, i) => letter !== last![i]);
  const shared = differing < 0 ? first! : first!.slice(0, differing);
  return { matches, named, longer: shared.length > typed.length ? shared : null };
}

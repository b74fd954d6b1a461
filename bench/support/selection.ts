/** The option `--only`. */
import { InvalidArgumentError } from "commander";

/** A parser of patterns, separated by commas. A pattern is a name, its part before a hyphen, or a glob. */
export function selectionFrom(names: readonly string[]): (text: string) => string[] {
  return (text) =>
    text.split(",").flatMap((pattern) => {
      if (names.includes(pattern)) return [pattern];
      const glob = new Bun.Glob(pattern);
      const found = names.filter((name) => name.startsWith(`${pattern}-`) || glob.match(name));
      if (found.length > 0) return found;
      throw new InvalidArgumentError(`No row matches "${pattern}"; --list shows the rows.`);
    });
}

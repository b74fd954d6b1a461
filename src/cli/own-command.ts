/**
 * Determines how this program was started: from a checkout, from an installed package, or as the compiled program. So
 * it can start itself again in the same way, and hints contain a command that works for the reader.
 */
import { basename, dirname, sep } from "node:path";

const IS_COMPILED = import.meta.url.includes("/$bunfs/");
const IS_INSTALLED = import.meta.dir.includes(`${sep}node_modules${sep}`);

/** The arguments that start this program again in a new process. */
export function ownProcess(args: readonly string[]): string[] {
  return IS_COMPILED ? [process.execPath, ...args] : [process.execPath, Bun.main, ...args];
}

/** A command of this program as the user would type it. */
export function typedCommand(line: string): string {
  if (IS_COMPILED) return `${typedProgram()} ${line}`;
  return IS_INSTALLED ? `bunx envelopedb ${line}` : `npx bun run ${line}`;
}

function typedProgram(): string {
  const name = basename(process.execPath);
  if (Bun.which(name) === process.execPath) return name;
  return dirname(process.execPath) === process.cwd() ? `./${name}` : process.execPath;
}

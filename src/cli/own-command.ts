/**
 * Determines how this program was started: from a checkout, from an installed package, or as the compiled program. So
 * it can start itself again in the same way, and hints contain a command that works for the reader.
 */
import { realpathSync } from "node:fs";
import { basename, dirname, sep } from "node:path";
import { packageDirectory } from "../env/precompiled.ts";

const IS_COMPILED = Bun.isStandaloneExecutable;

/** The arguments that start this program again in a new process. */
export function ownProcess(args: readonly string[]): string[] {
  return IS_COMPILED ? [process.execPath, ...args] : [process.execPath, Bun.main, ...args];
}

/** A command of this program as the user would type it. */
export function typedCommand(line: string): string {
  if (IS_COMPILED) return `${typedProgram()} ${line}`;
  if (packageDirectory()?.includes(`${sep}node_modules${sep}`)) return `bunx envelopedb ${line}`;
  return isOnPath() ? `envelopedb ${line}` : `npx bun run ${line}`;
}

/** Quotes a word with blanks or other characters that a shell would interpret, such as a key command. */
export function shellWord(word: string): string {
  return /^[\w./:=,~@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Whether the command `envelopedb` is a link to this program, as in the Docker image. */
function isOnPath(): boolean {
  const found = Bun.which("envelopedb");
  return found !== null && realpathSync(found) === Bun.main;
}

function typedProgram(): string {
  const name = basename(process.execPath);
  if (Bun.which(name) === process.execPath) return name;
  return dirname(process.execPath) === process.cwd() ? `./${name}` : process.execPath;
}

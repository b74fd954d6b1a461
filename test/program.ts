/**
 * The command that starts this checkout's program in tests. It runs the source, unless `EDB_PROGRAM` names the single
 * program, which starts in a third of the processor time. `test:process` and `.ci/run` build it and set the variable.
 */
import { join, resolve } from "node:path";

const BUILT = process.env["EDB_PROGRAM"];

export const MAIN: string = join(import.meta.dir, "../src/main.ts");
export const SOURCE: readonly string[] = [process.execPath, MAIN];
export const PROGRAM: readonly string[] = BUILT ? [resolve(import.meta.dir, "..", BUILT)] : SOURCE;

/** The command that starts an executable, or an entry module with these options of Bun. */
export function commandOf(program: string, options: readonly string[] = []): string[] {
  return /\.[jt]s$/.test(program) ? [process.execPath, ...options, program] : [program];
}

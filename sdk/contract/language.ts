/** What the harness must know about a language. Each file in languages/ exports one of these as `language`. */
import { join } from "node:path";

export const ROOT = join(import.meta.dir, "../..");

export interface Command {
  readonly argv: readonly string[];
  /** Default: the root of the repository. */
  readonly cwd?: string;
  /** Variables besides those of the harness. */
  readonly env?: Readonly<Record<string, string>>;
}

/** `project` is a temporary directory of this language alone. It is empty before `install`. */
export interface Language {
  /** Programs that must be on the path. */
  readonly tools: readonly string[];
  /** Its JSON keeps integers of 64 bits. */
  readonly hasExactIntegers: boolean;
  /** Installs the driver from its folder, and builds the runner. Returns the command that starts the runner. */
  install(project: string): Promise<Command>;
  /** The formatter, linter, type checker and the driver's own tests, by name. Each must exit with code 0. */
  checks(project: string): Readonly<Record<string, Command>>;
  readonly readme?: {
    /** Relative to the root of the repository. */
    readonly path: string;
    /** The word after the backticks of an example. */
    readonly fence: string;
    /** Writes an example into the project, and returns the command that runs it. */
    example(code: string, project: string, number: number): Promise<Command>;
  };
}

const COMMAND_MS_MAX = 600_000;

/** Returns the standard output. Throws with all output if the exit code is not 0. */
export async function run({ argv, cwd = ROOT, env }: Command): Promise<string> {
  const options = { cwd, env: { ...process.env, ...env }, timeout: COMMAND_MS_MAX };
  const child = Bun.spawn([...argv], { ...options, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [output, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`${argv.join(" ")} ended with ${code}:\n${output}${errors}`);
  return output;
}

/** Runs the command line in a separate process, as users do. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROGRAM, SOURCE } from "../program.ts";

export interface Finished {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** A command reports its progress only if it runs for some seconds, so these lines depend on the machine's speed. */
export function withoutProgress(err: string): string {
  return err.replace(/^[^:\n]+: (\d+% )?[\d,]+ \w+, [\d,]+\/s(, .* left)?\n/gm, "");
}

export function spawnMain(args: readonly string[], env: Record<string, string> = {}, program = PROGRAM) {
  return Bun.spawn([...program, ...args], {
    stdin: "pipe",
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, ...env },
  });
}

export async function runMain(
  args: readonly string[],
  input: string | Uint8Array = "",
  env: Record<string, string> = {},
  program = PROGRAM,
): Promise<Finished> {
  const child = spawnMain(args, env, program);
  child.stdin.write(input);
  await child.stdin.end();
  const [out, err, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { code, out, err: withoutProgress(err) };
}

/** Runs a command that needs a checkout, so never from the single program. */
export function runSource(args: readonly string[], env: Record<string, string> = {}): Promise<Finished> {
  return runMain(args, "", env, SOURCE);
}

/** A directory of the test's own, removed by `using`. */
export function temporaryDirectory(): { readonly path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), "envelopedb-cli-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

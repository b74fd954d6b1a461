/**
 * The subcommands of `bench` are separate programs under `bench/`. They belong to the source repository but not to the
 * package, so they are found by their paths and never imported.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { EnvelopeError } from "../../core/errors.ts";
import { stopSignals, whenAborted } from "../stop-signals.ts";

/** Returns the program's exit code. A signal to this process stops it too. Throws CONFIG if it does not exist. */
export async function runBenchProgram(name: string, args: readonly string[]): Promise<number> {
  const entry = fileURLToPath(new URL(`../../../bench/${name}/main.ts`, import.meta.url));
  if (!existsSync(entry)) {
    const message = `the ${name} benchmark is not part of this package; run it from the source repository`;
    throw new EnvelopeError("CONFIG", message);
  }
  // `bun run bench` sets these for its own load generator. They must not reach what is measured.
  const { BUN_JSC_useFTLJIT: _compiler, BUN_JSC_jitPolicyScale: _policy, ...env } = process.env;
  const child = Bun.spawn([process.execPath, entry, ...args], { env, stdio: ["inherit", "inherit", "inherit"] });
  const stop = stopSignals([], () => child.kill("SIGKILL"));
  void whenAborted(stop).then(() => child.kill("SIGTERM"));
  return await child.exited;
}

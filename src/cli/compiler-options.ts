/**
 * How a server has its code compiled. JavaScriptCore reads its options only from the environment, when the process
 * starts. So `node` replaces its process by one that has them, which takes 10 ms. It keeps its id and its standard
 * streams, but no other file descriptor.
 */

/**
 * The slowest compiler waits four times as long as by default, and so leaves the cores to the first requests. Code
 * that runs for every request still reaches it within seconds of load, and code that runs once in a turn much later.
 */
const NODE_COMPILER = { BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "256000" };

/**
 * All nodes of a local cluster compile the same code at once on shared cores. Without JavaScriptCore's slowest
 * compiler, and with an earlier start of the next one, the first seconds are one and a half times as fast and later
 * ones are no slower.
 */
export const CLUSTER_COMPILER = { BUN_JSC_useFTLJIT: "0", BUN_JSC_jitPolicyScale: "0.4" };

// A bundler would replace `process.env.NODE_ENV` by its value at the time of the build.
const { NODE_ENV } = process.env;
/** Test runners set this variable. Their nodes serve few requests, so an early start matters more. */
export const STARTS_COLD = NODE_ENV === "test";

/** The path of an inherited descriptor, such as a shell makes for `--config <(command)`. */
const INHERITED_FILE = /\/(?:dev|proc\/self)\/fd\/\d/;

/**
 * Returns only if the process stays as it is: it has options for the compiler already, needs an inherited descriptor,
 * or cannot be replaced.
 */
export function restartWithCompilerOptions(command: readonly string[]): void {
  if (STARTS_COLD || Object.keys(process.env).some((name) => name.startsWith("BUN_JSC_"))) return;
  if ([...command, ...Object.values(process.env)].some((text = "") => INHERITED_FILE.test(text))) return;
  try {
    process.execve?.(process.execPath, command, { ...process.env, ...NODE_COMPILER });
  } catch (cause) {
    // Only speed depends on the options.
    if (!(cause instanceof Error)) throw cause;
  }
}

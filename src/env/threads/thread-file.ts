/**
 * Finds the code of a worker thread. In a checkout and in an installed package the thread runs its source file. A
 * bundler follows imports but not the file names of threads. So a bundled application and the compiled program contain
 * each thread as an asset: one file that `bun run build:threads` makes in dist/threads.
 */
import { EnvelopeError, messageOf } from "../../core/errors.ts";

/**
 * `from` is the `import.meta.url` of the calling module, `source` the thread's source file relative to it, and `asset`
 * an import of the built file. Throws CONFIG in a bundle that was made without the asset.
 */
export async function threadFile(
  from: string,
  source: string,
  asset: () => Promise<{ readonly default: string }>,
): Promise<URL> {
  // A bundled module has the bundle's name.
  if (from.endsWith(".ts")) return new URL(source, from);
  try {
    // Relative to the bundle, or an absolute path inside the compiled program.
    return new URL((await asset()).default, from);
  } catch (cause) {
    const why = messageOf(cause);
    const advice = "set workers and compactors to 0, or bundle the package as it is published";
    throw new EnvelopeError("CONFIG", `this bundle has no code for worker threads (${why}): ${advice}`);
  }
}

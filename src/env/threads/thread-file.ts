/**
 * Finds the code of a worker thread. In a checkout and in an installed package the thread runs its bytecode or
 * its source file. A bundler follows imports but not the file names of threads. So a bundled application contains each
 * thread as a text from lib/threads; a separate file would make `bun build --outfile` fail. Our executables contain
 * each as an entry point.
 */
import { EnvelopeError, messageOf } from "../../core/errors.ts";
import { IS_EXECUTABLE } from "../../core/executable.ts";
import { packageDirectory, precompiledFile } from "../precompiled.ts";

type ThreadName = "shard" | "compactor" | "graphs" | "sim";

/** The URL of each text, by its thread. A blob stays in memory until the process ends. */
const blobs = new Map<ThreadName, URL>();

/** `asset` is an import of the built file. Throws CONFIG in a bundle that was made without the asset. */
export async function threadFile(name: ThreadName, asset?: () => Promise<{ readonly default: string }>): Promise<URL> {
  // Other bundlers would take a URL relative to this module for an asset, and copy its files.
  if (IS_EXECUTABLE) return new URL(`file:///$bunfs/root/workers/${name}.worker.ts`);
  const root = packageDirectory();
  if (root !== null) {
    const bundle = name === "sim" ? null : precompiledFile(name);
    return Bun.pathToFileURL(bundle ?? `${root}/workers/${name}.worker.ts`);
  }
  try {
    if (asset === undefined) throw new Error(`lib/threads has no ${name}`);
    const { default: textOrPath } = await asset();
    if (textOrPath.endsWith(".js")) return new URL(textOrPath, import.meta.url);
    const url = blobs.get(name) ?? (await blobOf(textOrPath));
    blobs.set(name, url);
    return url;
  } catch (cause) {
    const why = messageOf(cause);
    const advice = "set workers and compactors to 0, or bundle the package as it is published";
    throw new EnvelopeError("CONFIG", `this bundle has no code for worker threads (${why}): ${advice}`);
  }
}

/** A blob cannot import packages, so the text has a mark where the code of the installed MessagePack belongs. */
async function blobOf(text: string): Promise<URL> {
  const library = await import("@msgpack/msgpack/dist.umd/msgpack.min.js", { with: { type: "text" } });
  const code = text.replace("INSTALLED_MSGPACK()", () => library.default.replace(/^\/\/# sourceMappingURL=.*/m, ""));
  const blob = URL.createObjectURL(new Blob([code], { type: "text/javascript" }));
  // A worker accepts a data URL, but not the URL of a blob.
  return new URL(`data:text/javascript,import "${blob}"`);
}

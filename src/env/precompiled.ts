/**
 * The package's directory, and the bytecode that `envelopedb precompile` has built in it (cli/precompile.ts).
 *
 *   precompiled/PART.cjs       the bundle of one part
 *   precompiled/PART.cjs.jsc   its bytecode
 *   precompiled/manifest.json  the revision of Bun, and a fingerprint of each bundle, bytecode and source file
 *
 * A part is used only if the manifest matches all of these, because damaged bytecode can crash the runtime. Otherwise
 * the source runs. This module always runs from its source, so its own path is right. Any thread.
 */
import { messageOf } from "../core/errors.ts";
import { IS_EXECUTABLE } from "../core/executable.ts";

// An import of these would also load the streams of `node:fs`, which takes longer than the rest of this file.
const { closeSync, openSync, readFileSync, readSync, statSync } = process.getBuiltinModule("node:fs");
const { join } = process.getBuiltinModule("node:path");

/** The entry of each part. */
export const PARTS = {
  library: "src/embedded/open.ts",
  node: "src/cli/node.ts",
  shard: "workers/shard.worker.ts",
  compactor: "workers/compactor.worker.ts",
  graphs: "workers/graphs.worker.ts",
} as const;

export type PrecompiledPart = keyof typeof PARTS;

export const PRECOMPILED = "precompiled";
export const MANIFEST = "manifest.json";

/** The path is relative to the package. A file with this size and time is not read again. */
export type Fingerprint = readonly [path: string, hash: string, byteCount: number, changedMs: number];

export interface PrecompiledManifest {
  readonly bun: string;
  readonly sources: readonly Fingerprint[];
  readonly parts: Readonly<Record<PrecompiledPart, readonly Fingerprint[]>>;
}

const CHUNK_BYTES = 128 * 1024;

let chunk: Uint8Array | undefined;
/** The manifest, or the reason why no part can be used. */
let checked: PrecompiledManifest | string | undefined;

/**
 * Null in a bundled application and in the single program. A bundler that writes CommonJS keeps the path of the source
 * in `import.meta`, so the name alone does not show that the source is running.
 */
export function packageDirectory(): string | null {
  if (IS_EXECUTABLE) return null;
  return import.meta.url.endsWith(".ts") && import.meta.path in require.cache ? join(import.meta.dir, "../..") : null;
}

/** The exports of a part, or null if its source has to be loaded. */
export function precompiled<Exports>(part: PrecompiledPart): Exports | null {
  const file = precompiledFile(part);
  return file === null ? null : (require(file) as Exports);
}

/** The path of a part's bundle, or null if its source has to be loaded. */
export function precompiledFile(part: PrecompiledPart): string | null {
  const root = packageDirectory();
  return root === null || objectionTo(root, part) !== null ? null : join(root, PRECOMPILED, `${part}.cjs`);
}

/** The reason why a part cannot be used, or null. */
export function objectionTo(root: string, part: PrecompiledPart): string | null {
  try {
    checked ??= checkedManifest(root);
    if (typeof checked === "string") return checked;
    const damaged = checked.parts[part].find(([path, hash]) => hashOf(join(root, path)) !== hash);
    return damaged === undefined ? null : `${damaged[0]} is damaged`;
  } catch (cause) {
    return `the bytecode cannot be checked: ${messageOf(cause)}`;
  }
}

/** Takes the time before it reads the file, so that a change in between is noticed later. */
export function fingerprintOf(root: string, path: string): Fingerprint {
  const { size, mtimeMs } = statSync(join(root, path));
  return [path, hashOf(join(root, path)), size, mtimeMs];
}

function checkedManifest(root: string): PrecompiledManifest | string {
  const file = join(root, PRECOMPILED, MANIFEST);
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return "no bytecode has been built";
  const manifest = JSON.parse(readFileSync(file, "utf8")) as PrecompiledManifest;
  if (manifest.bun !== Bun.revision) return "the bytecode was built by another version of Bun";
  for (const [path, hash, byteCount, changedMs] of manifest.sources) {
    const source = `${root}/${path}`;
    const { size, mtimeMs } = statSync(source);
    // A copy of the package, as in a container image, has other times but the same contents.
    if (size !== byteCount || (mtimeMs !== changedMs && hashOf(source) !== hash)) return `${path} has changed`;
  }
  return manifest;
}

/** Reads in chunks, because fresh memory for a whole file costs more than the hash. */
function hashOf(file: string): string {
  chunk ??= new Uint8Array(CHUNK_BYTES);
  const descriptor = openSync(file, "r");
  try {
    let hash = 0n;
    for (let length = readSync(descriptor, chunk); length > 0; length = readSync(descriptor, chunk))
      hash = Bun.hash.wyhash(chunk.subarray(0, length), hash);
    return hash.toString(16);
  } finally {
    closeSync(descriptor);
  }
}

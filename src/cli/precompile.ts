/**
 * `precompile`: builds the bytecode that env/precompiled.ts loads. Each file is published by a rename, and the manifest
 * comes last. So a process that starts meanwhile, or a second build, sees whole files or runs the source.
 *
 * The bundles are not minified, so a stack trace has the source's names, and its lines can be read. They have no source
 * maps: Bun parses a map when it collects the first error object, which stops the thread for 60 ms.
 */
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { EnvelopeError } from "../core/errors.ts";
import {
  type Fingerprint,
  fingerprintOf,
  MANIFEST,
  objectionTo,
  packageDirectory,
  type PrecompiledPart,
  PARTS,
  PRECOMPILED,
  type PrecompiledManifest,
} from "../env/precompiled.ts";
import { nullOn } from "../env/system-error.ts";
import { typedCommand } from "./own-command.ts";

const PART_NAMES = Object.keys(PARTS) as PrecompiledPart[];
const DRAFT = "draft-";
/** No build takes so long, so an older draft is that of a killed one. */
const DRAFT_AGE_MS_MAX = 60 * 60 * 1000;

/** The bundles of the main thread load these as source, because their classes and objects must exist only once. */
const SHARED = [
  "src/core/errors.ts",
  "src/client/errors.ts",
  "src/client/codec.ts",
  "src/env/precompiled.ts",
  "src/env/unfaked-timer.ts",
];

/** These hold the texts of other programs, which bytecode would only make larger. */
const TEXTS = /^(lib\/threads\/|src\/server\/http\/routes\/console-files\.ts$)/;

/** Returns the exit code. With `check`, it builds nothing and fails if the source would run. */
export async function runPrecompile({ check }: { readonly check: boolean }): Promise<number> {
  const root = packageDirectory();
  if (root === null) return tell("This program is compiled already.");
  if (!check) await buildAll(root);
  const objection = PART_NAMES.map((part) => objectionTo(root, part)).find((reason) => reason !== null);
  if (objection === undefined) return tell(`The bytecode for Bun ${Bun.version} is in ${join(root, PRECOMPILED)}.`);
  tell(
    `The source runs instead of some or all of the bytecode, because ${objection}. Run \`${typedCommand("precompile")}\`.`,
  );
  return 1;
}

function tell(line: string): 0 {
  process.stdout.write(`${line}\n`);
  return 0;
}

async function buildAll(root: string): Promise<void> {
  const directory = join(root, PRECOMPILED);
  const draft = nullOn(["EACCES", "EPERM", "EROFS"], () => beginDraft(directory));
  if (draft === null)
    throw new EnvelopeError("IO", `cannot write to ${directory}; run this as the user who installed the package`);
  try {
    const sources = new Map<string, Fingerprint>();
    const parts = {} as Record<PrecompiledPart, Fingerprint[]>;
    for (const part of PART_NAMES) {
      await build(root, part, draft, sources);
      parts[part] = [`${part}.cjs`, `${part}.cjs.jsc`].map((name) => {
        const [, ...facts] = fingerprintOf(draft, name);
        return [`${PRECOMPILED}/${name}`, ...facts];
      });
    }
    const names = readdirSync(draft);
    const manifest: PrecompiledManifest = { bun: Bun.revision, sources: [...sources.values()], parts };
    writeFileSync(join(draft, MANIFEST), JSON.stringify(manifest));
    const mode = statSync(directory).mode & 0o644;
    for (const name of [...names, MANIFEST]) {
      chmodSync(join(draft, name), mode);
      renameSync(join(draft, name), join(directory, name));
    }
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/** Creates the draft folder and removes old ones. A new `directory` gets the package's mode, not that of the umask. */
function beginDraft(directory: string): string {
  const isNew = mkdirSync(directory, { recursive: true }) !== undefined;
  if (isNew) chmodSync(directory, statSync(dirname(directory)).mode & 0o755);
  for (const name of readdirSync(directory).filter((one) => one.startsWith(DRAFT))) {
    const changedMs = statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (Date.now() - changedMs > DRAFT_AGE_MS_MAX) rmSync(join(directory, name), { recursive: true, force: true });
  }
  return mkdtempSync(join(directory, DRAFT));
}

/** Builds one part, and adds the files that it contains to `sources`. */
async function build(
  root: string,
  part: PrecompiledPart,
  outdir: string,
  sources: Map<string, Fingerprint>,
): Promise<void> {
  const shared = PARTS[part].startsWith("workers/") ? [] : SHARED;
  const add = (path: string): void => {
    if (!sources.has(path)) sources.set(path, fingerprintOf(root, path));
  };
  const plugin: Bun.BunPlugin = {
    name: "sources",
    setup(builder) {
      builder.onResolve({ filter: /^\./ }, ({ path, importer }) => {
        const target = relative(root, resolve(dirname(importer), path)).replaceAll("\\", "/");
        add(target);
        return shared.includes(target) || TEXTS.test(target) ? { path: `../${target}`, external: true } : undefined;
      });
    },
  };
  add(PARTS[part]);
  const { success, logs } = await Bun.build({
    entrypoints: [join(root, PARTS[part])],
    outdir,
    naming: `${part}.cjs`,
    target: "bun",
    format: "cjs",
    bytecode: true,
    packages: "external",
    plugins: [plugin],
    throw: false,
  });
  if (!success) throw new EnvelopeError("IO", `${PARTS[part]} cannot be compiled: ${logs.join("; ")}`);
}

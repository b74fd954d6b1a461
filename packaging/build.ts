/**
 * Builds the files that users need in addition to the source.
 *
 *   lib       lib/            committed, because an installation from a git URL runs no scripts: the client and the verifier
 *                             as JavaScript, the declarations, the web console, and the threads of bundled applications
 *   console   lib/console.json the web console alone
 *   kernel    src/modules/query/vectors/kernel.json, committed too: the WebAssembly that measures the distances of vectors
 *   program   dist/envelopedb the program with everything inside; with --native, dist/envelopedb-native in machine code
 *   client    dist/client/    the package @envelopedb/client, with its tarball in dist/: the client and the verifier alone
 *
 * Committed files contain no code of other packages. The program does, and has the licences beside it.
 */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { rollup } from "rollup";
import { dts } from "rollup-plugin-dts";
import manifest from "../package.json" with { type: "json" };
import * as embedded from "../src/embedded.ts";
import { licencesOf, packagesIn } from "./licences.ts";

const ROOT = join(import.meta.dir, "..");
const NODE_THREADS = ["shard", "compactor", "graphs"];

/** src/env/threads/thread-file.ts replaces the call by the UMD build of the library. */
const INSTALLED_MSGPACK = `
const library = {};
(function (module, exports) { INSTALLED_MSGPACK(); })(library, {});
export const { decode, Decoder, encode, Encoder } = library.exports;
`;

/** Replaces the two packages that threads import, because a thread of a bundled application cannot load any. */
const WITHOUT_PACKAGES: Bun.BunPlugin = {
  name: "without packages",
  setup(build) {
    build.onResolve({ filter: /^pino$/ }, () => ({ path: join(ROOT, "packaging/thread-log.cjs") }));
    build.onResolve({ filter: /^@msgpack\/msgpack$/ }, ({ path }) => ({ path, namespace: "installed" }));
    build.onLoad({ filter: /./, namespace: "installed" }, () => ({ contents: INSTALLED_MSGPACK, loader: "js" }));
  },
};

/** The packages that lib/client.js imports. */
const CLIENT_DEPENDENCIES = ["@msgpack/msgpack", "crc-32"] as const;

const CLIENT_README = `# @envelopedb/client

The TypeScript client of EnvelopeDB, a durable, replicated key-value database. It runs on Bun, Node 20 or later and Deno.
\`@envelopedb/client/verify\` checks proofs, also in a browser.

\`\`\`ts
import { connect } from "@envelopedb/client";

const db = await connect({ nodes: ["127.0.0.1:9001"] });
await db.buckets.create("users", { ifAbsent: true });
await db.bucket("users").put("ann", { name: "Ann" });
await db.close();
\`\`\`
`;

type BundleOptions = Omit<Bun.BuildConfig, "entrypoints">;

/** Builds files that are committed. Throws if they contain code of another package. */
async function bundleOwnCode(entry: string, options: BundleOptions): Promise<Bun.BuildOutput> {
  const built = await Bun.build({ entrypoints: [join(ROOT, entry)], format: "esm", metafile: true, ...options });
  const packages = packagesIn(built);
  if (packages.length > 0) throw new Error(`the bundle of ${entry} contains ${packages.join(", ")}`);
  return built;
}

function textOf({ outputs }: Bun.BuildOutput): Promise<string> {
  return outputs[0]!.text();
}

/** The compiler prints an inferred union in the order in which it has met the members, and that varies between runs. */
function withSortedUnions(code: string): string {
  return code.replace(/"[\w-]+"(?: \| "[\w-]+")+(?=[,;>)])/g, (union) => union.split(" | ").sort().join(" | "));
}

/** Declarations of the entries. Common ones are declared once, so that a class is the same in both. */
async function declarations(out: string, entries: Readonly<Record<string, string>>): Promise<void> {
  const input = Object.fromEntries(Object.entries(entries).map(([name, file]) => [name, join(ROOT, file)]));
  const built = await rollup({
    input,
    plugins: [dts({ tsconfig: join(ROOT, "tsconfig.json") }), { name: "unions", renderChunk: withSortedUnions }],
    external: (id) => !/^[./]/.test(id),
    onwarn: ({ message }) => {
      throw new Error(message);
    },
  });
  await built.write({
    dir: out,
    format: "es",
    entryFileNames: "[name].d.ts",
    chunkFileNames: "[name].d.ts",
    minifyInternalExports: false,
  });
}

async function buildLib(out: string): Promise<void> {
  rmSync(out, { recursive: true, force: true });
  const write = async (name: string, entry: string, options: BundleOptions): Promise<number> =>
    Bun.write(join(out, name), await textOf(await bundleOwnCode(entry, options)));
  await write("client.js", "src/client.ts", { target: "node", packages: "external" });
  await write("verify.js", "src/verify.ts", { target: "browser", minify: true });
  for (const name of NODE_THREADS) {
    await write(`threads/${name}.thread.js`, `workers/${name}.worker.ts`, {
      target: "bun",
      plugins: [WITHOUT_PACKAGES],
      // The installed package has a limit on its size. The names stay, for stack traces.
      minify: { whitespace: true },
    });
  }
  await declarations(out, { client: "src/client.ts", embedded: "src/embedded.ts", verify: "src/verify.ts" });
  const loader = readFileSync(join(ROOT, "packaging/needs-bun.js"), "utf8");
  const names = Object.keys(embedded).sort().join(",\n  ");
  writeFileSync(join(out, "needs-bun.js"), `${loader}\nexport const {\n  ${names},\n} = installed;\n`);
  await buildConsole(out);
}

/**
 * The page without its libraries, as one JSON file, which is part of the single program and of bundled applications
 * too.
 */
async function buildConsole(out: string): Promise<void> {
  const { outputs } = await bundleOwnCode("src/console/index.html", {
    packages: "external",
    target: "browser",
    minify: true,
    jsx: { importSource: "preact", development: false },
  });
  const files = outputs.map(async (file) => ({ name: basename(file.path), type: file.type, text: await file.text() }));
  writeFileSync(join(out, "console.json"), `${JSON.stringify(await Promise.all(files), null, 2)}\n`);
}

async function buildKernel(out: string): Promise<void> {
  // The compiler's declarations redefine globals, so the type checker must not follow this import.
  const { compileString } = await import(import.meta.resolve("assemblyscript/asc"));
  const source = readFileSync(join(ROOT, "packaging/vector-kernel.as"), "utf8");
  const options = { optimizeLevel: 3, runtime: "stub", enable: ["simd"], noAssert: true };
  const { binary, stderr } = await compileString(source, options);
  if (!binary) throw new Error(stderr.toString());
  writeFileSync(out, `${JSON.stringify({ base64: Buffer.from(binary).toString("base64") }, null, 2)}\n`);
}

async function buildProgram(flags: readonly string[]): Promise<void> {
  const unknown = flags.find((flag) => flag !== "--native");
  if (unknown?.startsWith("--target")) fail("The build cannot target another platform. Run it on that platform.");
  if (unknown !== undefined) fail(`The build has no option ${unknown}. Usage: bun run build [--native]`);
  const isNative = flags.length > 0;
  const pinned = manifest.devDependencies.bun;
  // An older Bun would ignore the option for machine code.
  if (isNative && Bun.semver.order(Bun.version, pinned) < 0)
    fail(`The native build needs Bun ${pinned}, but this is Bun ${Bun.version}. Run \`npx bun run build --native\`.`);
  const outfile = join(ROOT, isNative ? "dist/envelopedb-native" : "dist/envelopedb");
  if (isNative) process.stderr.write("Compiling to machine code takes a few minutes.\n");
  writeFileSync(`${outfile}.LICENSES`, licencesOf(await compileProgram(outfile, isNative)));
  process.stdout.write(`${outfile}\n`);
}

/** The threads are further entry points, which share the compiled code. So their texts in lib/ are left out. */
function compileProgram(outfile: string, isNative: boolean): Promise<Bun.BuildOutput> {
  const entries = ["src/main.ts", ...[...NODE_THREADS, "sim"].map((name) => `workers/${name}.worker.ts`)];
  const constants = `export const IS_EXECUTABLE = true, IS_NATIVE = ${isNative};`;
  // Code from strings would be interpreted. Where it is forbidden, zod uses its compiled validators instead.
  const machineCode = isNative && { aot: true, disallowCodeGenerationFromStrings: true };
  // With chunks of bytecode, a subcommand or a thread loads only its own code and parses none.
  const bytecode = !isNative && { splitting: true, bytecode: true, minify: true };
  return Bun.build({
    entrypoints: entries.map((entry) => join(ROOT, entry)),
    root: ROOT,
    target: "bun",
    format: "esm",
    metafile: true,
    files: {
      ...Object.fromEntries(NODE_THREADS.map((name) => [join(ROOT, `lib/threads/${name}.thread.js`), ""])),
      [Bun.resolveSync("./src/core/executable.ts", ROOT)]: constants,
      // The debugger that ink loads on request needs a package that is not installed.
      [join(ROOT, "node_modules/ink/build/devtools.js")]: "",
    },
    // A bunfig.toml in the current directory belongs to another program, and its `preload` would run any code.
    compile: { outfile, autoloadBunfig: false, autoloadDotenv: true, ...machineCode },
    // This leaves out the development build of React.
    define: { "process.env.NODE_ENV": '"production"' },
    ...bytecode,
  });
}

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(1);
}

/** Copies the files from lib/, so that both packages have the same client. */
async function buildClient(): Promise<void> {
  const out = join(ROOT, "dist/client");
  rmSync(out, { recursive: true, force: true });
  for (const name of new Bun.Glob("{client.js,verify.js,*.d.ts}").scanSync(join(ROOT, "lib")))
    if (name !== "embedded.d.ts") cpSync(join(ROOT, "lib", name), join(out, name));
  const { version, license, engines } = manifest;
  const described = {
    name: "@envelopedb/client",
    version,
    description: "The TypeScript client of EnvelopeDB and its verifier of proofs, for Bun, Node and Deno.",
    license,
    type: "module",
    exports: {
      ".": { types: "./client.d.ts", default: "./client.js" },
      "./verify": { types: "./verify.d.ts", default: "./verify.js" },
      "./package.json": "./package.json",
    },
    dependencies: Object.fromEntries(CLIENT_DEPENDENCIES.map((name) => [name, manifest.dependencies[name]])),
    engines: { node: engines.node },
  };
  writeFileSync(join(out, "package.json"), `${JSON.stringify(described, null, 2)}\n`);
  writeFileSync(join(out, "README.md"), CLIENT_README);
  cpSync(join(ROOT, "LICENSE"), join(out, "LICENSE"));
  await Bun.$`${process.execPath} pm pack --quiet --destination ${join(ROOT, "dist")}`.cwd(out);
}

const BUILDS: Readonly<Record<string, () => Promise<void>>> = {
  lib: () => buildLib(process.argv[3] ?? join(ROOT, "lib")),
  console: () => buildConsole(join(ROOT, "lib")),
  kernel: () => buildKernel(process.argv[3] ?? join(ROOT, "src/modules/query/vectors/kernel.json")),
  program: () => buildProgram(process.argv.slice(3)),
  client: buildClient,
};

const build = BUILDS[process.argv[2] ?? ""];
if (build === undefined) throw new Error(`usage: bun packaging/build.ts ${Object.keys(BUILDS).join("|")}`);
await build();

/**
 * Builds the files that users need in addition to the source.
 *
 *   lib       lib/            committed, because an installation from a git URL runs no scripts: the client and the verifier
 *                             as JavaScript, the declarations, the web console, and libraries that only some commands need
 *   console   lib/console.*   the web console alone
 *   kernel    src/vectors/kernel.json, committed too: the WebAssembly that measures the distances of vectors
 *   threads   dist/threads/   worker threads as one file each, for applications that are bundled; made when the package is packed
 *   program   dist/envelopedb the program with everything inside
 *   client    dist/client/    the package @envelopedb/client: the client without the server
 */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { rollup } from "rollup";
import { dts } from "rollup-plugin-dts";
import manifest from "../package.json" with { type: "json" };
import * as embedded from "../src/embedded.ts";

const ROOT = join(import.meta.dir, "..");
const THREADS = ["shard", "compactor", "graphs", "sim"];
/** Files of lib/vendor, and the packages in them. */
const VENDOR = {
  x509: ["@peculiar/x509", "reflect-metadata"],
  histogram: ["hdr-histogram-js"],
  csv: ["csv-parse"],
  connect: ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-node"],
  ink: ["ink", "react"],
  sketches: ["bloom-filters"],
} as const;

const NOTICES: Readonly<Record<string, readonly string[]>> = {
  "@bufbuild/protobuf": ["index.js", "wire/varint.js"],
  "@connectrpc/connect": ["index.js"],
  "@connectrpc/connect-node": ["index.js"],
};

/** Packages whose notice is the first comment of a file. */
const HEADERS: Readonly<Record<string, string>> = {
  cuint: "lib/uint32.js",
  seedrandom: "seedrandom.js",
  "yoga-layout": "src/index.ts",
};

/** Leaves out the development code of React, and the debugger that ink loads on request. */
const PRODUCTION = {
  define: { "process.env.NODE_ENV": '"production"' },
  files: { [join(ROOT, "node_modules/ink/build/devtools.js")]: "" },
};

/** The entry for resolvers that ignore the export condition "bun". Vitest's does, even when it runs on Bun. */
const NEEDS_BUN = `if (typeof Bun === "undefined") {
  throw new Error("envelopedb runs on Bun: https://bun.sh. On Node and Deno import envelopedb/client.");
}
export const {
  ${Object.keys(embedded).sort().join(",\n  ")},
} = await import("../src/embedded.ts");
`;

const CLIENT_README = `# @envelopedb/client

The TypeScript client of EnvelopeDB, a durable, replicated key-value database. It runs on Bun, Node and Deno and has no dependencies.

\`\`\`ts
import { connect } from "@envelopedb/client";

const db = await connect({ nodes: ["127.0.0.1:9001"] });
await db.buckets.create("users", { ifAbsent: true });
await db.bucket("users").put("ann", { name: "Ann" });
await db.close();
\`\`\`
`;

async function bundle(entry: string, target: Bun.Target, out: string, minify: boolean): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: [join(ROOT, entry)],
    target,
    format: "esm",
    minify,
    ...(minify && PRODUCTION),
  });
  const [output] = outputs;
  if (output === undefined) throw new Error(`${entry} gave no bundle`);
  await Bun.write(out, output);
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
  mkdirSync(join(out, "vendor"), { recursive: true });
  await bundle("src/client.ts", "node", join(out, "client.js"), false);
  await bundle("src/verify.ts", "browser", join(out, "verify.js"), true);
  await declarations(out, { client: "src/client.ts", embedded: "src/embedded.ts", verify: "src/verify.ts" });
  writeFileSync(join(out, "needs-bun.js"), NEEDS_BUN);
  await buildConsole(out);
  for (const [name, packages] of Object.entries(VENDOR)) {
    await bundle(`packaging/vendor/${name}.ts`, "bun", join(out, `vendor/${name}.js`), true);
    // These modules only re-export a package, which works for declarations too.
    cpSync(join(ROOT, `packaging/vendor/${name}.ts`), join(out, `vendor/${name}.d.ts`));
    writeFileSync(join(out, `vendor/${name}.LICENSES`), withDependencies(packages).map(licenceOf).join("\n"));
  }
}

/** The page with all that it imports, as one JSON file: so it is part of the single program and of bundled applications too. */
async function buildConsole(out: string): Promise<void> {
  const entrypoints = [join(ROOT, "src/console/index.html")];
  const { outputs } = await Bun.build({
    entrypoints,
    target: "browser",
    minify: true,
    jsx: { importSource: "preact", development: false },
  });
  const files = outputs.map(async (file) => ({ name: basename(file.path), type: file.type, text: await file.text() }));
  writeFileSync(join(out, "console.json"), `${JSON.stringify(await Promise.all(files), null, 2)}\n`);
  writeFileSync(join(out, "console.LICENSES"), withDependencies(["preact", "uplot"]).map(licenceOf).join("\n"));
}

function withDependencies(packages: readonly string[]): readonly string[] {
  const all = new Set(packages);
  // Elements added to a set during an iteration are visited too.
  for (const name of all) {
    const { dependencies = {} } = JSON.parse(readFileSync(join(ROOT, "node_modules", name, "package.json"), "utf8"));
    for (const needed of Object.keys(dependencies)) all.add(needed);
  }
  return [...all].sort();
}

function licenceOf(name: string): string {
  const home = join(ROOT, "node_modules", name);
  const { version, license } = JSON.parse(readFileSync(join(home, "package.json"), "utf8"));
  const file = [...new Bun.Glob("{LICEN[CS]E,licen[cs]e,CopyrightNotice}*").scanSync(home)].sort()[0];
  const text = file === undefined ? noticesOf(name) : readFileSync(join(home, file), "utf8").trim();
  return `${name} ${version}: ${license}\n\n${text}\n`;
}

/** For packages without a licence file: the notices that open their sources, and the Apache licence to which these refer. */
function noticesOf(name: string): string {
  const sources = NOTICES[name];
  const read = (path: string): string => readFileSync(join(ROOT, "node_modules", path), "utf8");
  if (name in HEADERS) return /\/\*.*?\*\//s.exec(read(`${name}/${HEADERS[name]}`))?.[0] ?? "";
  if (sources === undefined) return "";
  const notices = sources.map((source) => /^(?:\/\/.*\n)+/.exec(read(`${name}/dist/esm/${source}`))?.[0]);
  return [...notices, read("@grpc/grpc-js/LICENSE").trim()].join("\n");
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

async function buildThreads(): Promise<void> {
  for (const name of THREADS) {
    await bundle(`workers/${name}.worker.ts`, "bun", join(ROOT, `dist/threads/${name}.thread.js`), false);
  }
}

async function buildProgram(): Promise<void> {
  await buildThreads();
  const outfile = join(ROOT, "dist/envelopedb");
  // A bunfig.toml in the current directory belongs to another program, and its `preload` would run any code.
  const compile = { outfile, autoloadBunfig: false };
  // With chunks of bytecode, a subcommand loads only its own code and parses none.
  const quick = { format: "esm", splitting: true, bytecode: true } as const;
  await Bun.build({ entrypoints: [join(ROOT, "src/main.ts")], target: "bun", compile, minify: true, ...quick });
  process.stdout.write(`${outfile}\n`);
}

async function buildClient(): Promise<void> {
  const out = join(ROOT, "dist/client");
  rmSync(out, { recursive: true, force: true });
  await bundle("src/client.ts", "node", join(out, "client.js"), false);
  await declarations(out, { client: "src/client.ts" });
  const { version, license, engines } = manifest;
  const described = {
    name: "@envelopedb/client",
    version,
    description: "The TypeScript client of EnvelopeDB, for Bun, Node and Deno.",
    license,
    type: "module",
    exports: { ".": { types: "./client.d.ts", default: "./client.js" }, "./package.json": "./package.json" },
    engines: { node: engines.node },
  };
  writeFileSync(join(out, "package.json"), `${JSON.stringify(described, null, 2)}\n`);
  writeFileSync(join(out, "README.md"), CLIENT_README);
  cpSync(join(ROOT, "LICENSE"), join(out, "LICENSE"));
}

const BUILDS: Readonly<Record<string, () => Promise<void>>> = {
  lib: () => buildLib(process.argv[3] ?? join(ROOT, "lib")),
  console: () => buildConsole(join(ROOT, "lib")),
  kernel: () => buildKernel(process.argv[3] ?? join(ROOT, "src/vectors/kernel.json")),
  threads: buildThreads,
  program: buildProgram,
  client: buildClient,
};

const build = BUILDS[process.argv[2] ?? ""];
if (build === undefined) throw new Error(`usage: bun packaging/build.ts ${Object.keys(BUILDS).join("|")}`);
await build();

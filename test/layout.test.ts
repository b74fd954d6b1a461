/**
 * The shape of the source: who may import whom, who may touch the world, how long a file may get. Function length,
 * `any` and default exports are the linter's business; here it is only made sure that the linter still minds it.
 */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { outdatedCopies } from "../packaging/version.ts";
import { codeIn, rowsIn, sectionOf } from "./docs/pages.ts";
import { PLANTED_REPAIR_BUGS } from "./shard/repair/repair-planted-bugs.ts";
import { PLANTED_ENGINE_BUGS } from "./sim/planted/engine-planted-bugs.ts";
import { PLANTED_BUGS } from "./sim/planted/planted-bugs.ts";

const ROOT = join(import.meta.dir, "..");
const COMMENT_COLUMNS_MAX = 120;
/** The files that make and connect the parts of a node, its shards and its ports. */
const WIRING =
  /^src\/((cluster|server|server\/connection|shard|embedded)\/[^/]*|node\/.*|modules\/\w+\/(node|shard|ports)\.ts)$/;
const WIRING_FIELDS_MAX = 25;
const ARCHITECTURE = "docs/internals/architecture.md";

/** The only files of src/env that code below the composition roots may import. */
const ENV_INTERFACES = [
  "src/env/append-file.ts",
  "src/env/clock.ts",
  "src/env/disk.ts",
  "src/env/environment.ts",
  "src/env/network.ts",
  "src/env/credentials.ts",
  "src/env/passwords.ts",
];

/**
 * A folder or root file → what it may import besides itself. `env-interfaces` means the files above, `env` all of it.
 * Each tool has its own row.
 */
const ARROWS = listsOf({
  core: "",
  env: "core",
  indexing: "core",
  record: "indexing core",
  keys: "record core",
  // The engine imports only core, env and record.
  engine: "record core env-interfaces",
  raft: "core",
  "json-schema": "core",
  proofs: "",
  // A shard writes the page of a query in the form that the client gets.
  bridge: "engine/memtable wire/found-format.ts indexing record core",
  shard: "indexing keys bridge record engine core env-interfaces",
  wire: "record core",
  // Of the engine, the cluster imports only the memtable.
  cluster: "engine/memtable json-schema indexing proofs keys raft bridge wire record core env-interfaces",
  // The coordinator's own signature speaks of commands and results; ports and timers come from the environment.
  server: "json-schema indexing proofs cluster keys wire core record env-interfaces",
  // Each layer of a module has the arrows of its layer in the core: see MODULE_LAYERS.
  modules: "shard cluster server",
  client: "proofs wire core",
  "verify.ts": "proofs",
  "client.ts": "client",
  sim: "keys indexing proofs core env record engine raft bridge shard wire cluster server client node",
  // The tools that look at files know every format on disk, and nothing that runs.
  "tools/verify": "indexing core record keys engine cluster env-interfaces",
  "tools/salvage": "indexing core env record keys engine bridge shard cluster server node tools/verify",
  "tools/diagnostics": "core",
  "tools/backup": "record core env",
  console: "proofs tools/diagnostics core cli-replies",
  cli: "indexing proofs client embedded sim node tools wire record core env",
  // The composition of a node, and its settings.
  node: "indexing core env record engine raft bridge shard wire cluster server",
  embedded: "indexing core env record wire cluster server client node tools/backup",
  "embedded.ts": "embedded tools/salvage client.ts client/known-options.ts env",
  "main.ts": "cli",
  workers: "core env bridge shard engine sim node",
});

/**
 * A folder → its subfolders, from the lowest layer to the highest. Each may import only the siblings before it. Files
 * that lie directly in a folder hold its shared types, or connect its parts.
 */
const SUBFOLDERS = listsOf({
  cli: "resp export security load cluster ledger bench terminal backup sim tune import prompt",
  "cli/import": "sources",
  client: "transport integrity collections find growth messages past schemas queues transaction",
  cluster: `link api catalog members peers locks writes catch-up key-use reads group routing commit changes
    waits moments interactive growth health compare`,
  console: "parts pages",
  core: "text bytes reports settings",
  engine: "wal memtable value-log sstable lsm",
  "engine/lsm": "cursors compaction",
  "engine/wal": "segments recovery",
  env: "threads encryption disk network",
  keys: "strings collections json",
  "keys/collections": "field-expiry sorted-sets streams",
  modules: "query scripts integrity schemas quorum cache queues",
  "modules/cache": "shard node",
  "modules/integrity": "shard node ports",
  "modules/queues": "shard node ports",
  "modules/quorum": "node",
  "modules/schemas": "ports",
  "modules/scripts": "lua node ports",
  "modules/scripts/lua": "library",
  "modules/query": "totals language text plan run vectors shard ports",
  record: "collections rdb ledger strings system",
  server: "port access monitor messages command-api scan admin commands connection binary http resp grpc",
  "server/commands": "connection admin keys strings",
  "server/http": "login calls routes",
  shard: "store announce maintenance past changes repair reads apply",
  sim: "world changes bank checks engine clients collections faults",
  tools: "diagnostics backup verify salvage",
  "tools/backup": "locations",
});

function listsOf(table: Record<string, string>): Record<string, string[]> {
  return Object.fromEntries(Object.entries(table).map(([name, words]) => [name, words.match(/\S+/g) ?? []]));
}

/** The first name in the folder of a module → the part of the core that it extends. Any other name is a library. */
const MODULE_LAYERS: Record<string, string> = { shard: "shard", node: "cluster", ports: "server" };

/** The only importers of modules, besides the exceptions. */
const MODULE_LISTS = /^(src\/node\/((shard|port|http)-)?modules\.ts$|src\/sim\/|workers\/)/;

/** The start of a path → why it may import a module. */
const MODULE_EXCEPTIONS: Record<string, string> = {
  "src/node/local-reads.ts": "it answers a query of an embedded database without a request",
  "src/node/node-recovery.ts": "it waits until the ring of quorum buckets has no lost member",
  "src/tools/salvage/": "it rebuilds the data of modules without a running shard",
};

/** They read and print replies, and run in a browser too. */
const CLI_REPLIES = ["src/cli/resp/reply-reader.ts", "src/cli/prompt/reply-text.ts"];

/** Generated from the workers and from the gRPC definition. */
const BUILT = /^(lib\/threads|packaging\/generated)\//;

/** What reaches the world, and the files outside src/env that may say it. */
const WORLD: readonly { readonly words: RegExp; readonly except: readonly string[] }[] = [
  {
    words: /\bDate\.now\b|\bnew Date\(\)|\bperformance\.now\b|\bprocess\.hrtime\b/,
    except: ["src/tools/backup/", "src/cli/", "src/client/", "src/proofs/verifier.ts"],
  },
  { words: /\bMath\.random\b/, except: [] },
  {
    words: /\b(setTimeout|setInterval|setImmediate)\b/,
    except: ["src/tools/backup/", "src/console/", "src/cli/", "src/client/"],
  },
  { words: /["'](node:)?fs(\/promises)?["']/, except: ["src/tools/backup/", "src/cli/"] },
  { words: /["'](node:)?(net|tls)["']/, except: ["src/cli/", "src/client/"] },
  { words: /\bBun\.(listen|connect|udpSocket)\b/, except: ["src/cli/"] },
  { words: /\bBun\.serve\b/, except: [] },
  { words: /\bBun\.(file|write|mmap)\b/, except: ["src/cli/"] },
];

/** The package's entries: their exports are for the users. */
const PUBLIC_FILES = ["src/embedded.ts", "src/client.ts", "src/verify.ts"];

function filesUnder(folder: string): string[] {
  const found: string[] = [];
  for (const entry of readdirSync(join(ROOT, folder), { withFileTypes: true })) {
    if (entry.name === "node_modules") continue;
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) found.push(...filesUnder(path));
    else if (/\.tsx?$/.test(entry.name)) found.push(path);
  }
  return found.sort();
}

function existingFilesUnder(folders: readonly string[]): string[] {
  const present = new Set(readdirSync(ROOT));
  return folders.filter((folder) => present.has(folder)).flatMap(filesUnder);
}

interface Import {
  readonly target: string;
  readonly names: readonly string[];
}

const production = existingFilesUnder(["src", "workers"]);
const everything = existingFilesUnder(["src", "workers", "test", "bench"]);
const sources = new Map(everything.map((path) => [path, readFileSync(join(ROOT, path), "utf8")]));

function sourceOf(path: string): string {
  return sources.get(path) ?? "";
}

/** Relative imports of a file, types included, with the names they take; `*` for a whole module. */
function importsOf(path: string): Import[] {
  const found: Import[] = [];
  const statement = /^\s*(?:import|export)\s+(?:type\s+)?([^"';]*?)\s*from\s*"(\.[^"]*)"/gm;
  for (const [, clause = "", target = ""] of sourceOf(path).matchAll(statement)) {
    const names = clause.replace(/[{}]/g, " ").split(",");
    found.push({ target: resolveFrom(path, target), names: names.map(importedName).filter((name) => name !== "") });
  }
  for (const [, target = ""] of sourceOf(path).matchAll(/\bimport\(\s*"(\.[^"]*)"/g)) {
    found.push({ target: resolveFrom(path, target), names: ["*"] });
  }
  return found;
}

function importedName(piece: string): string {
  const name = piece.trim().replace(/^type\s+/, "");
  return name.startsWith("*") ? "*" : (name.split(/\s+as\s+/)[0] ?? "");
}

function resolveFrom(path: string, target: string): string {
  return relative(ROOT, join(ROOT, dirname(path), target));
}

/** `src/raft/x.ts` → `raft`, `src/main.ts` → `main.ts`, `workers/x.ts` → `workers`. */
function partOf(path: string): string {
  const [top = "", second = "", third = ""] = path.split("/");
  if (top !== "src") return top;
  return second === "tools" ? `tools/${third}` : second;
}

/** `src/modules/query/shard.ts` and `src/modules/query/shard/x.ts` → `shard`. */
function layerOf(path: string): string {
  return path.split("/")[3]?.replace(".ts", "") ?? "";
}

function moduleOf(path: string): string | undefined {
  return partOf(path) === "modules" ? path.split("/")[2] : undefined;
}

function arrowsInModule(path: string): readonly string[] {
  const part = MODULE_LAYERS[layerOf(path)];
  return part === undefined ? ["core", "indexing"] : [part, ...(ARROWS[part] ?? [])];
}

const importsOfModules = production.flatMap((path) =>
  importsOf(path).flatMap(({ target }) => (moduleOf(target) === undefined ? [] : [{ path, target }])),
);

test("only the lists import modules, and no module imports another", () => {
  const strays = importsOfModules.filter(
    ({ path, target }) => moduleOf(path) !== moduleOf(target) && !MODULE_LISTS.test(path),
  );
  const exceptions = Object.keys(MODULE_EXCEPTIONS);
  const named = strays.map(
    ({ path, target }) => exceptions.find((start) => path.startsWith(start)) ?? `${path} imports ${target}`,
  );
  expect([...new Set(named)].sort()).toEqual(exceptions.toSorted());
  expect(exceptions.length).toBeLessThanOrEqual(5);
});

test("within a module, only its ports import another layer, and that is its node", () => {
  const strays = importsOfModules.filter(({ path, target }) => {
    const [from, to] = [layerOf(path), layerOf(target)];
    return moduleOf(path) !== undefined && from !== to && to in MODULE_LAYERS && (from !== "ports" || to !== "node");
  });
  expect(strays).toEqual([]);
});

test("imports follow the arrows of the layout and no others", () => {
  const strays: string[] = [];
  for (const path of production) {
    const from = partOf(path);
    const allowed = from === "modules" ? arrowsInModule(path) : ARROWS[from];
    if (allowed === undefined) strays.push(`${path} lies in no part of the layout`);
    for (const { target } of importsOf(path)) {
      const to = partOf(target);
      if (to === from || to === "modules" || target.endsWith(".json") || BUILT.test(target)) continue;
      const viaInterface = allowed?.includes("env-interfaces") === true && ENV_INTERFACES.includes(target);
      const isReplyCode = allowed?.includes("cli-replies") === true && CLI_REPLIES.includes(target);
      const hasArrow = allowed?.some((part) => `${target}/`.startsWith(`src/${part}/`));
      if (!viaInterface && !isReplyCode && !hasArrow) strays.push(`${path} imports ${target}`);
    }
  }
  expect(strays).toEqual([]);
});

test("src has at most 22 folders, and the page about the architecture lists them", () => {
  const folders = readdirSync(join(ROOT, "src")).filter((name) => !name.includes("."));
  const documented = rowsIn(sectionOf(ARCHITECTURE, "Folders")).flatMap(([names = ""]) => codeIn(names));
  expect(documented.sort()).toEqual(folders.sort());
  expect(folders.length).toBeLessThanOrEqual(22);
});

const subfolders = Object.entries(SUBFOLDERS).flatMap(([folder, names]) =>
  names.map((name) => `src/${folder}/${name}`),
);

test("every subfolder has a place in the order of its siblings", () => {
  const present = new Set(production.map(dirname).filter((folder) => folder.split("/").length > 2));
  for (const folder of present) if (folder.split("/").length > 3) present.add(dirname(folder));
  expect(subfolders.toSorted()).toEqual([...present].sort());
});

test("no subfolder imports a sibling that lies above it", () => {
  const upwards = production.flatMap((path) =>
    importsOf(path).flatMap(({ target }) => {
      const [from, to] = [path.split("/"), target.split("/")];
      const depth = from.findIndex((name, i) => name !== to[i]) + 1;
      const [own, other] = [from, to].map((names) => subfolders.indexOf(names.slice(0, depth).join("/")));
      return own >= 0 && other > own ? [`${path} imports ${target}`] : [];
    }),
  );
  expect(upwards).toEqual([]);
});

test("no two classes have the same name", () => {
  const names = production.flatMap((path) => [...sourceOf(path).matchAll(/^(?:export )?(?:abstract )?class (\w+)/gm)]);
  const twice = [...Map.groupBy(names, ([, name]) => name)].filter(([, all]) => all.length > 1);
  expect(twice.map(([name]) => name)).toEqual([]);
});

test("no class of the wiring has over 25 fields", () => {
  const field = /^ {2}(?:(?:protected|private|override|readonly) )*#?\w+[?!]?(?::| =)/gm;
  const crowded = production
    .filter((path) => WIRING.test(path))
    .flatMap((path) => [...sourceOf(path).matchAll(/^(?:export )?(?:abstract )?class (\w+).*?^\}/gms)])
    .filter(([body]) => (body.match(field)?.length ?? 0) > WIRING_FIELDS_MAX);
  expect(crowded.map(([, name]) => name)).toEqual([]);
});

test("no constructor takes over five arguments", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const isTooLong = ([, list]) => {
    // Without types and nested brackets, the commas that remain separate the arguments.
    let flat = /constructor\((.*)\)/s.exec(transpiler.transformSync(`class A { constructor(${list}) {} }`))[1];
    for (const nested = /[([{][^()[\]{}]*[)\]}]/; nested.test(flat); ) flat = flat.replace(nested, "");
    return flat.split(",").length > 5;
  };
  const lists = (path) => [...sourceOf(path).matchAll(/^ {2}(?:\w+ )?constructor\((.*?)\) \{/gms)];
  expect(production.filter((path) => lists(path).some(isTooLong))).toEqual([]);
});

test("comments fit the width of the code", () => {
  const isTooLong = (line) => line.length > COMMENT_COLUMNS_MAX && /^\s*(\/\*|\*|\/\/)/.test(line);
  expect(production.filter((path) => sourceOf(path).split("\n").some(isTooLong))).toEqual([]);
});

test("no file imports itself, by whatever way", () => {
  const circles: string[] = [];
  const finished = new Set();
  const visit = (path, way) => {
    if (way.includes(path)) circles.push([...way.slice(way.indexOf(path)), path].join(" → "));
    if (finished.has(path) || way.includes(path)) return;
    for (const { target } of importsOf(path)) if (production.includes(target)) visit(target, [...way, path]);
    finished.add(path);
  };
  for (const path of production) visit(path, []);
  expect(circles).toEqual([]);
});

test("only src/env touches clock, chance, timers, files and sockets", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const strays: string[] = [];
  for (const path of production) {
    if (path.startsWith("src/env/")) continue;
    const code = transpiler.transformSync(sourceOf(path), path.endsWith("x") ? "tsx" : "ts");
    for (const { words, except } of WORLD) {
      const word = words.exec(code)?.[0];
      if (word !== undefined && !except.some((prefix) => path.startsWith(prefix))) strays.push(`${path} says ${word}`);
    }
  }
  expect(strays).toEqual([]);
});

test("every file of the source opens with a comment", () => {
  expect(production.filter((path) => !/^(#!.*\n)?\/\*\*/.test(sourceOf(path)))).toEqual([]);
});

test("the client, the drivers, the images and the commands have the versions that package.json states", () => {
  expect(outdatedCopies().map(({ path }) => path)).toEqual([]);
});

test("the linter minds any, default exports and functions longer than 70 lines", () => {
  const settings: unknown = JSON.parse(readFileSync(join(ROOT, "biome.json"), "utf8"));
  expect(settings).toMatchObject({
    linter: {
      rules: {
        style: { noDefaultExport: "error" },
        suspicious: { noExplicitAny: "error" },
      },
    },
    overrides: [
      {
        includes: ["src/**", "workers/**"],
        linter: {
          rules: { complexity: { noExcessiveLinesPerFunction: { level: "error", options: { maxLines: 70 } } } },
        },
      },
    ],
  });
});

test("every exported name of src is imported by someone", () => {
  const taken = new Map<string, Set<string>>();
  for (const path of everything) {
    for (const { target, names } of importsOf(path)) {
      const set = taken.get(target) ?? new Set();
      for (const name of names) set.add(name);
      taken.set(target, set);
    }
  }
  const dead: string[] = [];
  for (const path of production) {
    if (PUBLIC_FILES.includes(path) || !path.startsWith("src/")) continue;
    const names = taken.get(path);
    if (names?.has("*") === true) continue;
    for (const { name, isType } of exportsOf(path)) {
      if (names?.has(name) === true || (isType && isNamedTwice(path, name))) continue;
      dead.push(`${path} exports ${name}`);
    }
  }
  expect(dead).toEqual([]);
});

test("tests and benchmarks import only names that src exports", () => {
  const missing: string[] = [];
  for (const path of everything) {
    if (production.includes(path)) continue;
    for (const { target, names } of importsOf(path)) {
      if (!production.includes(target) || PUBLIC_FILES.includes(target)) continue;
      const exported = new Set(["*", ...exportsOf(target).map(({ name }) => name), ...passedOnBy(target)]);
      for (const name of names) if (!exported.has(name)) missing.push(`${path} imports ${name} from ${target}`);
    }
  }
  expect(missing).toEqual([]);
});

test("each planted bug finds the text that it changes exactly once", () => {
  const bugs = { ...PLANTED_BUGS, ...PLANTED_ENGINE_BUGS, ...PLANTED_REPAIR_BUGS };
  const astray = Object.entries(bugs).flatMap(([bug, { changes }]) =>
    changes
      .filter(({ file, text }) => sourceOf(file).split(text).length !== 2)
      .map(({ file, text }) => `${bug}: ${file}: ${text}`),
  );
  expect(astray).toEqual([]);
});

/** Names in `export { … }`, of the file's own or of another. */
function passedOnBy(path: string): string[] {
  const clauses = [...sourceOf(path).matchAll(/^export\s+(?:type\s+)?\{([^}]*)\}/gm)];
  return clauses.flatMap(([, names = ""]) => names.split(",").map((piece) => piece.trim().split(/\s+/).at(-1) ?? ""));
}

function exportsOf(path: string): { name: string; isType: boolean }[] {
  const declaration =
    /^export\s+(?:abstract\s+|async\s+|declare\s+)*(function\*?|class|const|let|interface|type)\s+(\w+)/gm;
  return [...sourceOf(path).matchAll(declaration)].map(([, kind = "", name = ""]) => ({
    name,
    isType: kind === "interface" || kind === "type",
  }));
}

/** A type may be exported because another declaration of its file speaks of it. */
function isNamedTwice(path: string, name: string): boolean {
  return [...sourceOf(path).matchAll(new RegExp(`\\b${name}\\b`, "g"))].length > 1;
}

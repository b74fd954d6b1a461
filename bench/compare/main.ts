/**
 * EnvelopeDB beside the installed peers, with the same durability and load, in alternating rounds: bun run bench
 * compare --help
 */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { realNumber, wholeNumber } from "../../src/cli/options.ts";
import { describeDisk } from "../../src/cli/tune/machine.ts";
import { type DiskTimes, diskTimes } from "../support/device.ts";
import { postgresFolder } from "../support/postgres.ts";
import { placeScratchUnder, scratchDirectory } from "../support/processes.ts";
import { selectionFrom } from "../support/selection.ts";
import { figure, printTable } from "../support/table.ts";
import { APPLICATIONS } from "./application-rows.ts";
import { ARCHIVE } from "./archive-rows.ts";
import { COLD } from "./cold-rows.ts";
import { COLLECTIONS } from "./collection-rows.ts";
import { HAS_BENCHMARK_PROGRAM } from "./contestant.ts";
import { EMBEDDED, embeddedMatrix } from "./embedded-rows.ts";
import { ENGINE } from "./engine-rows.ts";
import { EVERYDAY } from "./everyday-rows.ts";
import { publish, Refusal, rowsOfDisk } from "./publish.ts";
import { QUEUES } from "./queue-rows.ts";
import { cellsOf, README_HEAD, README_ROWS, remarksOf, withReadmeResult } from "./report.ts";
import type { Plan, Result } from "./row.ts";
import { SEARCH } from "./search-rows.ts";
import { MEMORY, SERVERS, serverMatrix } from "./server-rows.ts";
import { SHOP } from "./shop-rows.ts";
import { SpeedCheck, thisMachine } from "./steadiness.ts";
import { TOTALS } from "./totals-rows.ts";
import { UNCACHED } from "./uncached-rows.ts";

const ROOT = join(import.meta.dir, "../..");
const MATRIX = [embeddedMatrix, serverMatrix].flatMap((suite) => [
  suite("100b", 100, 100_000),
  suite("1k", 1_000, 100_000),
  suite("64k", 65_536, 2_000),
]);
const SUITES = [
  ...EMBEDDED,
  ...COLD,
  ...SERVERS,
  ...COLLECTIONS,
  QUEUES,
  APPLICATIONS,
  SHOP,
  ...ARCHIVE,
  ...EVERYDAY,
  ...TOTALS,
  SEARCH,
  UNCACHED,
  ...ENGINE,
  MEMORY,
  ...MATRIX,
];
const ROWS = SUITES.flatMap(({ rows }) => rows);
const NAMES = ROWS.map(({ name }) => name);

/** For each peer: what is missing, or null. */
const PEERS: Readonly<Record<string, string | null>> = {
  valkey: missingProgram("valkey-server"),
  "valkey-replicas": missingProgram("valkey-server") ?? missingProgram("valkey-benchmark") ?? missingSequences(),
  redis: missingProgram("redis-server"),
  kvrocks: missingProgram("kvrocks"),
  memcached: missingProgram("memcached"),
  etcd: missingProgram("etcd"),
  postgres: postgresFolder() === null ? "initdb is not on the PATH" : null,
  rocksdb: missingProgram("db_bench"),
  lmdb: missingPackage("lmdb"),
  "classic-level": missingPackage("classic-level"),
  sqlite: null,
  floor: null,
};

const README_PEERS = ["valkey", "valkey-replicas", "kvrocks", "postgres", "sqlite"];

interface Flags extends Pick<Plan, "seconds" | "scale" | "baseline" | "texts"> {
  readonly rounds?: number;
  readonly only?: string[];
  readonly peers?: string[];
  readonly nodeFlags?: string[];
  readonly directory?: string;
  readonly list?: true;
  readonly write?: true;
}

const flags = new Command("bench compare")
  .description("EnvelopeDB beside the installed peers.")
  .option(
    "--only <rows>",
    "names, beginnings or globs, by commas: ycsb,server-set-1; readme is the README's table (default: all but matrix)",
    (text) => selectionFrom(NAMES)(text.replace(/\breadme\b/, Object.keys(README_ROWS).join())),
  )
  .option("--list", "print the rows and measure nothing")
  .option("--peers <names>", `by commas, or none: ${Object.keys(PEERS).join(",")}`, peerList)
  .option(
    "--rounds <count>",
    "turns of each contestant; the median counts (default: 7, for readme 5)",
    wholeNumber(1, 99),
  )
  .option("--seconds <seconds>", "length of a turn", realNumber(0.01, 600), 1)
  .option("--scale <factor>", "on all numbers of keys", realNumber(0.0001, 1), 1)
  .addOption(new Option("--short", "a quick look: --seconds 0.3 --scale 0.1").implies({ seconds: 0.3, scale: 0.1 }))
  .option(
    "--directory <directory>",
    "a directory on the disk to measure; the data goes into new subfolders, which are removed (default: TMPDIR)",
    writableDirectory,
  )
  .option("--baseline <checkout>", "another build with its node_modules, as the peer of page-tables", checkout)
  .option(
    "--texts <file>",
    "texts for the rows of search, as bench/search/dictionary-texts.ts prints them",
    existingFile,
  )
  .option("--node-flags <flags>", 'settings of the nodes: "--workers 1"', (text) => text.trim().split(/\s+/))
  .addOption(
    new Option(
      "--write",
      "replace the measured rows in docs/reference/benchmarks.md, its chart and the README, if the machine was steady",
    ).conflicts(["short", "scale", "nodeFlags", "peers"]),
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse()
  .opts<Flags>();

if (flags.list) {
  for (const { name, work } of ROWS) if (flags.only?.includes(name) ?? true) console.log(name.padEnd(32) + work);
} else {
  // Not awaited: during a top-level await, Bun continues after an uncaught exception.
  void compare(withInput(flags.only ?? NAMES.filter((name) => !name.startsWith("matrix-"))))
    .catch(reportRefusal)
    .then(() => process.exit());
}

/** Leaves out the rows of search if they have no texts. */
function withInput(selected: readonly string[]): readonly string[] {
  const lacking = SEARCH.rows
    .map(({ name }) => name)
    .filter((name) => flags.texts === undefined && selected.includes(name));
  if (lacking.length > 0) console.error(`Without ${lacking.join(", ")}: --texts is missing.`);
  return selected.filter((name) => !lacking.includes(name));
}

async function compare(selected: readonly string[]): Promise<void> {
  const isReadme = selected.join() === Object.keys(README_ROWS).join();
  const wanted = flags.peers ?? (isReadme ? README_PEERS : Object.keys(PEERS));
  for (const peer of wanted) if (PEERS[peer] !== null) console.error(`Without ${peer}: ${PEERS[peer]}.`);
  if (!HAS_BENCHMARK_PROGRAM)
    console.error("Without valkey-benchmark or redis-benchmark on the PATH, the comparison uses its own generator.");
  if (flags.directory !== undefined) placeScratchUnder(flags.directory);
  const disk = measureDisk();
  const names = flags.write ? rowsOfDisk(selected, flags.directory === undefined ? null : disk) : selected;
  const skipped = selected.filter((name) => !names.includes(name));
  if (skipped.length > 0) console.error(`Without ${skipped.join(", ")}: --write takes them from another disk.`);
  const speed = await SpeedCheck.start(thisMachine(1000 * flags.seconds));
  console.error(`The machine: the fixed work takes ${figure(speed.referenceMs)} ms.`);
  const peers = new Set(wanted.filter((peer) => PEERS[peer] === null));
  const plan: Plan = { rounds: isReadme ? 5 : 7, ...flags, peers, nodeFlags: flags.nodeFlags ?? [], speed };
  const results = await (isReadme
    ? printReadmeTable(measure(names, plan), disk)
    : printRows(names, measure(names, plan)));
  if (speed.repeatCount > 0) console.error(`Rounds repeated after a change of speed: ${speed.repeatCount}.`);
  if (speed.failure !== null)
    console.error(`The machine changed its speed, and repeats did not help: ${speed.failure}.`);
  if (flags.write) for (const note of publish(ROOT, { results, disk, speed })) console.error(note);
}

function reportRefusal(cause: unknown): void {
  if (!(cause instanceof Refusal)) throw cause;
  console.error(`--write has changed no file: ${cause.message}.`);
  process.exitCode = 1;
}

function measureDisk(): DiskTimes {
  using directory = scratchDirectory();
  const disk = diskTimes(directory.path);
  console.error(`The disk: ${describeDisk(directory.path)}, uncached read ${Math.ceil(1000 * disk.readMs)} µs.`);
  return disk;
}

/** Standard output gets only the table. The details of each row go to standard error as soon as it is measured. */
async function printReadmeTable(results: AsyncIterable<Result>, disk: DiskTimes): Promise<Result[]> {
  const printed: Result[] = [];
  for await (const result of results) {
    console.error([result.row.name, ...cellsOf(result), remarksOf(result)].join(" | "));
    printed.push(result);
  }
  console.log(printed.reduce((table, result) => withReadmeResult(table, result, disk), README_HEAD).trimEnd());
  return printed;
}

async function printRows(names: readonly string[], results: AsyncIterable<Result>): Promise<Result[]> {
  const first = "row".padEnd(Math.max(...names.map((name) => name.length)));
  const print = printTable(
    first,
    "EnvelopeDB",
    "best peer".padEnd(25),
    "ratio (rounds)".padEnd(16),
    "goal".padEnd(13),
    "generator".padEnd(26),
    "remarks",
  );
  const printed: Result[] = [];
  for await (const result of results) {
    print(result.row.name, ...cellsOf(result), remarksOf(result));
    printed.push(result);
  }
  return printed;
}

async function* measure(names: readonly string[], plan: Plan): AsyncIterable<Result> {
  for (const suite of SUITES) {
    const left = suite.rows.filter(({ name }) => names.includes(name));
    // After a failure the remaining rows get new processes.
    while (left.length > 0) {
      try {
        for await (const result of suite.run([...left], plan)) {
          yield result;
          // Nothing will be written, so further rows would only cost time.
          if (flags.write && plan.speed.failure !== null) return;
          left.shift();
        }
      } catch (cause) {
        console.error(`${left.shift()?.name ?? "Cleaning up"} failed: ${(cause as Error).message}`);
        process.exitCode = 1;
      }
    }
  }
}

function peerList(text: string): string[] {
  const names = text === "none" ? [] : text.split(",");
  if (names.every((name) => Object.hasOwn(PEERS, name))) return names;
  throw new InvalidArgumentError(`The peers are ${Object.keys(PEERS).join(", ")}.`);
}

function writableDirectory(text: string): string {
  try {
    accessSync(`${resolve(text)}/`, constants.W_OK);
    return resolve(text);
  } catch (cause) {
    throw new InvalidArgumentError(`It must be a writable directory (${(cause as NodeJS.ErrnoException).code}).`);
  }
}

function checkout(text: string): string {
  if (existsSync(join(text, "src/main.ts"))) return resolve(text);
  throw new InvalidArgumentError("It must be a checkout, with src/main.ts.");
}

function existingFile(text: string): string {
  if (statSync(text, { throwIfNoEntry: false })?.isFile()) return resolve(text);
  throw new InvalidArgumentError("It must be a file.");
}

function missingProgram(name: string): string | null {
  return Bun.which(name) === null ? `${name} is not on the PATH` : null;
}

function missingSequences(): string | null {
  const hasThem = Bun.spawnSync(["valkey-benchmark", "--help"]).stdout.includes("__data__");
  return hasThem ? null : "this valkey-benchmark is too old to send WAITAOF after each SET";
}

function missingPackage(name: string): string | null {
  return existsSync(join(import.meta.dir, "../engine/node_modules", name))
    ? null
    : "run `bun install --cwd bench/engine`";
}

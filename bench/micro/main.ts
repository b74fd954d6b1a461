/** Small benchmarks of single parts, timed by tinybench: bun run bench micro --help */
import { Command, Option } from "commander";
import { Bench } from "tinybench";
import { realNumber, wholeNumber } from "../../src/cli/options.ts";
import { selectionFrom } from "../support/selection.ts";
import { printTable } from "../support/table.ts";
import { BRIDGE } from "./bridge.ts";
import type { Context } from "./case.ts";
import { TABLES } from "./tables.ts";
import { WIRE } from "./wire.ts";

const CASES = { ...BRIDGE, ...TABLES, ...WIRE };

interface Flags extends Pick<Context, "compression" | "tableIo"> {
  readonly only?: string[];
  readonly list?: true;
  readonly seconds: number;
  readonly keys: number;
}

const flags = new Command("bench micro")
  .description("memtable, ring, tables, parser and codecs alone; keys have 16 bytes, values 100")
  .option("--only <rows>", "names, beginnings or globs, by commas: ring,tables-find", selectionFrom(Object.keys(CASES)))
  .option("--list", "print the rows and measure nothing")
  .option("--seconds <seconds>", "for each row", realNumber(0.001, 600), 0.5)
  .option("--keys <count>", "in memtable and tables", wholeNumber(100, 4_000_000), 100_000)
  .addOption(new Option("--compression <kind>", "of tables").choices(["none", "zstd"]).default("none"))
  .addOption(new Option("--table-io <kind>", "how tables are read").choices(["mmap", "direct"]).default("mmap"))
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse()
  .opts<Flags>();

const names = flags.only ?? Object.keys(CASES);
if (flags.list) console.log(names.join("\n"));
else {
  const print = printTable("row".padEnd(18), "operations/s", "ns, median", "margin, %", "samples");
  for (const name of names) {
    print(name, ...measure(name));
    // Lets a signal end the run.
    await Bun.sleep(1);
  }
}

function measure(name: string): number[] {
  using resources = new DisposableStack();
  const work = CASES[name]!({ ...flags, keyCount: flags.keys, resources });
  const time = flags.seconds * 1000;
  const bench = new Bench({ time, iterations: 3, warmupTime: time / 2, warmupIterations: 1, throws: true });
  let count = 0;
  const run = (): void => {
    count = work.run();
  };
  const { result } = bench.add(name, run, { async: false, beforeEach: () => void work.reset?.() }).runSync()[0]!;
  if (result.state !== "completed" || count === 0) throw new Error(`${name} did no work`);
  const { p50, rme, samplesCount } = result.latency;
  return [(count * 1000) / p50, (p50 * 1e6) / count, rme, samplesCount];
}

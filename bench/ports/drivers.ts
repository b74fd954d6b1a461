/**
 * Compares a driver with the Redis client of its language, against the same node and in alternating rounds. The loads
 * of Go and Rust are projects of their own, so the drivers do not depend on Redis clients.
 *
 *   pip install ./sdk/python redis hiredis    (only for Python)
 *   bun bench/ports/drivers.ts python|go|rust [--callers 50] [--rounds 5] [--seconds 1]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { outputOf } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { figure, printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const beside = (path: string): string => join(import.meta.dir, path);
/** Each load takes the arguments PORT CALLERS ROUNDS SECONDS, and prints a line of JSON for each kind of work. */
const LOADS = new Map([
  ["python", ["python3", beside("python-driver.py")]],
  ["go", ["go", "run", "-C", beside("go-driver"), "."]],
  ["rust", ["cargo", "run", "--quiet", "--release", "--locked", "--manifest-path", beside("rust-driver/Cargo.toml")]],
]);

const option = (value: string) => ({ type: "string", default: value }) as const;
const options = { callers: option("50"), rounds: option("5"), seconds: option("1") };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const load = LOADS.get(positionals.join(" "));
if (load === undefined) throw new Error(`name one language: ${[...LOADS.keys()].join(", ")}`);

using node = await startNodes();
const output = await outputOf([...load, `${node.ports[0]}`, values.callers, values.rounds, values.seconds]);
const printRow = printTable("calls per second", "envelopedb", "Redis client", "ratio (rounds)  ");
for (const line of output.trim().split("\n")) {
  const { work, ours, theirs } = JSON.parse(line);
  const ratios = ours.map((rate: number, round: number) => rate / theirs[round]);
  const range = `${figure(Math.min(...ratios))}–${figure(Math.max(...ratios))}`;
  printRow(work, median(ours), median(theirs), `${figure(median(ratios))} (${range})`);
}

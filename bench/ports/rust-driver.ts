/**
 * Compares the Rust driver with redis-rs against the same node, in alternating rounds. The load is a crate of its own,
 * so the driver does not depend on redis-rs.
 *
 *   bun bench/ports/rust-driver.ts [--callers 50] [--rounds 5] [--seconds 1]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { outputOf } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { figure, printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const option = (value: string) => ({ type: "string", default: value }) as const;
const { values } = parseArgs({ options: { callers: option("50"), rounds: option("5"), seconds: option("1") } });

const manifest = join(import.meta.dir, "rust-driver/Cargo.toml");
const cargo = ["cargo", "run", "--quiet", "--release", "--locked", "--manifest-path", manifest];
using node = await startNodes();
const output = await outputOf([...cargo, `${node.ports[0]}`, values.callers, values.rounds, values.seconds]);
const printRow = printTable("calls per second", "envelopedb", "redis-rs", "ratio (rounds)  ");
for (const line of output.trim().split("\n")) {
  const { work, ours, theirs } = JSON.parse(line);
  const ratios = ours.map((rate: number, round: number) => rate / theirs[round]);
  const range = `${figure(Math.min(...ratios))}–${figure(Math.max(...ratios))}`;
  printRow(work, median(ours), median(theirs), `${figure(median(ratios))} (${range})`);
}

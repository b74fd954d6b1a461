/**
 * Compares the Go driver with go-redis against the same node, in alternating rounds. The load is a module of its own,
 * so the driver does not depend on go-redis.
 *
 *   bun bench/ports/go-driver.ts [--callers 50] [--rounds 5] [--seconds 1]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { outputOf } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { figure, printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const option = (value: string) => ({ type: "string", default: value }) as const;
const { values } = parseArgs({ options: { callers: option("50"), rounds: option("5"), seconds: option("1") } });

using node = await startNodes();
const flags = Object.entries({ ...values, port: node.ports[0] }).map(([name, value]) => `-${name}=${value}`);
const output = await outputOf(["go", "run", "-C", join(import.meta.dir, "go-driver"), ".", ...flags]);
const printRow = printTable("calls per second", "envelopedb", "go-redis", "ratio (rounds)  ");
for (const line of output.trim().split("\n")) {
  const { work, ours, theirs } = JSON.parse(line);
  const ratios = ours.map((rate: number, round: number) => rate / theirs[round]);
  const range = `${figure(Math.min(...ratios))}–${figure(Math.max(...ratios))}`;
  printRow(work, median(ours), median(theirs), `${figure(median(ratios))} (${range})`);
}

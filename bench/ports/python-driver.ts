/**
 * Compares the Python driver with redis-py against the same node, in alternating rounds.
 *
 *   pip install ./sdk/python redis hiredis
 *   bun bench/ports/python-driver.ts [--callers 50] [--rounds 5] [--seconds 1]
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
const script = join(import.meta.dir, "python-driver.py");
const output = await outputOf(["python3", script, `${node.ports[0]}`, values.callers, values.rounds, values.seconds]);
const printRow = printTable("calls per second", "envelopedb", "redis-py", "ratio (rounds)  ");
for (const line of output.trim().split("\n")) {
  const { work, ours, theirs } = JSON.parse(line);
  const ratios = ours.map((rate: number, round: number) => rate / theirs[round]);
  const range = `${figure(Math.min(...ratios))}–${figure(Math.max(...ratios))}`;
  printRow(work, median(ours), median(theirs), `${figure(median(ratios))} (${range})`);
}

/** `bun run costs`: measures the table of costs, prints it, and fails if a cost is too high. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { type Cell, CELLS, type Cost, nameOf } from "./cells.ts";
import { EXCEPTIONS, LIMITS } from "./limits.ts";
import { measureAll } from "./measure-all.ts";
import { decodeRecord, encodeRecord } from "./record-format.ts";
import { baselineOf, brokenLimits, brokenRules, improvements, needlessExceptions, regressions } from "./rules.ts";

const RECORD = join(import.meta.dir, "record.txt");
const PROCESSES_MAX = 4;
/** Starting a process takes about as long as measuring this many cells. */
const CELLS_PER_PROCESS_MIN = 8;

/** Parses a filter. It takes names with commas between them, in which a star stands for any text. */
function filterOf(field: keyof Cell) {
  const names = [...new Set(CELLS.map((cell) => String(cell[field])))];
  const matching = (pattern: string): string[] => {
    const glob = new Bun.Glob(pattern.trim());
    const found = names.filter((name) => glob.match(name) || glob.match(name.replace(/^a /, "")));
    if (found.length === 0) throw new InvalidArgumentError(`Choose among: ${names.join(", ")}.`);
    return found;
  };
  return (text: string, earlier: string[] = []): string[] => [...earlier, ...text.split(",").flatMap(matching)];
}

function countOf(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("It must be a whole number from 1.");
  return Number(text);
}

const command = new Command("bun run costs")
  .description(
    "Counts what one request costs on simulated nodes. A filter takes names with commas, and * for any text.",
  )
  .option("--load <names>", "only these loads", filterOf("load"))
  .option("--set-up <names>", "only these set-ups", filterOf("setUp"))
  .option("--place <names>", "only on a leader, or only through a follower", filterOf("place"))
  .option("--clients <counts>", "only with 20, or only with 200 clients", filterOf("clients"))
  .option("--processes <count>", "the most processes", countOf, Math.min(PROCESSES_MAX, availableParallelism()))
  .option("--write", "write the measured cells into the record, instead of comparing them with it")
  .parse();
const { processes, write, ...filters } = command.opts();

const chosen = CELLS.filter((cell) => Object.keys(filters).every((field) => filters[field].includes(`${cell[field]}`)));
if (chosen.length === 0) command.error("No cell matches all filters.");
const needed = new Set([...chosen, ...chosen.map(baselineOf)].map(nameOf));
const cells = CELLS.filter((cell) => needed.has(nameOf(cell)));
const record = decodeRecord(existsSync(RECORD) ? readFileSync(RECORD, "utf8") : "");

const outcomes = new Map<string, Cost | string>();
const processCount = Math.min(processes, Math.ceil(cells.length / CELLS_PER_PROCESS_MIN));
await measureAll(cells, processCount, (cell, outcome) => {
  outcomes.set(nameOf(cell), "cost" in outcome ? outcome.cost : outcome.error);
  if (process.stderr.isTTY) process.stderr.write(`${outcomes.size} of ${cells.length} cells\r`);
});
const costs = new Map<string, Cost>();
const errors: string[] = [];
for (const name of cells.map(nameOf)) {
  const outcome = outcomes.get(name);
  if (typeof outcome === "string") errors.push(`${name}: ${outcome}`);
  else costs.set(name, outcome);
}

const failures = [
  ...errors,
  ...brokenRules(costs, EXCEPTIONS),
  ...brokenLimits(costs, LIMITS),
  ...needlessExceptions(costs, EXCEPTIONS),
  ...(write ? [] : regressions(costs, record)),
];
console.log(encodeRecord(costs));
for (const failure of failures) console.log(`FAIL ${failure}`);
const cheaperCount = improvements(costs, record).length;
if (write) writeFileSync(RECORD, encodeRecord(new Map([...record, ...costs])));
else if (cheaperCount > 0) console.log(`${cheaperCount} cells are far below their record. Renew it with --write.`);
console.log(`${cells.length} cells, ${failures.length} failures`);
process.exitCode = failures.length === 0 ? 0 : 1;

/**
 * How long a three-node cluster with default timeouts accepts no writes after a fault of its leader, while clients write and read
 * through all nodes: the longest gap between two acknowledged writes of any of them, after the start and after the end of the
 * fault. At the end all answers are checked, so a lost acknowledged write or a stale read makes the run fail.
 *
 *   bun bench/cluster/failover.ts [--faults kill,stop,partition] [--rounds 10] [--clients 50]
 *
 * test/process/faults/misfortune.ts describes the faults. A fault lasts three seconds.
 */
import { parseArgs } from "node:util";
import { isMisfortune, MISFORTUNES, type Misfortune } from "../../test/process/faults/misfortune.ts";
import { RecordedClients } from "../../test/process/recorded-clients.ts";
import { Gap } from "../support/gap.ts";
import { startNodes } from "../support/servers.ts";
import { type Cell, printTable } from "../support/table.ts";
import { median } from "../support/turns.ts";

const FAULT_MS = 3_000;
const AFTER_MS = 2_000;
/** Of a stopped node's clients. */
const REPLY_TIMEOUT_MS = 2_000;
const WARM_UP_WRITES = 2_000;
const STEADY_WRITES = 200;

interface Round {
  readonly gapMs: number;
  readonly gapAfterMs: number;
  readonly writes: number;
  readonly undecidedCount: number;
  readonly wrong: readonly string[];
}

const { values } = parseArgs({
  options: {
    faults: { type: "string", default: "kill,stop,partition" },
    rounds: { type: "string", default: "10" },
    clients: { type: "string", default: "50" },
  },
});
const names = values.faults.split(",").map((name) => {
  if (!isMisfortune(name)) throw new Error(`${name} is none of ${Object.keys(MISFORTUNES).join(", ")}`);
  return name;
});
const roundCount = Number(values.rounds);
const clientCount = Number(values.clients);

using nodes = await startNodes({ nodes: 3, workers: 1, linked: true });
const { cluster } = nodes;
const lines: Cell[][] = [];
let wrongCount = 0;
for (const name of names) {
  const rounds: Round[] = [];
  for (let i = 1; i <= roundCount; i++) {
    const round = await play(MISFORTUNES[name], `${name}:${i}:`, i);
    rounds.push(round);
    for (const wrong of round.wrong) console.log(wrong);
    console.log(`${name} ${i}: ${round.gapMs.toFixed(0)} ms, and ${round.gapAfterMs.toFixed(0)} ms when it was over`);
  }
  wrongCount += rounds.reduce((sum, { wrong }) => sum + wrong.length, 0);
  lines.push(lineOf(name, rounds));
}
const gaps = ["gap ms, median", "worst", "when over, median", "worst"];
const print = printTable("fault", "rounds", ...gaps, "writes", "keys wrong", "undecided");
for (const line of lines) print(...line);
process.exitCode = wrongCount > 0 ? 1 : 0;

async function play(fault: Misfortune, keyPrefix: string, seed: number): Promise<Round> {
  const gap = new Gap();
  const clients = new RecordedClients(cluster, {
    clients: clientCount,
    keyPrefix,
    registers: 20,
    counters: 5,
    seed,
    thinkMsMax: 0,
    replyTimeoutMs: REPLY_TIMEOUT_MS,
    onWritten: () => gap.note(),
  });
  await clients.written(WARM_UP_WRITES);
  const leader = await cluster.leader();
  gap.restart();
  await fault.begin(cluster, leader);
  await Bun.sleep(FAULT_MS);
  await clients.written(STEADY_WRITES);
  const gapMs = gap.longestMs;
  gap.restart();
  await fault.end(cluster, leader);
  await Bun.sleep(AFTER_MS);
  await clients.written(STEADY_WRITES);
  const gapAfterMs = gap.longestMs;
  const { wrong, undecidedCount } = await clients.verdict();
  await cluster.caughtUp(await cluster.leader());
  return { gapMs, gapAfterMs, writes: clients.writtenCount, wrong, undecidedCount };
}

function lineOf(name: string, rounds: readonly Round[]): Cell[] {
  const sum = (of: (round: Round) => number): number => rounds.reduce((total, round) => total + of(round), 0);
  const gaps = rounds.map(({ gapMs }) => gapMs);
  const gapsAfter = rounds.map(({ gapAfterMs }) => gapAfterMs);
  const times = [median(gaps), Math.max(...gaps), median(gapsAfter), Math.max(...gapsAfter)];
  const counts = [sum(({ writes }) => writes), sum(({ wrong }) => wrong.length), sum((one) => one.undecidedCount)];
  return [name, rounds.length, ...times, ...counts];
}

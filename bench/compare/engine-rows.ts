/** The rows of the storage engine alone. The engine benchmark (bench/engine) measures them. */
import { join } from "node:path";
import type { Row as EngineRow } from "../engine/report.ts";
import { outputOf, scratchDirectory } from "../support/processes.ts";
import { type Row, type Suite, scaled } from "./row.ts";

const NAMES = { envelope: "EnvelopeDB", "rocksdb-tuned": "RocksDB, tuned" };

const SPEED: Suite = {
  rows: [
    { name: "engine-fillrandom", work: "1 M single writes, no sync", unit: "/s", goal: 1.1 },
    { name: "engine-fillrandom16", work: "the same in batches of 16", unit: "/s", goal: 1.8 },
    { name: "engine-readmissing", work: "reads of missing keys", unit: "/s", goal: 1 },
  ],
  async *run(selected, plan) {
    const peers = plan.peers.has("rocksdb") ? "rocksdb-tuned" : "none";
    for (const row of selected) {
      const measure = row.name.replace("engine-", "");
      const round = (): Promise<EngineRow[]> => runEngines(measure, scaled(1_000_000, plan), peers);
      const measured = (await plan.speed.takeRounds(plan.rounds, round)).flat();
      const figures = Object.entries(NAMES).map(([name, contestant]) => {
        return { contestant, values: measured.filter(({ engine }) => engine === name).map((one) => one.opsPerSecond) };
      });
      yield { row, figures: figures.filter(({ values }) => values.length > 0) };
    }
  },
};

const DISK: Suite<Row & { readonly field: "writeAmplification" | "spaceAmplification" }> = {
  rows: [
    {
      name: "disk-written",
      work: "bytes written for a byte, 10 M writes",
      unit: " ×",
      limit: 3,
      field: "writeAmplification",
    },
    {
      name: "disk-space",
      work: "files beside live data after them",
      unit: " ×",
      limit: 1.4,
      field: "spaceAmplification",
    },
  ],
  async *run(selected, plan) {
    const [own] = await runEngines("fillrandom16", scaled(10_000_000, plan), "none");
    for (const row of selected) yield { row, figures: [{ contestant: NAMES.envelope, values: [own![row.field]!] }] };
  },
};

export const ENGINE: readonly Suite[] = [SPEED, DISK];

async function runEngines(measure: string, keys: number, peers: string): Promise<EngineRow[]> {
  using directory = scratchDirectory();
  const program = [process.execPath, join(import.meta.dir, "../engine/main.ts"), "--json", "--rounds", "1"];
  const flags = ["--only", measure, "--keys", String(keys), "--reads", String(keys), "--peers", peers];
  return JSON.parse(await outputOf([...program, ...flags, "--directory", directory.path]));
}

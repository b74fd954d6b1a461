/** The buckets and workloads of a soak, and the rolling upgrade during which they start. */
import { dirname } from "node:path";
import { MAIN } from "../process/test-cluster.ts";
import type { Run, Workload } from "./run.ts";
import { bank } from "./workloads/bank.ts";
import { changes } from "./workloads/changes.ts";
import { documents } from "./workloads/documents.ts";
import { expiry } from "./workloads/expiry.ts";
import { jobs } from "./workloads/jobs.ts";
import { ledger } from "./workloads/ledger.ts";
import { registers } from "./workloads/registers.ts";
import { hashFields, plainKeys, provedKeys, quorumKeys } from "./workloads/stores.ts";

/** The settings of each bucket, and the feature that they need (src/cluster/api/features.ts). */
const BUCKETS = {
  plain: [{}, "twoPhaseCommit"],
  single: [{ placement: "single" }, "placement"],
  ledger: [{ integrity: "ledger", batch: 16 }, "integrity"],
  state: [{ integrity: "state" }, "integrity"],
  quorum: [{ consistency: "quorum" }, "quorum"],
  documents: [{}, "schemas"],
  watched: [{ history: "5m", changes: "5m" }, "changes"],
} as const;
export const BUCKET_NAMES = Object.keys(BUCKETS);

type Row = [create: (run: Run) => Workload | Promise<Workload>, buckets: (keyof typeof BUCKETS)[], feature?: string];

const WORKLOADS: readonly Row[] = [
  [registers, ["plain", "single", "state"]],
  [plainKeys, ["plain"]],
  [quorumKeys, ["quorum"]],
  [provedKeys, ["state"]],
  [ledger, ["ledger"]],
  [expiry, ["plain", "state", "quorum"]],
  [changes, ["watched"]],
  [(run) => bank(run, "plain"), ["plain"]],
  [(run) => bank(run, "single"), ["single"]],
  [documents, ["documents"]],
  [hashFields, ["plain"], "collections"],
  [jobs, ["plain"], "collections"],
];

/** Starts the workloads that the first build can serve, replaces node after node, and then starts the others. */
export async function upgradeUnderLoad(run: Run, firstProgram: string): Promise<Workload[]> {
  const { cluster } = run;
  const [table] = new Bun.Glob("cluster/**/features.ts").scanSync({ cwd: dirname(firstProgram), absolute: true });
  const { Feature } = await import(table!);
  const isEarly = ([, buckets, feature]: Row): boolean =>
    [...buckets.map((name) => BUCKETS[name][1]), ...(feature ? [feature] : [])].every((name) => name in Feature);

  const early = await start(run, WORKLOADS.filter(isEarly));
  for (const node of cluster.nodes) {
    run.say(`replacing n${node + 1}`);
    await cluster.replace(node, MAIN);
    await run.served(`the upgrade of n${node + 1}`);
  }
  const late = await start(
    run,
    WORKLOADS.filter((row) => !isEarly(row)),
  );
  return [...early, ...late];
}

async function start(run: Run, rows: readonly Row[]): Promise<Workload[]> {
  const { cluster, db } = run;
  const hasAgreed = async (node: number) => (await cluster.status(node))?.features?.every(({ agreed }) => agreed);
  await run.until(
    () => "the members did not agree on their features",
    async () => (await Promise.all(cluster.nodes.map(hasAgreed))).every(Boolean),
  );
  for (const name of new Set(rows.flatMap(([, buckets]) => buckets))) {
    await run.insist(`the bucket ${name}`, () => db.buckets.create(name, { ...BUCKETS[name][0], ifAbsent: true }));
  }
  const workloads = await Promise.all(rows.map(([create]) => create(run)));
  for (const workload of workloads) run.start(workload);
  await run.served("the start of workloads");
  return workloads;
}

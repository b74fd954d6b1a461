/** The buckets and workloads of a soak, and the rolling upgrade under their load. */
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

const BUCKETS = {
  plain: {},
  single: { placement: "single" },
  ledger: { integrity: "ledger", batch: 16 },
  state: { integrity: "state" },
  quorum: { consistency: "quorum" },
  documents: {},
  watched: { history: "5m", changes: "5m" },
} as const;
export const BUCKET_NAMES = Object.keys(BUCKETS);

const WORKLOADS: readonly ((run: Run) => Workload | Promise<Workload>)[] = [
  registers,
  plainKeys,
  quorumKeys,
  provedKeys,
  ledger,
  expiry,
  changes,
  (run) => bank(run, "plain"),
  (run) => bank(run, "single"),
  documents,
  hashFields,
  jobs,
];

/** Starts the workloads, and replaces node after node. */
export async function upgradeUnderLoad(run: Run): Promise<Workload[]> {
  const { cluster, db } = run;
  await agreement(run);
  for (const [name, settings] of Object.entries(BUCKETS))
    await run.insist(`the bucket ${name}`, () => db.buckets.create(name, { ...settings, ifAbsent: true }));
  const workloads = await Promise.all(WORKLOADS.map((create) => create(run)));
  for (const workload of workloads) run.start(workload);
  await run.served("the start of workloads");
  for (const node of cluster.nodes) {
    run.say(`replacing n${node + 1}`);
    await cluster.replace(node, MAIN);
    await run.served(`the upgrade of n${node + 1}`);
  }
  await agreement(run);
  return workloads;
}

function agreement(run: Run): Promise<unknown> {
  const { cluster } = run;
  const hasAgreed = async (node: number) => (await cluster.status(node))?.features?.every(({ agreed }) => agreed);
  return run.until(
    () => "the members did not agree on their features",
    async () => (await Promise.all(cluster.nodes.map(hasAgreed))).every(Boolean),
  );
}

/** Encrypted backups that are taken with the command line, restored into another node, and compared. */
import { join } from "node:path";
import { connect, type Database, text } from "../../src/client.ts";
import { TestCluster } from "../process/test-cluster.ts";
import { patientTool, tool } from "./ports.ts";
import { PATIENCE_MS, type Run } from "./run.ts";
import { ACCOUNTS, sumOf } from "./workloads/bank.ts";
import { EXPIRING_PREFIX } from "./workloads/expiry.ts";

/** Takes a backup of everything, and gives `compare` a new node into which it was restored. */
async function withRestored(run: Run, compare: (copy: Database) => Promise<void>): Promise<void> {
  const location = [join(run.directory, "backups"), "--key-file", join(run.directory, "master.key")];
  const patience = ["--give-up-after", `${PATIENCE_MS / 1000}s`];
  // A backup begins with a write to every shard.
  await patientTool(run, /DISKFULL|disk is full/, "backup", ...location, ...patience, "--keep", "2");
  const node = await TestCluster.start({ nodes: 1, shards: 2, workers: 0 });
  try {
    await tool("restore", ...location, ...patience, "--target", node.targets);
    await using copy = await connect({ nodes: [node.targets], timeoutMs: PATIENCE_MS });
    await compare(copy);
  } finally {
    await node.stop();
  }
}

/** A backup under load and faults shows one moment, and that is not before its start. */
export async function backUpUnderLoad(run: Run): Promise<void> {
  const counters = ["transfers:multi", "transfers:script"];
  const before = await run.insist("the bank", () => run.db.bucket<number>("plain").getMany(counters));
  await withRestored(run, async (copy) => {
    for (const bucket of ["plain", "single"]) {
      const sum = sumOf(await copy.bucket(bucket).getMany(ACCOUNTS));
      run.check(sum === 0, `in a backup, the accounts of ${bucket} have the sum ${sum}`);
    }
    const restored = await copy.bucket<number>("plain").getMany(counters);
    run.check(sumOf(restored) >= sumOf(before), `a backup has ${restored} transfers, but began after ${before}`);
  });
  run.say("a backup was restored and checked");
}

/** A backup of the idle cluster equals it in every bucket. */
export async function backUpAtRest(run: Run, buckets: readonly string[]): Promise<void> {
  await withRestored(run, async (copy) => {
    for (const bucket of buckets) {
      const [original, restored] = [
        await run.insist(bucket, () => contents(run.db, bucket)),
        await contents(copy, bucket),
      ];
      const differing = [...original.symmetricDifference(restored)].map((entry) => entry.slice(0, 60));
      run.check(original.size > 0, `${bucket} is empty`);
      run.check(differing.length === 0, `${bucket} differs from its restored backup in ${differing.slice(0, 10)}`);
    }
  });
}

async function contents(db: Database, name: string): Promise<Set<string>> {
  const bucket = db.bucket(name, { codec: text });
  const entries = new Set<string>();
  for await (const { key, value } of bucket.scan())
    if (!key.startsWith(EXPIRING_PREFIX)) entries.add(`${key}=${value}`);
  if (name === "plain") for await (const field of bucket.asHash("hash")) entries.add(JSON.stringify(field));
  if (name === "ledger") entries.add(Bun.inspect((await bucket.ledger.info()).root));
  return entries;
}

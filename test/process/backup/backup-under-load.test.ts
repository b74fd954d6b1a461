/** The expected state comes from the clients alone: their transactions, and the versions with which these were acknowledged. */
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type Database, text } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { resultOf } from "./backup-kit.ts";
import { until } from "../../until.ts";
import { newSeed } from "../../seed.ts";
import { cli, contents, serve } from "../../cli/import/served-database.ts";
import { TestCluster } from "../test-cluster.ts";
import { atFullScale, scaled } from "../../scale.ts";

const CLIENTS = scaled(50);
const SHAPE = { nodes: 3, shards: 4, workers: 0, flags: ["--segment-bytes", "1MiB"] };

interface Committed {
  readonly version: bigint;
  /** Null deletes the key. */
  readonly writes: readonly (readonly [string, string | null])[];
}

async function load(database: Database, history: Committed[], signal: AbortSignal): Promise<void> {
  const random = new Random(newSeed());
  const bucket = database.bucket("0", { codec: text });
  while (!signal.aborted) {
    const value = String(random.u32());
    const keys = ["a", "b", "c", "d"].slice(random.below(4)).map((letter) => `${letter}${random.below(500)}`);
    const writes = keys.map((key, at) => [key, at === 3 ? null : value] as const);
    const batch = bucket.batch();
    for (const [key, written] of writes) written === null ? batch.delete(key) : batch.put(key, written);
    const [{ version }] = await batch.commit({ atomic: true });
    history.push({ version, writes });
    await Bun.sleep(random.below(400));
  }
}

function stateAt(history: readonly Committed[], stamp: bigint): string[] {
  const before = history.filter(({ version }) => version <= stamp).sort((a, b) => Number(a.version - b.version));
  const state = new Map(before.flatMap(({ writes }) => writes));
  return [...state].flatMap(([key, value]) => (value === null ? [] : [`${key}=${value}`])).sort();
}

test(`${CLIENTS} clients, kill -9 during a backup, another number of shards: equal to the moment, key by key`, async () => {
  await using cleanUp = new AsyncDisposableStack();
  const cluster = cleanUp.adopt(await TestCluster.start(SHAPE), (one) => one.stop());
  const nodes = cluster.targets.split(",");
  const place = join(cluster.directory, "backups");
  const archive = () => resultOf(cli, "backup", "archive", place, "--target", cluster.targets);
  const clients = await Promise.all(
    Array.from({ length: CLIENTS }, async () => cleanUp.use(await connect({ nodes, timeoutMs: 60_000 }))),
  );
  await until(async () => (await cluster.status(0))?.features?.every(({ agreed }) => agreed) === true);
  const history: Committed[] = [];
  const stop = cleanUp.adopt(new AbortController(), (one) => one.abort());
  const loads = Promise.all(clients.map((client) => load(client, history, stop.signal)));
  const moreCommits = (goal = history.length + 100) => until(() => history.length >= goal);
  await moreCommits();
  const first = await archive();
  await archive();

  // The lock of a prune holds the backup back after it has pinned its moment. It knows only the node that will die.
  const lock = join(place, "locks/prune.other.1.a");
  mkdirSync(join(place, "locks"), { recursive: true });
  writeFileSync(lock, "");
  const victim = await cluster.leader(0);
  const running = resultOf(cli, "backup", place, "--target", nodes[victim]);
  await until(() => readdirSync(join(place, "locks")).length > 1);
  await moreCommits();
  await cluster.kill(victim);
  rmSync(lock);
  const second = await running;
  await moreCommits();
  await archive();
  stop.abort();
  await loads;
  await archive();

  await using restored = await serve({ shards: 3 });
  const expectState = async (stamp: bigint, ...choice: string[]) => {
    await resultOf(restored.cli, "restore", place, "--replace", ...choice);
    expect((await contents(restored.database, "0")).sort()).toEqual(stateAt(history, stamp));
  };
  const stampOf = ({ id }) =>
    BigInt(`0x${JSON.parse(readFileSync(join(place, `backups/${id}.json`), "utf8")).content.stamp}`);
  expect(stateAt(history, stampOf(second))).not.toEqual(stateAt(history, 1n << 64n));
  for (const backup of [first, second]) await expectState(stampOf(backup), "--backup", backup.id);
  const archived = history.filter(({ version }) => version > stampOf(first));
  for (const fifth of [0, 3, ...atFullScale(1, 2, 4)]) {
    const { version } = archived[Math.floor((archived.length * fifth) / 5)];
    await expectState(version | 0xffffn, "--to-time", String(version >> 16n));
  }
  await expectState(1n << 64n, "--to-time", "latest", "--backup", first.id);
});

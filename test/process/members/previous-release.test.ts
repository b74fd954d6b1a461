/** What the previous release requires of this one, and what it cannot do for our tools. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { replyText, textsOf } from "../../../src/cli/resp/reply.ts";
import { runMain } from "../../cli/run-main.ts";
import { MAIN } from "../../program.ts";
import { BinaryClient } from "../../server/binary/binary-client.ts";
import { until } from "../../until.ts";
import { isInHistory, type OldBuild, PREVIOUS_RELEASE, unpackBuild } from "../old-build.ts";
import { TestCluster } from "../test-cluster.ts";

const hasRelease = isInHistory(PREVIOUS_RELEASE);
let build: OldBuild;
let cluster: TestCluster;

beforeAll(() => {
  if (hasRelease) build = unpackBuild(PREVIOUS_RELEASE);
});
afterEach(() => cluster?.stop());
afterAll(() => build?.[Symbol.dispose]());

test.skipIf(!hasRelease)("a node of the previous release accepts our join and our hello, and asks us", async () => {
  cluster = await TestCluster.start({ nodes: 2, founders: 1, shards: 1, workers: 0, program: build.main });
  await cluster.restart(1, MAIN);
  await until(async () => (await cluster.status(0))?.members.filter(({ connected }) => connected).length === 2);
  expect((await cluster.status(1))?.members).toHaveLength(2);

  // That release also serves clients without `takesMissing`, and forwards their queries in an older form.
  using client = await cluster.client([0]);
  await client.command("SET", "k", "{}");
  await cluster.handOver(1);
  const binary = await BinaryClient.open(cluster.clientPorts[0]);
  const found = await binary.call({ type: "find", deadlineMs: 10_000, bucket: "0", options: "{}", prefixes: [] });
  binary.close();
  expect(found).toMatchObject({ type: "found", entries: [expect.anything()] });
});

test.skipIf(!hasRelease)(
  "a page ends with until in a shard of the previous release, whose own port refuses it",
  async () => {
    cluster = await TestCluster.start({ nodes: 2, founders: 1, shards: 1, workers: 0, program: build.main });
    await cluster.restart(1, MAIN);
    await until(async () => (await cluster.status(0))?.members.filter(({ connected }) => connected).length === 2);
    using client = await cluster.client([0]);
    for (const key of ["a", "b", "c"]) await client.command("SET", key, "{}");
    const find = async (node: number, options: object) => {
      const binary = await BinaryClient.open(cluster.clientPorts[node]);
      const query = { bucket: "0", options: JSON.stringify(options), prefixes: [], takesMissing: true };
      return await binary.call({ type: "find", deadlineMs: 60_000, ...query }).finally(() => binary.close());
    };
    const { cursor } = await find(0, { limit: 2 });
    expect(await find(1, { until: cursor })).toMatchObject({
      entries: [expect.anything(), expect.anything()],
      cursor: null,
    });
    expect(await find(0, { until: cursor })).toMatchObject({ code: "INVALID_ARGUMENT" });
  },
);

test.skipIf(!hasRelease)(
  "a restore into the previous release empties no bucket that its token cannot fill",
  async () => {
    cluster = await TestCluster.start({ nodes: 1, shards: 1, workers: 0, program: build.main });
    using client = await cluster.client([0]);
    const ask = (line: string) => client.command(...line.split(" "));
    const place = [join(cluster.directory, "backups"), "--target", cluster.targets];
    await ask("SET a saved");
    await runMain(["backup", ...place]);
    for (const line of ["SET a later", "USER ADD op PASSWORD op-password ROLES admin,cluster", "AUTH op op-password"])
      await ask(line);
    for (const [rights, value] of [
      ["read,admin,cluster", "later"],
      ["read,write,admin,cluster", "saved"],
    ]) {
      const issued = await ask(`TOKEN ISSUE op 600 GRANT * * ${rights}`);
      const ENVELOPEDB_TOKEN = [replyText(issued), ...textsOf(issued)].find((word) => word?.length > 60);
      const { err } = await runMain(["restore", ...place, "--replace"], "", { ENVELOPEDB_TOKEN });
      expect([err.includes("lacks the right write"), replyText(await ask("GET a"))]).toEqual([
        value === "later",
        value,
      ]);
      expect(replyText(await ask("DBSIZE"))).toBe("1");
    }
  },
);

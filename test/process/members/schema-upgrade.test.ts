/** Schemas and paths wait for the last member of a rolling upgrade. */
import { expect, test } from "bun:test";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { until } from "../../until.ts";
import { isInHistory, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const RELEASE = "102c98d";

test.skipIf(!isInHistory(RELEASE))(
  "they are refused by name until then, and hold on every node afterwards",
  async () => {
    using old = unpackBuild(RELEASE);
    const cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 1, program: old.main });
    await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
    const ask = async (node: number, line: string): Promise<string> => {
      using peer = new RespPeer(cluster.clientPorts[node]);
      return await peer.ask(line);
    };
    const add = 'BUCKET SCHEMA ADD 0 {"properties":{"n":{"maximum":5}}}';
    await cluster.replace(0, MAIN);
    await until(async () => (await ask(0, 'JSON.SET k $ {"n":1}')) === "OK");
    expect(await ask(0, "JSON.GET k $.n")).toBe("[1]");
    for (const line of [add, "JSON.SET k $.n 2"]) expect(await ask(0, line)).toContain("older version");

    for (const node of [1, 2]) await cluster.replace(node, MAIN);
    await until(async () => (await ask(0, add)) === "1");
    for (const node of cluster.nodes) {
      await until(async () => (await ask(node, `JSON.SET k $.n ${node}`)) === "OK");
      for (const line of ['SET k {"n":6}', "JSON.SET k $.n 6"]) expect(await ask(node, line)).toStartWith("SCHEMA");
    }
  },
  120_000,
);

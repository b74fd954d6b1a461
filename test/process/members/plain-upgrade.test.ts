/** A cluster of the previous release, with users and a peer port without TLS beyond loopback, follows the changelog. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { runMain, temporaryDirectory } from "../../cli/run-main.ts";
import { until } from "../../until.ts";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const LOGIN = { user: "root", password: "a-long-password" };

test.skipIf(!isInHistory(PREVIOUS_RELEASE))(
  "with ENVELOPEDB_INSECURE_PEERS, a plain cluster upgrades node by node without a failed write",
  async () => {
    using build = unpackBuild(PREVIOUS_RELEASE);
    using secrets = temporaryDirectory();
    const passwordFile = join(secrets.path, "password");
    writeFileSync(passwordFile, LOGIN.password);
    const variables: Record<string, string> = {};
    const flags = ["--initial-user", LOGIN.user, "--initial-password-file", passwordFile];
    // The nodes listen on all interfaces, and reach each other over loopback.
    const flagsOf = (node: number) => ["--peer", cluster.peerAddressOf(node).replace("127.0.0.1", "0.0.0.0")];
    const shape = { nodes: 3, shards: 2, workers: 0, program: build.main, variables, flags, flagsOf };
    const cluster = await TestCluster.prepare(shape);
    await using _stop = { [Symbol.asyncDispose]: () => cluster.stop() };
    const login = { ENVELOPEDB_USER: LOGIN.user, ENVELOPEDB_PASSWORD: LOGIN.password };
    const settled = () =>
      until(async () => (await runMain(["cluster", "wait", "--target", cluster.targets], "", login)).code === 0);
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
    await settled();

    await using database = await connect({ nodes: cluster.targets.split(","), ...LOGIN, timeoutMs: 120_000 });
    const bucket = database.bucket("0");
    const writer = { count: 0, failures: [], isOver: false };
    const writing = (async () => {
      for (; !writer.isOver; writer.count++, await Bun.sleep(10))
        await bucket.increment("count", 1).catch((cause) => writer.failures.push(cause));
    })();
    const passWrites = (goal = writer.count + 10) => until(() => writer.count >= goal);
    try {
      await passWrites();
      await cluster.end(0, "SIGTERM");
      await expect(cluster.restart(0, MAIN)).rejects.toThrow("ENVELOPEDB_INSECURE_PEERS=true");
      // The previous release only warns of the variable, so a node can also restart or go back with it.
      variables.ENVELOPEDB_INSECURE_PEERS = "true";
      await cluster.restart(0, build.main);
      for (const node of cluster.nodes) {
        await settled();
        await cluster.replace(node, MAIN);
        await passWrites();
      }
      await settled();
    } finally {
      writer.isOver = true;
      await writing;
    }
    expect(writer.failures).toEqual([]);
    expect(Number(await bucket.increment("count", 0))).toBe(writer.count);
  },
);

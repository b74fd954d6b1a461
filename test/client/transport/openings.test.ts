/** The connections that a client opens to announced addresses: to another database, or to one that never answers. */
import { expect, onTestFinished, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { until } from "../../until.ts";
import { FakeNode } from "../fake-node.ts";

/** Longer than a test may take. */
const connectTimeoutMs = 500_000;

/** Both nodes announce both addresses, and name n2 as the leader. */
async function twoNodes(...ids: string[]): Promise<FakeNode[]> {
  const nodes = [await FakeNode.start("n1"), await FakeNode.start("n2")];
  onTestFinished(() => Promise.all(nodes.map((node) => node.stop())));
  const rest = { rack: "", isLeaving: false, isConnected: true };
  const members = nodes.map(({ name, address }) => ({ name, clientAddress: address, ...rest }));
  for (const [at, node] of nodes.entries())
    node.topology = { ...node.topology, members, leaders: [1], databaseId: ids[at] };
  return nodes;
}

test("an announced node of another database gets no call, even while the given one is down", async () => {
  const [own, foreign] = await twoNodes("own", "other");
  await using db = await connect({ nodes: [own.address] });
  await until(async () => {
    await db.bucket("b").get("k");
    return foreign.seen("hello").length > 1;
  });
  await own.stop();
  await until(() =>
    db
      .bucket("b")
      .get("k", { timeoutMs: 50 })
      .then(
        () => false,
        ({ message }) => message.includes(`${foreign.address}: the node belongs to another database`),
      ),
  );
  expect(foreign.requests.filter(({ type }) => type !== "hello")).toEqual([]);
});

test("of two given addresses with different databases, the client uses one", async () => {
  const nodes = await twoNodes("one", "other");
  await using db = await connect({ nodes: nodes.map(({ address }) => address) });
  await until(async () => {
    await db.bucket("b").get("k");
    return nodes.some((node) => node.seen("hello").length > 2);
  });
  expect(nodes.filter((node) => node.seen("operation").length > 0)).toHaveLength(1);
});

test("close ends a connection whose node has not greeted", async () => {
  const [own, silent] = await twoNodes();
  silent.intercept = () => true;
  const db = await connect({ nodes: [own.address], connectTimeoutMs });
  await db.bucket("b").get("k");
  await until(() => silent.seen("hello").length > 0);
  await db.close();
  await until(() => silent.connections.size === 0);
  expect(silent.seen("hello")).toHaveLength(1);
});

test("a script ends after close while it waits for a token for another node", async () => {
  const [own] = await twoNodes();
  const script = `
    const { connect } = await import(${JSON.stringify(import.meta.resolve("../../../src/client.ts"))});
    let count = 0;
    const token = () => (count++ === 0 ? "first" : new Promise(() => {}));
    const db = await connect({ nodes: ["${own.address}"], connectTimeoutMs: ${connectTimeoutMs}, token });
    await db.bucket("b").get("k");
    await db.close();
    console.log(count);`;
  await using child = Bun.spawn([process.execPath, "-e", script]);
  expect([await child.stdout.text(), await child.exited]).toEqual(["2\n", 0]);
});

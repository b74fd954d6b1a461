/** A query whose node is cut off from the leader waits for one deadline, and sends no second read. */
import { expect, spyOn, test } from "bun:test";
import { NodeIndexes } from "../../../src/modules/query/node.ts";
import { find } from "../../../src/modules/query/ports/queries.ts";
import { actorAt } from "../../../src/sim/clients/index-clients.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";

const TIMEOUT_MS = 2000;

test("a query on a node that is cut off waits once", () => {
  const cluster = new SimulatedCluster(3, { requestTimeoutMs: TIMEOUT_MS });
  cluster.create("n1", "docs", undefined);
  cluster.put("n1", "docs", "key", "{}");
  const findAt = (name: string) =>
    cluster.call(name, (node) => {
      const requester = { actor: actorAt(node), bucket: "docs", account: node.memory.open("passing") };
      return find({ ...requester, isAbandoned: () => false }, {}, { options: "{}", prefixes: [] });
    });
  for (const name of ["n1", "n2", "n3"]) expect(findAt(name).entries).toHaveLength(1);
  for (const name of ["n1", "n2", "n3"]) {
    for (const other of Object.keys(cluster.nodes).filter((one) => one !== name)) {
      cluster.wire.block(name, other);
      cluster.wire.block(other, name);
    }
    cluster.settle(500);
    using reads = spyOn(NodeIndexes.prototype, "submit");
    const begunMs = cluster.scheduler.nowMs;
    expect(findAt(name).kind).toBe("error");
    expect(reads.mock.calls.map(([{ query }]) => query.kind)).toEqual(["find"]);
    expect(cluster.scheduler.nowMs - begunMs).toBeLessThan(1.5 * TIMEOUT_MS);
    cluster.wire.healAll();
    cluster.settle();
  }
});

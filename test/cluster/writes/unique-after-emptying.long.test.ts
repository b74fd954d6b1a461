/** An emptied bucket has a new id. Its unique index must hold even if the settings of that id are lost on their way. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { readAtOnce, resolveWith, submit, transact, write, writing } from "../../../src/sim/requests.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { NodeIndexes } from "../../../src/modules/query/node.ts";

const put = (key) => writing(CommandType.put, utf8(key), utf8('{"email":"ann"}'));
const WAYS = {
  put: (key) => write("b", put(key)),
  transaction: (key) => transact("b", { conditions: [], operations: [put(key)] }),
  "two-phase commit": (key) => transact("b", { conditions: [], operations: [put(key), { ...put(key), bucket: "0" }] }),
};

test.each(Object.keys(WAYS))("a %s waits until the shard of an emptied bucket has its unique index", (way) => {
  const cluster = new SimulatedCluster(3, { seed: 1 });
  const names = Object.keys(cluster.nodes);
  const ask = (name, request) =>
    cluster.call(name, (node, done) => submit(request, node, (one) => done(one.code ?? "ok")));
  const index = parseDefinition("email", { fields: { email: "string" }, unique: true });
  cluster.must("n1", ({ buckets }) => buckets.create("b", { placement: "single" }));
  cluster.call("n1", (coordinator) =>
    coordinator.partOf(NodeIndexes).change(coordinator.buckets.ref("b"), (_, number) => [{ ...index, number }]),
  );

  let lossesLeft = Number.POSITIVE_INFINITY;
  for (const { coordinator } of cluster.running) {
    const command = coordinator.dispatcher.command.bind(coordinator.dispatcher);
    coordinator.dispatcher.command = (shard, type, key, value, done) =>
      type === CommandType.setBucket && shard === coordinator.buckets.ref("b").shard && lossesLeft-- > 0
        ? done(errorResult("UNKNOWN_OUTCOME", "lost"))
        : command(shard, type, key, value, done);
  }
  ask("n1", ({ buckets }, waiter) => resolveWith(buckets.renew("b"), waiter));
  expect(names.map((name) => ask(name, WAYS[way](name)))).toEqual(["UNAVAILABLE", "UNAVAILABLE", "UNAVAILABLE"]);
  expect(ask("n2", readAtOnce("b", utf8("n1"), "linearizable", false))).toBe("ok");
  // One unknown outcome, as after a failover, fails no write.
  lossesLeft = 1;
  expect(names.map((name) => ask(name, WAYS[way](name)))).toEqual(["ok", "DUPLICATE", "DUPLICATE"]);
});

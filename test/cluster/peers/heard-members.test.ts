/** A question that times out says whether other bytes of the member still arrive. */
import { expect, test } from "bun:test";
import { run } from "../../../src/core/waiting.ts";
import { DistantCluster } from "../distant-cluster.ts";

test("a member whose answer is late is heard, unless its link delivers nothing", () => {
  const cluster = new DistantCluster();
  cluster.until(() => cluster.leader);
  const [asker, late, blocked] = cluster.running;
  for (const node of [late, blocked]) node.running.questions.serveLater("never", () => undefined);
  cluster.wire.block(blocked.name, asker.name);
  const { nodes } = cluster.call(asker.name, (_, done) => run(asker.running.questions.askAll("never", null), done));
  expect([late, blocked].map((node) => nodes.find(({ name }) => name === node.name))).toMatchObject([
    { problem: "timeout", isHeard: true },
    { problem: "timeout", isHeard: false },
  ]);
});

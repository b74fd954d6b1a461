/** `doctor` shows what simulated nodes have concluded about their links, and why one of them leads nothing. */
import { expect, test } from "bun:test";
import { DistantCluster } from "../distant-cluster.ts";
import { doctor } from "./simulated-doctor.ts";

function ledByFirst() {
  const cluster = new DistantCluster({ hasModules: false, shardCount: 2, sizeFactor: 1 });
  for (const shard of [0, 1]) cluster.must("n1", ({ members }) => members.transferShard(shard, "n1"));
  cluster.until(() => cluster.nodes.n1.lanes.every(({ group }) => group.accepting));
  // Balancing would undo the state under test.
  cluster.nodes.n1.running.settings.leaderPriority = 2;
  return cluster;
}

test("a link that has failed is shown, and no transfer to its ends is advised until it is sound", () => {
  const cluster = ledByFirst();
  cluster.wire.block("n2", "n3");
  cluster.settle(2_000);
  cluster.wire.healAll();
  cluster.settle(1_000);
  expect(doctor(cluster)).toEqual({
    checks: [],
    notices: [
      expect.stringMatching(/^The link between n2 and n3 is impaired/),
      expect.stringMatching(/^n2 is handed no shard, because other members have steadier links/),
      expect.stringMatching(/^n3 is handed no shard/),
    ],
  });
  cluster.settle(6_000);
  expect(doctor(cluster)).toEqual({ checks: [expect.stringMatching(/^Leaders are unbalanced/)], notices: [] });
});

test("repeated restarts of a member that works are only a notice, which names no link", () => {
  const cluster = ledByFirst();
  for (let life = 0; life < 3; life++) {
    cluster.nodes.n3.kill();
    cluster.start("n3");
    cluster.settle(1_200);
  }
  cluster.settle(2_000);
  expect(doctor(cluster)).toEqual({
    checks: [expect.stringMatching(/^Leaders are unbalanced.*transfer \d n2$/)],
    notices: [
      expect.stringMatching(/^n3 has restarted 3 times/),
      expect.stringMatching(/^n3 is handed no shard, because it has just restarted/),
    ],
  });
});

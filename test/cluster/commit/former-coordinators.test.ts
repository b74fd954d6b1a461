/** A coordinator that has left the cluster never ends its locks, so the leaders must not wait for their leases. */
import { expect, test } from "bun:test";
import { absentNodes } from "../../../src/cluster/commit/recovery.ts";
import { askShards, stepCommand } from "../../../src/cluster/commit/steps.ts";
import type { NodeId } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeLock, newStream, WaitPolicy } from "../../../src/record/system/commit-format.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";

const LEASE_MS = 60_000;

test("the lock of a removed member ends before its lease, and that of a connected member stays", () => {
  const cluster = new SimulatedCluster(3);
  const random = new Random(1);
  const streams = cluster.nodes.n1.members.map(({ id }) => newStream(id, random));
  cluster.remove("n1", "n3");
  cluster.settle(500);
  for (const stream of streams) {
    const terms = { sequence: 1, part: 0, home: 0, leaseMs: LEASE_MS, waitPolicy: WaitPolicy.patient };
    const lock = encodeLock({ ...terms, stream, keys: [], ranges: [], staged: [] });
    const work = stepCommand(CommandType.lockPart, stream, 0, lock);
    const [answer] = cluster.call("n1", ({ dispatcher }) => askShards(dispatcher, [{ shard: 0, work }]));
    expect(answer.kind).toBe("results");
  }
  cluster.settle(500);
  const { locks } = cluster.running.find(({ isLeader }) => isLeader).lanes[0].group;
  expect([...locks.current().held.owners].map(({ lock }) => lock.stream)).toEqual(streams.slice(0, 2));
});

test("a former member is not absent if a connected one has the same mark in its streams", () => {
  const absent = absentNodes(259, [2, 257] as NodeId[]);
  expect(absent).toHaveLength(254);
  expect(absent.filter((id) => [1, 2, 3, 257, 258].includes(id))).toEqual([3]);
});

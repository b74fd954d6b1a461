/** The simulator accepts an error of the network only from a node that could not reach the leaders in time. */
import { expect, test } from "bun:test";
import { errorResult } from "../../../src/record/result.ts";
import { FailoverPromise } from "../../../src/sim/checks/failover-promise.ts";
import { promiseOf } from "../../../src/sim/requests.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";
import { longTest } from "../../scale.ts";

const TIMEOUT_MS = 2000;

/** A request reaches n1 and fails at once. Then n1 is cut off for `cutMs`. */
function violationsAfter(cutMs: number): string[] {
  const cluster = new SimulatedCluster(3);
  const { scheduler, wire, world } = cluster;
  const promise = new FailoverPromise(cluster.running, world);
  const pass = (ms: number): void => {
    const endMs = scheduler.nowMs + ms;
    while (scheduler.step(endMs)) promise.look();
  };
  pass(200);
  promiseOf(cluster.nodes.n1.coordinator, "a write")(errorResult("UNAVAILABLE", "any text"));
  for (const other of ["n2", "n3"]) wire.block(other, "n1");
  pass(cutMs);
  wire.healAll();
  pass(2 * TIMEOUT_MS);
  return promise.violations;
}

longTest("an error is a violation if its node reaches the leaders again before the timeout", () => {
  expect(violationsAfter(100)).toEqual([expect.stringMatching(/^a write at n1 .* got UNAVAILABLE/)]);
});

test("an error is no violation if its node is cut off until the timeout", () => {
  expect(violationsAfter(TIMEOUT_MS)).toEqual([]);
});

/** A new ledger takes no write before its shard knows that it is a ledger. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { SettingsSpread } from "../../../src/cluster/catalog/settings-spread.ts";
import { errorResult } from "../../../src/record/result.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

afterEach(() => mock.restore());

test("a ledger stays hidden while its settings cannot reach its shard, and then appears by itself", () => {
  const cluster = new SimulatedCluster(3);
  spyOn(SettingsSpread.prototype, "send").mockImplementation((_, done) => done(errorResult("UNAVAILABLE", "lost")));
  expect(() => cluster.create("n1", "audit", "ledger")).toThrow("the bucket is created");
  cluster.settle();
  for (const { name } of cluster.running) expect(() => cluster.put(name, "audit", "early", "value")).toThrow("audit");
  mock.restore();
  cluster.settle();
  cluster.put("n2", "audit", "first", "value");
  expect(cluster.prove("n3", "audit", "first")).toMatchObject({ number: 0 });
});

/** No node of a simulated cluster accepts a value that the schema refuses, whatever it knows of the catalog. */
import { expect, test } from "bun:test";
import { waiterOf } from "../../../src/cluster/api/request.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { runCatching } from "../../../src/core/waiting.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { SchemaChange } from "../../../src/record/system/schema-format.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { SchemaAdmin } from "../../../src/modules/schemas/node.ts";
import { awaitedOk } from "../../../src/cluster/api/request.ts";
import { SCALE, scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";

const SEEDS = Array.from({ length: scaled(2) }, (_, i) => FIRST_SEED + i);
const NUMBERS = { kind: SchemaChange.add, version: 0, text: '{"type":"number"}' };

function send(coordinator, way: "put" | "append" | "spread", value: string, done) {
  const ref = coordinator.buckets.ref("b");
  const [keys, ordering] = [coordinator.keysOf(ref), coordinator.clients.newOrdering()];
  const waiter = waiterOf((result) => done(result.code ?? "accepted"));
  const put = { kind: "write", type: CommandType.put, modifiers: 0, value: utf8(value), expiryMs: 0 };
  const operations = [..."abcdef"].map((key) => ({ ...put, key: utf8(key) }));
  if (way === "spread") keys.transact(ordering, ref, { conditions: [], operations }, waiter, 0);
  else keys.write(ordering, ref, new Write().set(CommandType[way], rangeOf(utf8(way)), rangeOf(put.value)), waiter, 0);
}

function guarded(nodeCount: number, seed = 1) {
  const cluster = new SimulatedCluster(nodeCount, { seed });
  cluster.must("n1", ({ buckets }) => buckets.create("b", {}));
  expect(cluster.call("n1", (coordinator) => coordinator.partOf(SchemaAdmin).change("b", NUMBERS))).toBe(1);
  return cluster;
}

test("every node enforces a schema once it is added, also after all have restarted", () => {
  const cluster = guarded(5);
  const outcomes = (value: string) => {
    const names = Object.keys(cluster.nodes);
    const ask = (name, way) => cluster.call(name, (coordinator, done) => send(coordinator, way, value, done));
    return [...new Set(names.flatMap((name) => ["put", "append", "spread"].map((way) => ask(name, way))))];
  };
  expect([outcomes("x"), outcomes("1")]).toEqual([["SCHEMA_VIOLATION"], ["accepted"]]);
  for (const node of cluster.running) node.kill();
  for (const name of Object.keys(cluster.nodes)) cluster.start(name);
  cluster.settle();
  expect([outcomes("x"), outcomes("1")]).toEqual([["SCHEMA_VIOLATION"], ["accepted"]]);
});

test.each(["n1", "n2", "n3"])("leaders refuse the writes of %s while it does not know the schema", (name) => {
  const cluster = guarded(3);
  cluster.nodes[name].coordinator.buckets.ref("b").schema = null;
  const ask = (way) => cluster.call(name, (coordinator, done) => send(coordinator, way, "x", done));
  expect(["put", "append", "spread"].map(ask)).toEqual(["SCHEMA_VIOLATION", "UNAVAILABLE", "UNAVAILABLE"]);
});

test("an emptied bucket keeps its schema even while no shard has got its settings", () => {
  const cluster = guarded(3);
  for (const { coordinator } of cluster.running)
    coordinator.dispatcher.buckets.settings.send = () =>
      awaitedOk((done) => done(errorResult("UNKNOWN_OUTCOME", "lost")));
  cluster.call("n1", ({ buckets }) => buckets.renew("b"));
  for (const name of ["n1", "n2", "n3"]) {
    const ask = (way) => cluster.call(name, (coordinator, done) => send(coordinator, way, "x", done));
    expect(new Set(["put", "append", "spread"].map(ask))).toEqual(new Set(["SCHEMA_VIOLATION"]));
  }
});

test.each(SEEDS)("a bucket is emptied under faults (seed %d)", (seed) => {
  const random = new Random(seed);
  const cluster = guarded(5, seed);
  const pick = (items) => items[random.below(items.length)];
  const on = (node, work) => cluster.scheduler.schedule(0, node.process, () => work(node.coordinator));
  const outcomes = new Set();
  for (let round = 0; round < (SCALE === "full" ? 6 : 2); round++) {
    on(pick(cluster.running), ({ buckets }) => runCatching(buckets.renew("b")));
    const faultStep = random.below(12);
    const victim = pick(cluster.running);
    for (let step = 0; step < 40; step++) {
      if (step === faultStep && round % 2 === 0) victim.kill();
      else if (step === faultStep) cluster.wire.cutStreams(victim.name);
      for (const node of cluster.running)
        on(node, (coordinator) =>
          send(coordinator, pick(["put", "put", "append", "spread"]), "x", (one) => outcomes.add(one)),
        );
      cluster.settle(step < 20 ? 0.25 : 40);
    }
    if (round % 2 === 0) cluster.start(victim.name);
    cluster.settle(1000);
  }
  expect(outcomes).toContain("SCHEMA_VIOLATION");
  expect(outcomes).not.toContain("accepted");
});

/** The largest versions, hints and rings in the smallest memtable, which simulated nodes have. */
import { expect, test } from "bun:test";
import { waiterOf } from "../../../src/cluster/api/request.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { leastArenaBytes } from "../../../src/core/arena-bytes.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { encodeRingPart, RING_BYTES_MAX } from "../../../src/record/system/ring-format.ts";
import { VALUE_BYTES_MAX } from "../../../src/sim/sim-shard.ts";
import { numbered, QuorumCluster, shown } from "./quorum-cluster.ts";

const MEMTABLE_BYTES = 64 * 1024;
const BURST_COUNT = 4_500;

test("the longest key with the longest value fits as a version and as a hint", () => {
  let keyBytes = MEMTABLE_BYTES;
  while (leastArenaBytes(keyBytes, VALUE_BYTES_MAX) > MEMTABLE_BYTES) keyBytes--;
  const [key, value] = ["k".repeat(keyBytes), "v".repeat(VALUE_BYTES_MAX)];
  const cluster = new QuorumCluster(2);
  cluster.kill("n2");
  cluster.settle(100);
  expect(cluster.ask("n1", `set k ${value}v`, "one")).toMatch(/^TOO_LARGE/);
  expect(cluster.ask("n1", `set ${key} ${value} 3600000`, "one")).toBe("ok");
  cluster.start("n2");
  cluster.until(() => cluster.total("hintsDelivered") === 1);
  expect(cluster.stored("n2")).toEqual({ [key]: value });
});

test("a burst of large reads that is more than a link holds waits for its turn, and none is refused", () => {
  const cluster = new QuorumCluster(2);
  cluster.ask("n1", `set large ${"v".repeat(VALUE_BYTES_MAX)}`, "all");
  // These make the node expect small values, so that the replica has to put off answers.
  cluster.pipeline(
    "n1",
    numbered(64, (key) => `get ${key}`),
  );
  const outcomes = cluster.call("n1", (coordinator, done) => {
    const ref = coordinator.buckets.ref("carts");
    const found = [];
    const waiter = waiterOf((result) => found.push(result.valueBytes ?? shown(result)) === BURST_COUNT && done(found));
    for (let i = 0; i < BURST_COUNT; i++)
      coordinator.keysOf(ref).read(coordinator.clients.newOrdering(), ref, rangeOf(utf8("large")), false, waiter, 0);
  });
  expect([...new Set(outcomes)]).toEqual([VALUE_BYTES_MAX]);
});

test("a burst of large writes does not make a healthy owner count as unreachable", () => {
  const cluster = new QuorumCluster(2);
  const value = rangeOf(new Uint8Array(VALUE_BYTES_MAX));
  cluster.ask("n1", "set k v", "all");
  const refusals = cluster.call("n1", (coordinator, done) => {
    const ref = coordinator.buckets.ref("carts");
    const found = new Set();
    const waiter = waiterOf((result) => found.add(shown(result)));
    for (const key of numbered(BURST_COUNT, (key) => rangeOf(utf8(key)))) {
      const write = new Write().set(CommandType.put, key, value, 0, 0);
      coordinator.keysOf(ref).write(coordinator.clients.newOrdering(), ref, write, waiter, 0);
    }
    done([...found]);
  });
  expect(refusals).toEqual([]);
});

test("the largest ring fits, and buckets cannot grow beyond it", () => {
  const cluster = new QuorumCluster(1);
  const change = (verb, name, settings) => shown(cluster.call("n1", ({ buckets }) => buckets[verb](name, settings)));
  const names = [];
  while (change("create", `${names.length}`.padEnd(200, "b"), { consistency: "quorum" }) === "ok")
    names.push(`${names.length}`.padEnd(200, "b"));
  const grown = names.map((name) => change("alter", name, { selects: "s".repeat(255) }).split(" ")[0]);
  expect([...new Set(grown)]).toEqual(["ok", "TOO_LARGE"]);
  const { ring } = cluster.nodes.n1.quorum.node;
  const { layout } = ring.current;
  const largest = {
    ...layout,
    number: layout.number + 1,
    hosts: [{ id: 1, rack: "r".repeat(RING_BYTES_MAX / 3 - 100) }],
  };
  const stored = cluster.call("n1", ({ dispatcher }, done) =>
    dispatcher.command(0, CommandType.changeLayout, EMPTY_BYTES, encodeRingPart(largest), done),
  );
  expect(shown(stored)).toBe("ok");
  expect(encodeRingPart(ring.current.record).length).toBeWithin(RING_BYTES_MAX - 500, RING_BYTES_MAX);
});

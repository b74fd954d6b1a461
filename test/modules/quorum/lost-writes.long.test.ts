/** A write that loses to an earlier version is made again, or is refused. It is never reported as done. */
import { expect, test } from "bun:test";
import { firstStampAt, stampMs } from "../../../src/core/stamp.ts";
import { stampIn } from "../../../src/record/quorum-version-format.ts";
import { HOUR_MS, QuorumCluster } from "./quorum-cluster.ts";

const MINUTE_MS = 60_000;

function withoutRepair(settings = {}) {
  const cluster = new QuorumCluster(3, { settings });
  cluster.setLimits({ hintBytes: 0 });
  for (const { quorum } of cluster.running) quorum.sweeps.tick = () => undefined;
  return cluster;
}

/** Runs a request on a node that reaches only the owners with these ids. */
function askOnly(cluster, name, ids, request, stamp = null) {
  const { links } = cluster.nodes[name].quorum;
  links.canAsk = (id) => ids.includes(id);
  cluster.pipeline(name, [request], "one", stamp);
  delete links.canAsk;
  cluster.settle(50);
}

const stampAhead = (cluster, ms) => firstStampAt(cluster.nodes.n2.coordinator.wallMs() + ms);

function aheadMsOf(cluster, key) {
  const { quorum, coordinator } = cluster.nodes.n2;
  return cluster.call("n2", ({ buckets }, done) =>
    quorum.local.get(
      buckets.ref("carts").id,
      Buffer.from(key),
      {
        resolve: (_, { value }) => done(stampMs(stampIn(value)) - coordinator.wallMs()),
      },
      0,
    ),
  );
}

test.each([
  ["set k old", "set k new", "expire k 1000", 1, "nil"],
  ["get k", "set k new", "expire k 1000", 1, "nil"],
  ["set k old 5000", "set k new 5000", "persist k", 1, "new"],
  ["set k old", "expire k 5000", "persist k", 1, "old"],
  ["set k old", "del k", "expire k 1000", 0, "nil"],
  ["set k old", "expire k 1", `expire k ${HOUR_MS}`, 0, "nil"],
])("after %p, a node that has missed %p answers %p truly", (first, missed, request, answer, later) => {
  const cluster = withoutRepair({ readLevel: "one" });
  cluster.ask("n1", first, "all");
  askOnly(cluster, "n1", [1, 2], missed);
  expect(cluster.ask("n3", request)).toBe(answer);
  cluster.skip(MINUTE_MS);
  expect(cluster.ask("n1", "get k", "all")).toBe(later);
});

test("EXPIRE at ONE changes the version that another owner reports as the winner", () => {
  const cluster = withoutRepair();
  cluster.ask("n1", "set k old", "all");
  askOnly(cluster, "n1", [1, 2], "set k new");
  cluster.nodes.n3.disk.slowSyncs({ min: 20, max: 20 });
  expect(cluster.ask("n3", "expire k 5000", "one")).toBe(1);
  expect(cluster.ask("n1", "get k", "all")).toBe("new");
  cluster.skip(MINUTE_MS);
  expect(cluster.ask("n1", "get k", "all")).toBe("nil");
});

test("a write that loses again, on an owner that had not answered before, is stamped a third time", () => {
  const cluster = withoutRepair();
  askOnly(cluster, "n1", [1], "set k first", stampAhead(cluster, MINUTE_MS));
  askOnly(cluster, "n2", [2], "set k second", stampAhead(cluster, 2 * MINUTE_MS));
  const { links, counts } = cluster.nodes.n3.quorum;
  links.canAsk = (id) => id !== (counts.restamps === 0 ? 2 : 1);
  expect(cluster.ask("n3", "set k third")).toBe("ok");
  expect(cluster.ask("n1", "get k", "all")).toBe("third");
});

test.each(["set k imported", "del k"])(
  "%p with a client's stamp is refused below a version of the future",
  (request) => {
    const cluster = new QuorumCluster(3);
    cluster.nodes.n1.jumpClock(10 * MINUTE_MS);
    cluster.ask("n1", "set k earlier");
    expect(cluster.pipeline("n2", [request], null, stampAhead(cluster, 1))[0]).toMatch(/^CONFLICT/);
  },
);

test("a client's stamp moves no clock, also when its key is written again", () => {
  const cluster = new QuorumCluster(3);
  cluster.pipeline("n1", ["set k stamped"], "all", stampAhead(cluster, 50 * MINUTE_MS));
  expect(cluster.pipeline("n1", ["set k b", "set k a", "expire k 9000", "get k"], "all")).toEqual(["ok", "ok", 1, "a"]);
  for (const { name } of cluster.running) {
    cluster.ask(name, `set ${name} v`, "all");
    expect(aheadMsOf(cluster, name)).toBeLessThanOrEqual(0);
  }
});

test("a write with a fast clock does not move the stamps of another bucket", () => {
  const cluster = new QuorumCluster(3);
  cluster.must("n1", ({ buckets }) => buckets.create("other", { consistency: "quorum" }));
  cluster.nodes.n1.jumpClock(10 * MINUTE_MS);
  cluster.put("n1", "other", "k", "v");
  cluster.nodes.n1.jumpClock(-10 * MINUTE_MS);
  cluster.ask("n1", "set k v", "all");
  expect(aheadMsOf(cluster, "k")).toBeLessThanOrEqual(0);
});

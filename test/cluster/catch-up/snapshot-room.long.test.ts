/** A member with room for only some of its snapshots fetches them one after the other. Links and disks are simulated. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { TokenTable } from "../../../src/core/token-table.ts";
import { setting } from "../distant-cluster.ts";
import { KIB, LaggingCluster } from "./lagging-cluster.ts";

const VALUE_BYTES = 8 * KIB;

/** The late member has `before` values in each shard, and the others have `after`. It is down. */
function behind(before, after = before) {
  const shape = { shardCount: before.length, sizeFactor: 2, logRetainBytes: 0 };
  const cluster = new LaggingCluster({ ...shape, leaderPriorities: { n1: 5 } });
  const { first, late } = cluster;
  const ref = first.coordinator.buckets.ref("0");
  const names = Array.from({ length: 4000 }, (_, i) => `k${i}`);
  const tokens = new TokenTable();
  const keys = Map.groupBy(names, (name) => tokens.shardOf(ref, utf8(name), 0, name.length));
  const fill = (counts) => {
    const chosen = counts.flatMap((count, shard) => keys.get(shard).slice(0, count));
    for (const [i, key] of chosen.entries()) cluster.send(first, setting(key, VALUE_BYTES), 5 * i);
    cluster.settle(5 * chosen.length + 1_000);
    for (const node of cluster.running)
      for (const { group } of node.lanes) cluster.call(node.name, (_, done) => group.maintain("compact", done));
    cluster.settle(12_000);
  };
  fill(before);
  late.kill();
  fill(after);
  expect(cluster.errors).toEqual([]);
  return cluster;
}

/** Starts the late member with room for so many values, on narrow links. */
function giveRoomFor(cluster, valueCount, kiloBytesPerSecond = 200) {
  const { late, wire } = cluster;
  for (const { name } of cluster.running) wire.narrow(name, late.name, kiloBytesPerSecond);
  late.disk.leaveRoom(valueCount * VALUE_BYTES);
  cluster.start(late.name);
}

const installedCount = (cluster) => cluster.linesOf(cluster.late, "a snapshot was installed").length;
const piecesOf = ({ late }) => late.lanes.map(({ group }) => group.catchUp?.fetchedPieceCount ?? 0);
const movingCount = (cluster) => piecesOf(cluster).filter((count) => count > 0).length;

test.each([[[100, 100, 100, 100]], [[30, 60, 80, 100]], [[100, 80, 60, 30]], [[70, 100, 20, 70, 70, 50]]])(
  "with room for its largest shard, a member catches up; values: %p",
  (counts) => {
    const cluster = behind(counts);
    giveRoomFor(cluster, 130);
    cluster.until(() => installedCount(cluster) === counts.length, 60_000);
    expect(cluster.linesOf(cluster.late, "must stay free")).toEqual([]);
  },
);

test.each([0, 1, 2])("a shard that has grown leaves the room to those that need it first; shard %d", (grown) => {
  const sizes = (size) => [100, 100, 100].with(grown, size);
  const cluster = behind(sizes(5), sizes(80));
  giveRoomFor(cluster, 130);
  cluster.until(() => installedCount(cluster) === 3, 60_000);
});

test("a shard that has grown waits for the late offer of another that has grown", () => {
  const cluster = behind([5, 30], [90, 55]);
  const leader = cluster.running.find(({ lanes }) => lanes[1].group.role === "leader");
  const { catchUp } = leader.lanes[1].group;
  const wanted = new Set();
  catchUp.carryOut = ({ snapshotsWanted }) => snapshotsWanted.map((to) => wanted.add(to));
  giveRoomFor(cluster, 130, 50);
  cluster.until(() => cluster.linesOf(cluster.late, "fetching a snapshot").length > 0);
  cluster.settle(500);
  delete catchUp.carryOut;
  expect(wanted.size).toBe(1);
  cluster.call(leader.name, (_, done) => done(catchUp.carryOut({ snapshotsWanted: [...wanted], install: null })));
  cluster.until(() => installedCount(cluster) === 2, 120_000);
});

test("with room for all, the snapshots are fetched at once", () => {
  const cluster = behind([100, 100, 100]);
  giveRoomFor(cluster, 1000);
  cluster.until(() => movingCount(cluster) === 3);
  expect(installedCount(cluster)).toBe(0);
});

test("a member whose shards wait long for their reservations counts as catching up", () => {
  const cluster = behind([100, 100, 100]);
  giveRoomFor(cluster, 130, 30);
  const causes = [];
  for (let second = 0; second < 200 && installedCount(cluster) < 3; second++) {
    cluster.settle(1_000);
    causes.push(cluster.causes[0]);
  }
  expect([installedCount(cluster), causes.length > 60, causes.filter(Boolean)]).toEqual([3, true, []]);
});

test("a member is said to lack room once no snapshot fits", () => {
  const cluster = behind([50, 5], [50, 300]);
  giveRoomFor(cluster, 100);
  cluster.until(() => cluster.causes[0] === "room", 90_000);
  expect(installedCount(cluster)).toBe(1);
});

test("the reservation continues with the next leader when the first one dies", () => {
  const cluster = behind([100, 100, 100]);
  giveRoomFor(cluster, 130);
  cluster.until(() => Math.max(...piecesOf(cluster)) >= 8);
  cluster.first.kill();
  cluster.until(() => installedCount(cluster) === 3, 120_000);
});

test.each([1, 2])(
  "%d snapshots whose leader sends no more pieces lose their reservation and their files",
  (stalledCount) => {
    const cluster = behind([100, 100, 100]);
    giveRoomFor(cluster, 130);
    cluster.until(() => Math.max(...piecesOf(cluster)) >= 8);
    const holder = piecesOf(cluster).findIndex((count) => count >= 8);
    let isStalled = true;
    for (const shard of [holder, (holder + 1) % 3].slice(0, stalledCount)) {
      const { catchUp } = cluster.first.lanes[shard].group;
      const answer = catchUp.snapshotAsked.bind(catchUp);
      catchUp.snapshotAsked = (from, ask, give) => (isStalled && ask.piece !== null) || answer(from, ask, give);
    }
    cluster.until(() => installedCount(cluster) === 3 - stalledCount, 120_000);
    isStalled = false;
    cluster.until(() => installedCount(cluster) === 3, 120_000);
  },
);

test("interrupted snapshots that fill the disk make way for one of them", () => {
  const cluster = behind([100, 100, 100]);
  giveRoomFor(cluster, 1000);
  cluster.until(() => Math.min(...piecesOf(cluster)) >= 6);
  cluster.late.kill();
  giveRoomFor(cluster, 20);
  cluster.until(() => installedCount(cluster) === 3, 120_000);
});

test("snapshots that have begun together continue one after the other when the disk fills up", () => {
  const cluster = behind([100, 100, 100]);
  giveRoomFor(cluster, 1000);
  cluster.until(() => Math.min(...piecesOf(cluster)) >= 6);
  cluster.late.disk.leaveRoom(30 * VALUE_BYTES);
  cluster.until(() => installedCount(cluster) === 3, 120_000);
});

test("a snapshot that can never fit leaves the files of the others alone", () => {
  const cluster = behind([50, 5], [50, 300]);
  giveRoomFor(cluster, 100);
  cluster.until(() => piecesOf(cluster)[0] >= 4);
  const { catchUp } = cluster.first.lanes[0].group;
  catchUp.snapshotAsked = () => undefined;
  cluster.settle(5_000);
  const freeBytes = cluster.late.disk.freeBytes("");
  cluster.settle(90_000);
  expect(cluster.late.disk.freeBytes("")).toBeLessThanOrEqual(freeBytes);
  expect(piecesOf(cluster)[1]).toBe(0);
});

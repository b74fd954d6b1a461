/** Leaders keep their logs within limits, and all nodes show why a member does not catch up. All is simulated. */
import { expect, test } from "bun:test";
import { KIB, LaggingCluster, returning } from "./lagging-cluster.ts";

const SEGMENT_BYTES = 128 * KIB;
const PIECE_BYTES = 128 * KIB;
const ELECTION_MS = 600;

test("a member that advances is shown with its progress, until it has caught up", () => {
  const cluster = returning();
  cluster.wire.narrow(cluster.first.name, cluster.late.name, 10);
  for (let second = 0; second < 35; second++) {
    cluster.write(2, 10, 500);
    expect(cluster.causes).toEqual([undefined, undefined]);
  }
  const message = expect.stringMatching(
    /catching up in shard 0: it is \d+ entries behind, and has fetched \d+.* of \d+/,
  );
  expect(cluster.lags).toEqual([
    { shards: [0], message },
    { shards: [0], message },
  ]);
  cluster.until(() => cluster.lagEntries === 0);
  cluster.settle(2_000);
  expect([cluster.fetchCount, cluster.lags]).toEqual([1, [undefined, undefined]]);
  // A piece takes much longer than the member waits before it asks again.
  expect(cluster.sentBytes).toBeLessThan(2 * cluster.writtenBytes);
});

test.each([0.5, 1, 4])("the leader stays and sends one snapshot if a piece takes %d election timeouts", (share) => {
  const cluster = new LaggingCluster({ sizeFactor: 8, logRetainBytes: 0, electionMs: ELECTION_MS });
  const { first, late, wire } = cluster;
  const { terms } = cluster;
  late.kill();
  cluster.write(64, 32 * KIB, 5);
  cluster.settle(2_000);
  wire.narrow(first.name, late.name, PIECE_BYTES / (share * ELECTION_MS));
  cluster.start(late.name);
  cluster.write(50, 2 * KIB, 10);
  cluster.until(() => cluster.lagEntries === 0, 120_000);
  expect([cluster.terms, cluster.fetchCount, cluster.errors]).toEqual([terms, 1, []]);
});

test("the log is not kept for a member whose link is too narrow for the writes", () => {
  const cluster = returning();
  cluster.wire.narrow(cluster.first.name, cluster.late.name, 20);
  let mostBytes = 0;
  for (let second = 0; second < 45; second++) {
    cluster.write(5, 8 * KIB, 200);
    mostBytes = Math.max(mostBytes, cluster.logBytes);
  }
  expect([cluster.causes, mostBytes < cluster.writtenBytes / 2]).toEqual([["bandwidth", "bandwidth"], true]);
  cluster.wire.healAll();
  cluster.until(() => cluster.lagEntries === 0 && cluster.lags.every((lag) => lag === undefined), 5_000);
});

test("the kept log takes at most half of the free space, and the leader is named if that is too little", () => {
  const cluster = returning();
  const { disk } = cluster.first;
  const roomBytes = 10 * SEGMENT_BYTES;
  disk.leaveRoom(roomBytes);
  let leastBytes = roomBytes;
  for (let i = 0; i < 60 && cluster.causes.includes(undefined); i++) {
    cluster.write(20, 10, 12);
    leastBytes = Math.min(leastBytes, disk.freeBytes(""));
  }
  expect([cluster.causes, cluster.errors, cluster.leader]).toEqual([["leader", "leader"], [], cluster.first]);
  expect(leastBytes).toBeGreaterThanOrEqual(roomBytes / 2);
});

test("the kept logs of all shards together take at most half of the free space", () => {
  const cluster = returning({ shardCount: 3, leaderPriorities: { n1: 2 } });
  const { disk } = cluster.first;
  const roomBytes = 30 * SEGMENT_BYTES;
  disk.leaveRoom(roomBytes);
  let leastBytes = roomBytes;
  for (let i = 0; i < 45; i++) {
    cluster.write(20, 10, 6);
    leastBytes = Math.min(leastBytes, disk.freeBytes(""));
  }
  expect(leastBytes).toBeWithin(roomBytes / 2, (3 * roomBytes) / 4);
});

test("the kept log of an idle shard gives way when other files fill the disk", () => {
  const cluster = returning();
  cluster.wire.narrow(cluster.first.name, cluster.late.name, 10);
  cluster.write(400, 10, 12);
  const keptBytes = cluster.logBytes;
  // The shard comes to rest, and no request wakes it for the next seconds.
  cluster.settle(6_000);
  cluster.first.disk.leaveRoom(3 * SEGMENT_BYTES);
  cluster.settle(300);
  expect(cluster.first.disk.freeBytes("")).toBeGreaterThan(keptBytes / 2);
  cluster.write(40, 10, 12);
  expect([cluster.errors, cluster.leader]).toEqual([[], cluster.first]);
});

test("a full disk is named, and so is one that has no room for the snapshot", () => {
  const full = new LaggingCluster();
  full.late.disk.leaveRoom(0);
  full.write(12, 10, 500);
  expect(full.causes).toEqual(["room", "room"]);

  const tight = new LaggingCluster({ sizeFactor: 2, logRetainBytes: 0 });
  tight.late.kill();
  tight.write(200, 8 * KIB, 5);
  tight.late.disk.leaveRoom(8 * SEGMENT_BYTES);
  tight.start(tight.late.name);
  tight.settle(35_000);
  expect([tight.late.lanes[0].group.hasRoom, tight.causes]).toEqual([true, ["room", "room"]]);
});

test("a disk that is too slow for the writes is named", () => {
  const cluster = new LaggingCluster();
  cluster.late.disk.slowSyncs({ min: 60_000, max: 60_000 });
  cluster.write(72, 10, 500);
  expect(cluster.causes).toEqual(["disk", "disk"]);
});

test("the MTU is suspected if a member keeps reconnecting and stores nothing", () => {
  const cluster = new LaggingCluster();
  const { first, late, wire } = cluster;
  // No entry arrives before the next cut.
  wire.narrow(first.name, late.name, 2);
  for (let i = 0; i < 6; i++) {
    cluster.write(1, 16 * KIB, 3_000);
    wire.cutStreams(late.name);
  }
  cluster.settle(1_000);
  expect(cluster.causes).toEqual(["mtu", "mtu"]);
  expect(cluster.lags[1].message).toContain("MTU");
});

test("a member that was down for long is not blamed for that time", () => {
  const cluster = new LaggingCluster({ logRetainBytes: 1 << 30 });
  cluster.late.kill();
  cluster.write(40, 8 * KIB, 1_000);
  expect(cluster.lags).toEqual([undefined, undefined]);
  cluster.wire.narrow(cluster.first.name, cluster.late.name, 50);
  cluster.start(cluster.late.name);
  cluster.settle(2_000);
  expect(cluster.lags.map(({ message }) => message.includes("is catching up"))).toEqual([true, true]);
});

test("leaders are spread only after the snapshots, which a new leader would begin again", () => {
  const cluster = returning({ shardCount: 2 });
  const { first, late, wire } = cluster;
  const third = cluster.running.find((node) => node !== first && node !== late);
  for (const { name } of [first, third]) wire.narrow(name, late.name, 30);
  first.running.settings.leaderPriority = 0;
  for (let second = 0; second < 15; second++) cluster.write(2, 10, 500);
  expect([cluster.fetchCount, cluster.leader.name]).toEqual([2, first.name]);
  cluster.until(() => cluster.leader !== undefined && cluster.leader !== first, 60_000);
});

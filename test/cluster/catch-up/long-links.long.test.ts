/** Transfers between real nodes use a long link, and leave room on a narrow one. Time is simulated. */
import { expect, test } from "bun:test";
import { DistantCluster, MIB, setting } from "../distant-cluster.ts";

const VALUE_BYTES = 64 * 1024;
const PIECE_BYTES = 128 * 1024;

/** Returns the rate of a snapshot in Mbit/s, and the longest write through its receiver meanwhile. */
function fetchSnapshot(byteCount, roundTripMs, megabits, shape = {}, watch = (_leader, _late) => undefined) {
  const cluster = new DistantCluster({ sizeFactor: 256, logRetainBytes: 0, ...shape });
  const {
    leader,
    followers: [late],
    scheduler,
  } = cluster;
  late.kill();
  // The log releases only whole segments.
  for (let i = 0; i < (24 * MIB) / VALUE_BYTES; i++)
    cluster.send(leader, setting(`k${i % (byteCount / VALUE_BYTES)}`, VALUE_BYTES), i);
  cluster.settle();
  cluster.call(leader.name, (_, done) => leader.lanes[0].group.maintain("compact", done));
  cluster.spread(roundTripMs, megabits).start(late.name);
  const timeOf = (words) => {
    cluster.until(() => {
      watch(leader, late);
      return cluster.lines.slice(-5).some((line) => line.includes(words));
    }, 60_000);
    return scheduler.nowMs;
  };
  const beganMs = timeOf("fetching a snapshot");
  const writes = cluster.repeat(late, 1, 50, () => setting("small"));
  const tookMs = timeOf("a snapshot was installed") - beganMs;
  const sentBytes = late.running.transport.trafficBytes(leader.running.identity.nodeId);
  const rate = sentBytes / 125 / tookMs;
  expect(sentBytes).toBeWithin(byteCount / 2, 1.1 * byteCount);
  expect([cluster.leader, cluster.errors]).toEqual([leader, []]);
  cluster.until(() => cluster.running.every(({ coordinator }) => coordinator.memory.heldBytes === 0));
  return { rate, writeMs: Math.max(...writes) };
}

test("a snapshot fills half of 100 Mbit/s at 100 ms", () => {
  expect(fetchSnapshot(24 * MIB, 100, 100).rate).toBeWithin(50, 100);
});

test("the pool of the smallest plan lets a snapshot fill half of that link too", () => {
  expect(fetchSnapshot(24 * MIB, 100, 100, { poolBytes: 16 * MIB }).rate).toBeWithin(50, 100);
});

test("both nodes reserve the pieces of a snapshot, and the window takes at most half of the pool", () => {
  const most = { sender: 0, receiver: 0 };
  fetchSnapshot(8 * MIB, 100, 100, { poolBytes: MIB }, (leader, late) => {
    most.sender = Math.max(most.sender, leader.coordinator.memory.heldBytes);
    most.receiver = Math.max(most.receiver, late.coordinator?.memory.heldBytes ?? 0);
  });
  expect(most.receiver).toBe(MIB / 2);
  expect(most.sender).toBeWithin(PIECE_BYTES, MIB / 2);
});

test("a snapshot fills a narrow link without a long queue in front of writes", () => {
  const { rate, writeMs } = fetchSnapshot(8 * MIB, 40, 10);
  expect(rate).toBeWithin(8, 10);
  expect(writeMs).toBeLessThan(700);
});

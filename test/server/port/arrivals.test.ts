/** The room bounds what arrives, although each read may be long, and lets small requests pass large ones. */
import { expect, test } from "bun:test";
import { Arrivals } from "../../../src/server/port/arrivals.ts";

const KIB = 1024;
const READ_BYTES = 512 * KIB;
const ROOM_BYTES = 8 * READ_BYTES;

/** A hundred connections inside a transaction, of which each has brought `heldBytes`. */
function transactions(heldBytes: number, share: number) {
  const due = [];
  const arrivals = new Arrivals({ monotonicMs: () => 0, after: () => {}, soon: (run) => due.push(run) });
  arrivals.resize(ROOM_BYTES, share);
  const all = Array.from({ length: 100 }, () => {
    const sender = { arrivingBytes: 0, announcedBytes: 0, completedCount: 0, inputState: "reading" };
    return arrivals.open({ ...sender, holdInput() {}, peek: (bytesMax) => bytesMax });
  });
  const receive = (arrival, byteCount: number): void => {
    arrival.sender.arrivingBytes += byteCount;
    arrivals.update(arrival, byteCount);
  };
  const serve = (): void => {
    for (const run of due.splice(0)) run();
  };
  for (const arrival of all) receive(arrival, heldBytes);
  serve();
  const readAll = (): void => {
    for (const arrival of all) if (!arrival.isHeld) receive(arrival, READ_BYTES);
  };
  return { arrivals, serve, readAll };
}

test("waiting transactions are not all read when their bytes fit again", () => {
  const { arrivals, serve, readAll } = transactions(20 * KIB, 1 / 1024);
  arrivals.resize(ROOM_BYTES, 1);
  serve();
  const before = arrivals.bytes;
  readAll();
  expect(before).toBeGreaterThan(100 * 20 * KIB + READ_BYTES);
  expect(arrivals.bytes).toBeLessThan(ROOM_BYTES + 2 * READ_BYTES);
});

test("transactions that were admitted with a few bytes are not all read in a crowd", () => {
  const { arrivals, readAll } = transactions(20 * KIB, 1);
  readAll();
  expect(arrivals.bytes).toBeLessThan(2 * ROOM_BYTES);
});

const MIB = 1024 * KIB;

/** The room of a node with 512 MiB, which sixty slow uploads have filled. */
function besideUploads(isAnnounced: boolean) {
  const due = [];
  const arrivals = new Arrivals({ monotonicMs: () => 0, after: () => {}, soon: (run) => due.push(run) });
  arrivals.resize(32 * MIB, 1);
  const open = (announcedBytes: number) => {
    const sender = { arrivingBytes: 0, announcedBytes, completedCount: 0, inputState: "reading" };
    return arrivals.open({ ...sender, holdInput() {}, peek: (bytesMax) => bytesMax });
  };
  /** Each sender brings one piece in each round, unless it is held. */
  const send = (senders, pieceBytes: number, roundCount: number): void => {
    for (let round = 0; round < roundCount; round++) {
      for (const arrival of senders) {
        if (arrival.isHeld) continue;
        arrival.sender.arrivingBytes += pieceBytes;
        arrivals.update(arrival, pieceBytes);
      }
      for (const run of due.splice(0)) run();
    }
  };
  const uploads = Array.from({ length: 60 }, () => open(isAnnounced ? 8 * MIB : 0));
  send(uploads, 25 * KIB, 100);
  return { arrivals, open, send };
}

test.each([
  [20, true, true],
  [256, true, true],
  [1024, true, true],
  [256, false, true],
  [256, true, false],
  [256, false, false],
])("a request of %d KiB (announced: %p) passes slow uploads (announced: %p)", (kib, isAnnounced, areAnnounced) => {
  const { arrivals, open, send } = besideUploads(areAnnounced);
  const request = open(isAnnounced ? kib * KIB : 0);
  send([request], 4 * KIB, kib / 4);
  expect(arrivals.waitingCount).toBeGreaterThan(50);
  expect(request.sender.arrivingBytes).toBe(kib * KIB);
});

test("long requests that begin like short ones borrow a limited sum, and give it back when they end", () => {
  const { arrivals, open, send } = besideUploads(true);
  const before = arrivals.bytes;
  const growing = Array.from({ length: 300 }, () => open(0));
  send(growing, 32 * KIB, 500);
  expect(arrivals.bytes - before - 300 * 32 * KIB).toBeLessThan(32 * MIB);
  const late = open(0);
  late.sender.arrivingBytes = 16 * KIB;
  arrivals.update(late, 16 * KIB);
  for (const arrival of growing) arrivals.close(arrival);
  send([late], 16 * KIB, 11);
  expect(late.sender.arrivingBytes).toBe(11 * 16 * KIB);
});

/** Transactions announce nothing of their length, so each connection that is read may bring a whole read. */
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

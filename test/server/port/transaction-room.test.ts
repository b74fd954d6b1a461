import { expect, test } from "bun:test";
import { TransactionAccount, TransactionRoom } from "../../../src/server/port/transaction-room.ts";

const MIB = 1024 * 1024;

/** A room of 4 MiB. `granted` has the names of the calls that have continued. */
function opened() {
  const due: (() => void)[] = [];
  const timers = new Set<() => void>();
  const room = new TransactionRoom({
    soon: (work) => due.push(work),
    after: (_, work) => {
      timers.add(work);
      return { cancel: () => timers.delete(work) };
    },
  });
  room.resize(4 * MIB, 1);
  const names: string[] = [];
  const granted = (): string => {
    while (due.length > 0) due.shift()();
    return names.join("");
  };
  const write = (name: string, byteCount: number, seat = new TransactionAccount(room).openSeat()) => {
    seat.grow(byteCount, () => names.push(name));
    return seat;
  };
  const passTime = (): void => {
    for (const work of [...timers]) work();
  };
  return { room, granted, write, passTime };
}

test("one connection overdraws a full room, until it ends or its time is over", () => {
  const { room, granted, write, passTime } = opened();
  const seats = [..."abcdef"].map((name) => write(name, 2 * MIB));
  expect(granted()).toBe("abc");
  write("C", 2 * MIB, seats[2]);
  write("s", 100).close();
  expect(granted()).toBe("abcCs");
  seats[2].close();
  expect(granted()).toBe("abcCsd");
  passTime();
  expect(granted()).toBe("abcCsde");
  // The call of a transaction that has ended must still be answered.
  seats[5].close();
  expect(granted()).toBe("abcCsdef");
  for (const seat of seats) seat.close();
  expect([room.bytes, room.waitingCount]).toEqual([0, 0]);
});

test("a single connection does not fill the room", () => {
  const { granted, write } = opened();
  write("a", MIB).hold(100 * MIB, false);
  for (const name of "bcde") write(name, MIB);
  expect(granted()).toBe("abcd");
});

test("a few holders of locks do not wait, and further ones get the next turns", () => {
  const { room, granted, write, passTime } = opened();
  for (const name of "abcd") write(name, 2 * MIB);
  expect(granted()).toBe("abc");
  for (const name of "12345") {
    const seat = new TransactionAccount(room).openSeat();
    seat.hold(100, true);
    write(name, 2 * MIB, seat);
  }
  expect(granted()).toBe("abc1234");
  passTime();
  expect(granted()).toBe("abc12345");
});

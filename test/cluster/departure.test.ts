/** A node that stops goes when it owes nobody anything, and not before its peers know who leads. */
import { expect, test } from "bun:test";
import { Departure } from "../../src/cluster/departure.ts";
import { StillClock } from "./leading-group.ts";

const TIMES = { heartbeatMs: 100, electionMs: 300 };

function start(hasSuccessor = true) {
  const clock = new StillClock();
  const group = {
    accepting: true,
    isHandingOver: false,
    pendingCount: 1,
    attempts: 0,
    ledgers: { any: false },
    flushes: [],
    maintain(kind, done) {
      if (kind === "flush") this.flushes.push(done);
    },
    leave() {
      this.attempts += 1;
      this.isHandingOver = hasSuccessor;
      this.accepting = !hasSuccessor;
    },
  };
  const servers = { awaitsTurn: false, frameCount: 0 };
  const lane = { group, isWaiting: false };
  const node = { environment: { clock }, settings: TIMES, lanes: [lane], servers, groups: { leaders: {} } };
  const departure = new Departure(node, () => false);
  const isOverAfter = (ms: number, hasPeers = true): boolean => {
    clock.nowMs += ms;
    return departure.isOver(hasPeers);
  };
  const succeeded = (): void => {
    Object.assign(group, { isHandingOver: false, accepting: false });
  };
  return { lane, group, servers, isOverAfter, succeeded };
}

test("it waits for a successor, then for its own answers, then until nobody has sent anything for a heartbeat", () => {
  const { lane, group, servers, isOverAfter, succeeded } = start();
  expect(isOverAfter(200)).toBe(false);
  succeeded();
  expect(isOverAfter(200)).toBe(false);
  group.pendingCount = 0;
  expect(isOverAfter(50)).toBe(false);
  servers.frameCount += 1;
  expect([isOverAfter(60), isOverAfter(60)]).toEqual([false, false]);
  lane.isWaiting = true;
  expect(isOverAfter(60)).toBe(false);
  lane.isWaiting = false;
  servers.awaitsTurn = true;
  expect(isOverAfter(60)).toBe(false);
  servers.awaitsTurn = false;
  expect([isOverAfter(60), isOverAfter(60)]).toEqual([false, true]);
});

test("it hands over again when a successor has not taken over in time, and goes at last without one", () => {
  const { group, isOverAfter } = start();
  expect(isOverAfter(300)).toBe(false);
  Object.assign(group, { isHandingOver: false, accepting: true });
  expect([isOverAfter(1), group.attempts, group.isHandingOver]).toEqual([false, 2, true]);
  expect([isOverAfter(1000), isOverAfter(300)]).toEqual([false, true]);
});

test("without a successor, or without peers, there is less to wait for", () => {
  const alone = start(false);
  expect(alone.isOverAfter(0, false)).toBe(false);
  alone.group.pendingCount = 0;
  expect(alone.isOverAfter(0, false)).toBe(true);
  const last = start(false);
  last.group.pendingCount = 0;
  expect([last.isOverAfter(50), last.isOverAfter(50)]).toEqual([false, true]);
});

test("it flushes a shard with a ledger once, and waits for that a limited time", () => {
  for (const doesFinish of [true, false]) {
    const { group, isOverAfter, succeeded } = start();
    Object.assign(group, { pendingCount: 0, ledgers: { any: true } });
    succeeded();
    expect([isOverAfter(200), isOverAfter(200), group.flushes.length]).toEqual([false, false, 1]);
    if (doesFinish) group.flushes[0]();
    expect(isOverAfter(doesFinish ? 0 : 60_000)).toBe(true);
  }
});

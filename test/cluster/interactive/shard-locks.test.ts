/** What the leader of a shard concludes from the end of a lease. */
import { expect, test } from "bun:test";
import { LEASE_MS, LOCK_CALL, lockName } from "../../../src/cluster/interactive/lock-call-format.ts";
import { ShardLocks } from "../../../src/cluster/interactive/shard-locks.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Scheduler } from "../../../src/sim/world/scheduler.ts";

const BUCKET = 1;

/** The locks of a leader that has no writes under way. A transaction is named by its age: 1 is the oldest. */
function newLocks() {
  const scheduler = new Scheduler(1);
  const clock = { monotonicMs: () => scheduler.nowMs, after: (ms, run) => scheduler.schedule(ms, null, run) };
  const gate = { setDelay() {}, changed() {}, waitingCount: 0 };
  const locks = new ShardLocks({ role: "leader", openIndex: 0, commitIndex: 0, locks: gate }, clock, 60_000, 1);
  const ownerOf = (age: number) => ({ id: `${age}`, beganMs: age });
  return {
    /** Returns the answers so far. */
    lock(age: number, key: string, isCommitting = false): string[] {
      const answers: string[] = [];
      const keys = [{ name: lockName(BUCKET, utf8(key)), isExclusive: true }];
      const call = { owner: ownerOf(age), isHolding: false, isCommitting, delayMs: 0, keys };
      locks.lock(encodeWhole(LOCK_CALL, call), (result) => answers.push(result.code ?? result.kind));
      return answers;
    },
    unlock: (age: number) => locks.unlock(`${age}`),
    renew: (age: number) => locks.renew(`${age}`),
    isContended: (key: string) => locks.isContended(BUCKET, utf8(key), ownerOf(99)),
    pass(ms: number): void {
      for (const endMs = scheduler.nowMs + ms; scheduler.step(endMs); );
    },
  };
}

test.each([
  ["has ended without writing it is no longer", false],
  ["had to give way is still", true],
])("a key whose last holder %s expected to change", (_, dies) => {
  const { lock, unlock, isContended } = newLocks();
  expect([lock(1, "other"), lock(2, "hot", true)]).toEqual([["ok"], ["ok"]]);
  unlock(2);
  expect([lock(3, "hot"), isContended("hot")]).toEqual([["ok"], true]);
  if (dies) expect(lock(3, "other")).toEqual(["DEADLOCK"]);
  unlock(3);
  expect([lock(4, "hot"), isContended("hot")]).toEqual([["ok"], dies]);
});

test("a lease that is not renewed ends, and the next transaction gets its lock", () => {
  const { lock, renew, pass } = newLocks();
  lock(1, "key");
  const waiting = lock(2, "key");
  pass(LEASE_MS - 100);
  expect(waiting).toEqual([]);
  renew(2);
  pass(200);
  expect(waiting).toEqual(["ok"]);
});

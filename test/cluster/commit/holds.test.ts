/** While a whole bucket is locked, the hold of a reading transaction passes the parked writes of other connections. */
import { expect, test } from "bun:test";
import { CallType } from "../../../src/cluster/api/operation.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { LockGate } from "../../../src/cluster/locks/lock-gate.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { commitKey, encodeLock, WaitPolicy, Wanted } from "../../../src/record/system/commit-format.ts";

const BUCKET = 7;
const [WRITER, OTHER] = [1, 2];
const TERMS = { sequence: 1, part: 0, home: 0, leaseMs: 2_000, keys: [], ranges: [], staged: [] };

function holdOf(key: string) {
  const shared = {
    bucket: BUCKET,
    key: utf8(key),
    isExclusive: false,
    wanted: Wanted.value,
    addedBytes: 0,
    mark: null,
  };
  const body = encodeLock({ ...TERMS, stream: 2, waitPolicy: WaitPolicy.patient, keys: [shared] });
  return { kind: "call", type: CallType.hold, body } as const;
}

/** The bucket is locked, and a put of WRITER to the key "k" waits for that lock. */
function gateWithParkedPut({ isDelayed = false } = {}) {
  const locks = new LockGate({ term: 1, wakeLane() {} });
  if (isDelayed) locks.setDelay(() => () => true);
  const events: string[] = [];
  const park = (name: string, work, source: number): void =>
    locks.park({
      work,
      source,
      isAbandoned: () => false,
      resume: () => events.push(`${name} runs`),
      redirect: () => events.push(`${name} is redirected`),
      answer: ({ kind }) => events.push(`${name} gets ${kind}`),
    });
  const ranges = [{ bucket: BUCKET, low: EMPTY_BYTES, high: null, count: 0 }];
  const whole = encodeLock({ ...TERMS, stream: 1, waitPolicy: WaitPolicy.first, ranges });
  locks.learn([{ key: commitKey(1, 0), value: whole }], false);
  const put = new Write().set(CommandType.put, rangeOf(utf8("k")), rangeOf(utf8("v")));
  put.bucket = BUCKET;
  expect(locks.blocks(put, WRITER)).toBe(true);
  park("the put", put, WRITER);
  return { locks, events, park };
}

test("a hold passes a parked write, unless its own connection has sent that write to one of its keys", () => {
  const { locks } = gateWithParkedPut();
  expect(locks.blocks(holdOf("k"), OTHER)).toBe(false);
  expect(locks.blocks(holdOf("another key"), WRITER)).toBe(false);
  expect(locks.blocks(holdOf("k"), WRITER)).toBe(true);
});

test("a hold behind its own write is refused instead of parked, and is free once that write has run", () => {
  const { locks, events, park } = gateWithParkedPut();
  park("the hold", holdOf("k"), WRITER);
  locks.learn([{ key: commitKey(1, 0), value: null }], false);
  locks.pump(() => false);
  expect(events).toEqual(["the hold gets nil", "the put runs"]);
  expect(locks.blocks(holdOf("k"), WRITER)).toBe(false);
});

test("a hold is refused too while an interactive transaction still delays its own write", () => {
  const { events, park } = gateWithParkedPut({ isDelayed: true });
  park("the hold", holdOf("k"), WRITER);
  expect(events).toEqual(["the hold gets nil"]);
});

test("a connection with a parked write to another key still passes the writes of others", () => {
  const { locks, park } = gateWithParkedPut();
  const own = new Write().set(CommandType.put, rangeOf(utf8("another key")), rangeOf(utf8("v")));
  own.bucket = BUCKET;
  park("its own put", own, OTHER);
  expect(locks.blocks(holdOf("k"), OTHER)).toBe(false);
});

test("without a lock on a bucket, a hold waits behind its own write", () => {
  const { locks, events, park } = gateWithParkedPut();
  locks.learn([{ key: commitKey(1, 0), value: null }], false);
  park("the hold", holdOf("k"), WRITER);
  locks.pump(() => false);
  expect(events).toEqual(["the put runs", "the hold runs"]);
});

test("a call that is no hold waits behind a delayed write of its connection", () => {
  const { events, park } = gateWithParkedPut({ isDelayed: true });
  park("the call", { kind: "call", type: CallType.renewKeys, body: EMPTY_BYTES }, WRITER);
  expect(events).toEqual([]);
});

import { expect, spyOn, test } from "bun:test";
import { resolveSettings } from "../../../src/node/config.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeBit, encodeRange } from "../../../src/record/strings/part-format.ts";
import { integerResult, OK, type Result, type StampedResult } from "../../../src/record/result.ts";
import { SESSION_WINDOW } from "../../../src/core/sessions.ts";
import { encodeLimits, LIMITS_KEY } from "../../../src/record/system/limits-format.ts";
import { encodeSessionTtl, MODIFIER_DATED, MODIFIER_ROUNDED } from "../../../src/record/system/session-format.ts";
import { VersionStore } from "../../../src/shard/store/version-store.ts";
import { BUCKET, command, i64, KIB, put, ShardHarness, type TestCommand, u32 } from "../shard-harness.ts";
import { longTest } from "../../scale.ts";

const SESSION = 0x1f_ffff_ffff_fffe;
const TTL_MS = 10_000;

function open(session = SESSION, ttlMs = TTL_MS): TestCommand {
  const once = { session, sequence: 0 };
  return command(CommandType.openSession, "", { bucket: SESSION_BUCKET, value: encodeSessionTtl(ttlMs), once });
}

/** As a node opens it once all members have the feature manySessions. */
function openRounded(session = SESSION, ttlMs = TTL_MS): TestCommand {
  return { ...open(session, ttlMs), modifiers: MODIFIER_DATED | MODIFIER_ROUNDED };
}

function close(session = SESSION): TestCommand {
  return command(CommandType.closeSession, "", { bucket: SESSION_BUCKET, once: { session, sequence: 0 } });
}

function once(one: TestCommand, sequence: number, session = SESSION): TestCommand {
  return { ...one, once: { session, sequence } };
}

function increment(key: string, by = 1n): TestCommand {
  return command(CommandType.increment, key, { value: i64(by) });
}

function said(results: readonly Result[]): string {
  return results
    .map((given) => {
      const result = given.kind === "written" ? given.result : given;
      if (result.kind === "integer") return String(result.value);
      if (result.kind === "bytes") return text(result.bytes);
      return result.kind === "error" ? result.code : result.kind;
    })
    .join(" ");
}

test("a command that comes again is not carried out again, and is told what it came to", () => {
  using shard = new ShardHarness();
  expect(said(shard.run(open()))).toBe("ok");
  expect(said(shard.run(once(increment("a"), 1), once(increment("a"), 1), once(increment("a"), 2)))).toBe("1 1 2");
  expect(said(shard.run(once(put("b", "x"), 3)))).toBe("ok");
  expect(said(shard.run(put("b", "y"), once(put("b", "x"), 3)))).toBe("ok");
  expect(shard.get("b")).toBe("y");
  const get = command(CommandType.getDelete, "b");
  expect(said(shard.run(once(get, 4), once(get, 4), once(get, 5)))).toBe("y y nil");
  const wrong = once(increment("text"), 6);
  expect(said(shard.run(put("text", "x"), wrong, put("text", "1"), wrong))).toBe("NOT_AN_INTEGER NOT_AN_INTEGER");
});

test("parts of a value and sums of floats are written once, and the room for the longest of them is asked for", () => {
  using shard = new ShardHarness({ memtableBytes: 256 * KIB });
  const x = { bytes: utf8("x"), start: 0, end: 1 };
  shard.run(open());
  for (let sequence = 1; sequence <= 60; sequence += 3) {
    const range = once(command(CommandType.setRange, "r", { value: encodeRange(16 * KIB - 1, x) }), sequence);
    const bit = once(command(CommandType.setBit, "b", { value: encodeBit(16 * KIB * 8 - 1, 1) }), sequence + 1);
    const float = once(command(CommandType.incrementFloat, "f", { value: utf8("1e4000") }), sequence + 2);
    const first = shard.run(range, bit, float);
    expect(first.map(({ kind }) => kind)).toEqual(["integer", "integer", "bytes"]);
    expect(said(shard.run(range, bit, float))).toBe(said(first));
  }
  expect(shard.get("r")).toBe(`${"\0".repeat(16 * KIB - 1)}x`);
  expect(shard.get("b")).toBe(`${"\0".repeat(16 * KIB - 1)}\x01`);
  expect(shard.get("f")).toHaveLength(4002);
});

test("a value that is longer than a limit that was lowered finds its room, too", () => {
  using shard = new ShardHarness({ memtableBytes: 64 * KIB });
  const long = "x".repeat(12 * KIB);
  const limits = command(CommandType.setLimits, LIMITS_KEY, { bucket: SYSTEM_BUCKET, value: encodeLimits(KIB) });
  shard.run(open(), put("long", long), limits);
  for (let sequence = 1; sequence <= 60; sequence++) {
    const expiryMs = shard.stamps.ms + 1000 * sequence;
    expect(said(shard.run(once(command(CommandType.expire, "long", { expiryMs }), sequence)))).toBe("1");
  }
  expect(shard.get("long")).toBe(long);
});

test("the smallest memtable that settings allow has room for the longest command of a session and for what is kept of it", () => {
  const bytesMax = 64 * KIB;
  const limits = { keyBytesMax: String(bytesMax), valueBytesMax: String(bytesMax) };
  const settle = (memtableBytes: number): number => {
    const flags = { ...limits, memtableBytes: String(memtableBytes) };
    return resolveSettings({ flags, environment: {}, file: null, cores: 2 }).memtableBytes;
  };
  let memtableBytes = 2 * bytesMax;
  while (!isAccepted(() => settle(memtableBytes))) memtableBytes += 64;
  using shard = new ShardHarness({ memtableBytes, options: { valueBytesMax: bytesMax } });
  shard.run(open());
  const key = "k".repeat(bytesMax);
  const value = "v".repeat(bytesMax);
  expect(said(shard.run(once(put(key, value), 1)))).toBe("ok");
  expect(said(shard.run(once(command(CommandType.persist, key), 2)))).toBe("0");
});

function isAccepted(settle: () => number): boolean {
  try {
    return settle() > 0;
  } catch {
    return false;
  }
}

test("what a session knows outlives flushes, compactions and restarts", () => {
  using shard = new ShardHarness();
  shard.run(open(), once(increment("a"), 1));
  shard.maintain("flush");
  shard.run(once(increment("a"), 2));
  shard.maintain("compact");
  shard.run(once(increment("a"), 3));
  shard.stop();
  shard.reopen();
  expect(said(shard.run(once(increment("a"), 1), once(increment("a"), 2), once(increment("a"), 3)))).toBe("1 2 3");
  expect(shard.get("a")).toBe("3");
});

test("a command that comes again has the stamp of the first one, under which the key was written", () => {
  using shard = new ShardHarness();
  const stampOf = (key: string) => {
    const read = { type: "stamped", bucket: BUCKET, key: utf8(key), metadataOnly: true, isWatched: false } as const;
    const { stampHigh, stampLow } = shard.read(read) as StampedResult;
    return { stampHigh, stampLow };
  };
  const again = (one: TestCommand, sequence: number) => shard.run(put("other", "x"), once(one, sequence))[0];
  shard.run(open(), once(put("a", "x"), 1), put("b", "x"), once(increment("n"), 2));
  const [a, n] = [stampOf("a"), stampOf("n")];
  expect(a).not.toEqual(n);
  const isAsBefore = (): void => {
    expect(again(put("a", "x"), 1)).toEqual({ kind: "written", ...a, result: OK });
    expect(again(increment("n"), 2)).toEqual({ kind: "written", ...n, result: integerResult(1) });
  };
  isAsBefore();
  // The key has a newer version by now; the retry tells the one that it wrote.
  shard.run(put("a", "y"));
  isAsBefore();
  shard.maintain("flush");
  shard.maintain("compact");
  shard.stop();
  shard.reopen();
  isAsBefore();
  expect(shard.get("a")).toBe("y");
});

test("without an open session nothing is carried out", () => {
  using shard = new ShardHarness();
  expect(said(shard.run(once(increment("a"), 1)))).toBe("SESSION_GONE");
  shard.run(open(), once(increment("a"), 1), close());
  expect(said(shard.run(once(increment("a"), 1), once(increment("a"), 2)))).toBe("SESSION_GONE SESSION_GONE");
  expect(shard.get("a")).toBe("1");
});

test("a session ends when it has not been used for its time, and lives as long as it is", () => {
  using shard = new ShardHarness();
  shard.run(open());
  for (let sequence = 1; sequence <= 10; sequence++) {
    shard.stamps.pass(TTL_MS * 0.6);
    expect(said(shard.run(once(increment("a"), sequence)))).toBe(String(sequence));
  }
  shard.stamps.pass(TTL_MS - 1);
  expect(said(shard.run(once(increment("a"), 10)))).toBe("10");
  shard.stamps.pass(TTL_MS + 1);
  expect(said(shard.run(once(increment("a"), 11)))).toBe("SESSION_GONE");
});

test("results are kept for the window, and an older command is refused rather than carried out", () => {
  using shard = new ShardHarness();
  shard.run(open());
  for (let sequence = 1; sequence <= SESSION_WINDOW + 1; sequence++) shard.run(once(increment("a"), sequence));
  expect(said(shard.run(once(increment("a"), 1), once(increment("a"), 2)))).toBe("SESSION_GONE 2");
  expect(shard.get("a")).toBe(String(SESSION_WINDOW + 1));
});

test("what a fence has refused may be asked for again on the bucket's next id", () => {
  using shard = new ShardHarness();
  const fence = command(CommandType.fence, `fence/${BUCKET}`, { bucket: SYSTEM_BUCKET, value: u32(BUCKET) });
  shard.run(open(), fence);
  expect(said(shard.run(once(increment("a"), 1), once({ ...increment("a"), bucket: 2 }, 1)))).toBe("FENCED 1");
});

test("what a command was told is what it is told after a crash, though its bucket is gone by then", () => {
  using shard = new ShardHarness();
  const fence = command(CommandType.fence, `fence/${BUCKET}`, { bucket: SYSTEM_BUCKET, value: u32(BUCKET) });
  shard.run(put("a", "5"));
  shard.maintain("flush");
  shard.run(open());
  expect(said(shard.run(once(increment("a"), 1)))).toBe("6");
  shard.run(fence);
  // The tables may go, but not before the replay can do without them.
  shard.settle();
  shard.reopen();
  expect(said(shard.run(once(increment("a"), 1)))).toBe("6");
});

test("a result too large to be kept is said to be so", () => {
  using shard = new ShardHarness();
  shard.run(open(), put("a", "x".repeat(5 * KIB)));
  const get = once(command(CommandType.getDelete, "a"), 1);
  expect(said(shard.run(get)).length).toBe(5 * KIB);
  // Not an error that would promise that nothing was carried out.
  expect(said(shard.run(get))).toBe("UNKNOWN_OUTCOME");
});

test("two sessions do not know of each other", () => {
  using shard = new ShardHarness();
  shard.run(open(1), open(2));
  expect(said(shard.run(once(increment("a"), 1, 1), once(increment("a"), 1, 2)))).toBe("1 2");
});

test("a session needs a time, and there is a limit to how many are open", () => {
  using shard = new ShardHarness({ memtableBytes: 4096 * KIB });
  expect(said(shard.run(open(1, 0)))).toBe("INVALID_ARGUMENT");
  const batch = (from: number): TestCommand[] => Array.from({ length: 1024 }, (_, i) => open(from + i));
  for (let i = 0; i < 4; i++)
    expect(new Set(shard.run(...batch(1 + i * 1024)).map(({ kind }) => kind))).toEqual(new Set(["ok"]));
  expect(said(shard.run(open(5000)))).toBe("OVERLOADED");
  expect(said(shard.run(open(1)))).toBe("ok");
  expect(said(shard.run(close(7), open(5000)))).toBe("ok ok");
});

test("sessions are counted only when there may be too many, and exactly then", () => {
  using shard = new ShardHarness({ memtableBytes: 4096 * KIB });
  const walks = spyOn(VersionStore.prototype, "cursor");
  for (let from = 1; from <= 4096; from += 1024)
    shard.run(...Array.from({ length: 1024 }, (_, i) => open(from + i, from + i === 4096 ? 20 : TTL_MS)));
  const refused = Array.from({ length: 100 }, (_, i) => open(5000 + i));
  expect(new Set(shard.run(...refused).map((result) => said([result])))).toEqual(new Set(["OVERLOADED"]));
  expect(walks.mock.calls.length).toBeLessThanOrEqual(2);
  walks.mockRestore();
  // One that is opened later may be the first to expire.
  expect(said(shard.run(close(7), open(5000, 10), open(5001)))).toBe("ok ok OVERLOADED");
  shard.stamps.pass(10);
  expect(said(shard.run(open(5001), open(5002)))).toBe("ok OVERLOADED");
  shard.stamps.pass(10);
  expect(said(shard.run(open(1, 5), open(5002), open(5003)))).toBe("ok ok OVERLOADED");
  shard.stamps.pass(5);
  expect(said(shard.run(open(5003), open(5004)))).toBe("ok OVERLOADED");
  shard.reopen();
  expect(said(shard.run(close(5003), close(5003), open(5004), open(5005)))).toBe("ok ok ok OVERLOADED");
});

test.each([false, true])("only the entry that opened a session says whether it is rounded; replayed: %p", (replays) => {
  using shard = new ShardHarness();
  const start = shard.stamps.ms;
  /** What a write of each session gets at this time. */
  const at = (ms: number, sequence: number, ...sessions: number[]): string => {
    if (replays) shard.reopen();
    shard.stamps.pass(start + ms - shard.stamps.ms);
    return said(shard.run(...sessions.map((session) => once(increment(`${session}`), sequence, session))));
  };
  shard.stamps.pass(1);
  shard.run(open(1), openRounded(2), openRounded(3), open(4), openRounded(5), openRounded(6));
  expect(at(6_500, 1, 4, 5, 6)).toBe("1 1 1");
  expect(at(10_001, 1, 1)).toBe("SESSION_GONE");
  expect(at(10_998, 1, 2)).toBe("1");
  expect(at(11_000, 1, 3)).toBe("SESSION_GONE");
  // The last three were extended by their writes.
  expect(at(16_500, 2, 4)).toBe("SESSION_GONE");
  expect(at(16_998, 2, 5)).toBe("2");
  expect(at(17_000, 2, 6)).toBe("SESSION_GONE");
});

test("a short session that is rounded up keeps its results as long as it lives", () => {
  using shard = new ShardHarness();
  shard.stamps.pass(1);
  expect(said(shard.run(openRounded(SESSION, 10), once(increment("a"), 1)))).toBe("ok 1");
  shard.stamps.pass(998);
  expect(said(shard.run(once(increment("a"), 1)))).toBe("1");
});

test("the entry that opens a session says which limit applies", () => {
  using shard = new ShardHarness({ memtableBytes: 4096 * KIB });
  for (let from = 1; from <= 4096; from += 1024) shard.run(...Array.from({ length: 1024 }, (_, i) => open(from + i)));
  expect(said(shard.run(open(5000), openRounded(5001), open(5002)))).toBe("OVERLOADED ok OVERLOADED");
  shard.reopen();
  const writes = [5000, 5001, 5002].map((session) => once(increment("a"), 1, session));
  expect(said(shard.run(...writes))).toBe("SESSION_GONE 1 SESSION_GONE");
});

longTest("a shard has 65,536 sessions, counts them once a second when it is full, and alike after a restart", () => {
  using shard = new ShardHarness({ memtableBytes: 4096 * KIB });
  let session = 0;
  /** 1,024 clients a second come, in a steady stream. Returns the number of those that get a session. */
  const arrive = (seconds: number): number => {
    let openedCount = 0;
    for (let i = 0; i < 8 * seconds; i++) {
      shard.stamps.pass(125);
      const results = shard.run(...Array.from({ length: 128 }, () => openRounded(++session, 70_000)));
      expect(results.length).toBe(128);
      openedCount += results.filter(({ kind }) => kind === "ok").length;
      shard.settle();
    }
    return openedCount;
  };
  expect(arrive(64)).toBe(65_536);
  expect(arrive(6)).toBe(0);
  using walks = spyOn(VersionStore.prototype, "cursor");
  // The first second's sessions expire together at its end, when 128 further clients come.
  expect(arrive(3)).toBe(128 + 2 * 1024);
  expect(walks.mock.calls.length).toBe(3);
  shard.reopen();
  const late = Array.from({ length: 1024 }, () => openRounded(++session));
  expect(shard.run(...late).filter(({ kind }) => kind === "ok").length).toBe(1024 - 128);
});

longTest("where memtables fill up in the middle of entries, each command is carried out once all the same", () => {
  using shard = new ShardHarness({ memtableBytes: 64 * KIB });
  shard.run(open());
  let sequence = 0;
  for (let round = 0; round < 60; round++) {
    const commands: TestCommand[] = [];
    for (let i = 0; i < 40; i++) {
      sequence += 1;
      commands.push(once(increment(`counter${i % 3}`), sequence), put(`filler${i}`, "x".repeat(200)));
      commands.push(once(increment(`counter${i % 3}`), sequence));
    }
    shard.run(...commands);
    for (let i = 0; i < 20; i++) shard.shard.backgroundStep();
  }
  const sum = [0, 1, 2].reduce((total, i) => total + Number(shard.get(`counter${i}`)), 0);
  expect(sum).toBe(sequence);
});

test("the session bucket is no bucket of the system", () => {
  using shard = new ShardHarness();
  shard.run(open(), once(put("a", "x"), 1));
  shard.stop();
  shard.reopen();
  expect(shard.boot.system).toEqual([]);
});

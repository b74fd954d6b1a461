/** The longest value is a part of the log: whatever a node's settings say, a log replays to the same values. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeLimits, LIMITS_KEY } from "../../../src/record/system/limits-format.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { command, KIB, put, ShardHarness, type TestCommand } from "../shard-harness.ts";

const limits = (valueBytesMax: number): TestCommand =>
  command(CommandType.setLimits, LIMITS_KEY, { bucket: 0, value: encodeLimits(valueBytesMax) });
const append = (key: string, byteCount: number): TestCommand =>
  command(CommandType.append, key, { value: utf8("a".repeat(byteCount)) });

/** Three values that are appended to under the settings, a longer and a shorter limit. */
const HISTORY: readonly TestCommand[] = [
  put("settings", "b".repeat(90)),
  append("settings", 20),
  limits(200),
  put("longer", "b".repeat(90)),
  append("longer", 20),
  limits(50),
  put("shorter", "b".repeat(40)),
  append("shorter", 20),
];

const lengths = (harness: ShardHarness) =>
  ["settings", "longer", "shorter"].map((key) => harness.get(key)?.length ?? null);

test("a limit in the log decides from there on, and before it the settings do", () => {
  using harness = new ShardHarness({ options: { valueBytesMax: 100 } });
  const results = harness.run(...HISTORY).map((result) => (result.kind === "error" ? result.code : result.kind));
  expect(results).toEqual(["TOO_LARGE", "ok", "integer", "ok", "TOO_LARGE"]);
  expect(lengths(harness)).toEqual([90, 110, 40]);
});

test("a log that is replayed under other settings comes to the same values behind its first limit", () => {
  using home = temporaryDirectory();
  const directory = home.path;
  const first = new ShardHarness({ directory, options: { valueBytesMax: 100 } });
  first.run(limits(100), ...HISTORY);
  first.stop();
  for (const valueBytesMax of [10, 1000]) {
    using harness = new ShardHarness({ directory, options: { valueBytesMax } });
    expect(lengths(harness)).toEqual([90, 110, 40]);
    expect(harness.run(append("shorter", 20))[0]?.kind).toBe("error");
    harness.stop();
  }
});

test("a limit outlives the log that it came in", () => {
  using harness = new ShardHarness({ options: { valueBytesMax: 100 } });
  harness.run(limits(50), put("key", "b".repeat(40)));
  harness.maintain("flush");
  harness.reopen();
  expect(harness.run(append("key", 20))[0]?.kind).toBe("error");
  expect(harness.run(append("key", 5))[0]?.kind).toBe("integer");
});

test("limits that are none are refused, and change nothing", () => {
  using harness = new ShardHarness({ options: { valueBytesMax: 100 } });
  const results = [new Uint8Array(0), new Uint8Array(4), new Uint8Array(5)].map(
    (value) => harness.run(command(CommandType.setLimits, LIMITS_KEY, { bucket: 0, value }))[0]?.kind,
  );
  expect(results).toEqual(["error", "error", "error"]);
  expect(harness.run(append("key", 100), append("key", 1)).map(({ kind }) => kind)).toEqual(["integer", "error"]);
});

test("a shard whose memtables are too small for the limits of its log says so when it is opened", () => {
  using home = temporaryDirectory();
  const directory = home.path;
  const larger = new ShardHarness({ directory, memtableBytes: 1024 * KIB });
  larger.run(limits(512 * KIB));
  larger.maintain("flush");
  larger.stop();
  expect(() => new ShardHarness({ directory, memtableBytes: 64 * KIB })).toThrow(
    "too small for values of 524288 bytes",
  );
});

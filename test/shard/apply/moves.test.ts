/** The steps of a move in one shard, in the orders that only a deposed leader or a late retry can cause. */
import { expect, test } from "bun:test";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { UNSET } from "../../../src/core/bucket-settings.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { firstStampAt } from "../../../src/core/stamp.ts";
import { GARBAGE_STEP } from "../../../src/record/collections/garbage-format.ts";
import { encodePage, pageKey } from "../../../src/record/collections/page-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { ARRIVE, POSITION_KEY_BYTES_MAX, writeRow } from "../../../src/record/system/arrival-format.ts";
import { encodeSetBucket } from "../../../src/record/system/bucket-settings-format.ts";
import { MOVES, MOVES_KEY } from "../../../src/record/system/move-format.ts";
import { encodeSessionTtl, MODIFIER_DATED } from "../../../src/record/system/session-format.ts";
import { VersionKind } from "../../../src/record/version.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { command, i64, put, ShardHarness, START_MS } from "../shard-harness.ts";

const NEW_ID = 64;

const system = (type, value, key = "") => command(type, key, { bucket: SYSTEM_BUCKET, value });
const step = (fields) => system(CommandType.arrive, encodeWhole(ARRIVE, { bucket: NEW_ID, ...fields }));
const BEGIN = step({ kind: "begin", indexes: null });
const opening = (movedAt?) => step({ kind: "open", settings: encodeSetBucket(NEW_ID, 0, UNSET, { movedAt }) });
const codes = (results) => results.map((result) => result.code ?? "ok");

/** A null value is a deletion. The stamps of a round are older than the log, and newer than those of the one before. */
function rows(round: number, pairs: [string | Uint8Array, string | Uint8Array | null][], part = 0) {
  const writer = new ByteWriter();
  const { high: stampHigh, low: stampLow } = firstStampAt(START_MS - 1000 + round);
  const bytes = (given) => (typeof given === "string" ? utf8(given) : (given ?? EMPTY_BYTES));
  for (const [key, value] of pairs) {
    const kind = value === null ? VersionKind.tombstone : VersionKind.value;
    writeRow({ kind, stampHigh, stampLow, expiryMs: 0, key: bytes(key), value: bytes(value) }, writer);
  }
  return step({ kind: "rows", round, part, rows: writer.written() });
}

test("late batches of a deposed leader change nothing, also after a compaction, a restart and the opening", () => {
  using shard = new ShardHarness();
  const first = rows(1, Object.entries({ a: "1", b: "1" }));
  expect(codes(shard.run(first, BEGIN, first, rows(2, Object.entries({ a: null, b: "2" }))))).toEqual([
    "HISTORY_GONE",
    ...["ok", "ok", "ok"],
  ]);
  shard.maintain("compact");
  shard.reopen();
  shard.run(BEGIN, first);
  expect(shard.content(NEW_ID)).toEqual(new Map([["b", "2"]]));
  shard.run(opening(), put("b", "3", { bucket: NEW_ID }));
  shard.maintain("flush");
  shard.run(BEGIN, rows(3, [["b", "4"]]));
  expect(shard.get("b", NEW_ID)).toBe("3");
});

test("a batch that overlaps the position brings only its new rows, also if its keys differ after a long prefix", () => {
  for (const prefix of ["", "k".repeat(POSITION_KEY_BYTES_MAX)]) {
    using shard = new ShardHarness();
    const batch = (value: string, names: string) =>
      rows(
        1,
        [...names].map((name) => [prefix + name, value]),
      );
    shard.run(BEGIN, batch("first", "ab"));
    shard.maintain("flush");
    shard.run(batch("again", "abc"));
    expect([..."abc"].map((name) => shard.get(prefix + name, NEW_ID))).toEqual(["first", "first", "again"]);
  }
});

test("pages without their head are garbage only once the bucket is open", () => {
  using shard = new ShardHarness();
  const garbageCount = () => {
    const { bytes } = shard.read({ type: "garbage", bucket: SYSTEM_BUCKET, settledMs: START_MS, from: null });
    return decodeWhole(GARBAGE_STEP, bytes).pages.length;
  };
  shard.run(BEGIN, rows(1, [[pageKey("i".repeat(16), 0), encodePage("owner")]], 1));
  expect(garbageCount()).toBe(0);
  shard.run(opening());
  expect(garbageCount()).toBe(1);
});

test("a session from before the move cannot write the moved bucket, and a later one can", () => {
  using shard = new ShardHarness();
  const open = (session: number, modifiers: number) =>
    command(CommandType.openSession, "", {
      ...{ bucket: SESSION_BUCKET, value: encodeSessionTtl(10_000), modifiers },
      once: { session, sequence: 0 },
    });
  const increment = (session: number, sequence: number, bucket = NEW_ID) =>
    command(CommandType.increment, "n", { bucket, value: i64(1n), once: { session, sequence } });
  shard.run(open(1, 0), open(2, MODIFIER_DATED));
  shard.stamps.pass(10);
  shard.run(BEGIN, opening(shard.stamps.next()), open(3, MODIFIER_DATED), open(2, MODIFIER_DATED));
  // The commands in another bucket extend the sessions, which must not make them younger.
  shard.stamps.pass(6000);
  expect(codes(shard.run(increment(2, 1, 1), increment(3, 1, 1)))).toEqual(["ok", "ok"]);
  expect(codes(shard.run(increment(1, 1), increment(2, 2), increment(3, 2)))).toEqual([
    ...["SESSION_GONE", "SESSION_GONE"],
    "ok",
  ]);
});

const PLACE = { seed: 1, shard: 0, width: 1, hasSlots: false };
const MOVE = {
  ...{ ticket: 1, bucket: "0", oldId: 1, newId: NEW_ID, revision: 0, from: PLACE, to: PLACE, isSingle: true },
  ...{ round: 1, since: null, pin: { stamp: firstStampAt(START_MS), id: 1 }, isSwitched: false },
};
const moves = (version: number, move: object | null) =>
  system(
    CommandType.changeMoves,
    encodeWhole(MOVES, { version, lastTicket: 1, goal: null, orders: [], move, outcomes: [] }),
  );

test("the catalog refuses an outdated record of moves, and the switch of a bucket that was emptied", () => {
  using shard = new ShardHarness();
  const empty = system(CommandType.renewBucket, EMPTY_BYTES, "0");
  const switched = moves(2, { ...MOVE, isSwitched: true });
  expect(codes(shard.run(moves(1, MOVE), moves(1, null), empty, switched, moves(2, null)))).toEqual([
    ...["ok", "CONFLICT", "ok", "CONFLICT", "ok"],
  ]);
  expect(shard.get(`pending/${NEW_ID}`, SYSTEM_BUCKET)).toBe("0");
});

test("a switched bucket is changed only after its opening, and its move cannot go back", () => {
  using shard = new ShardHarness();
  const empty = system(CommandType.renewBucket, EMPTY_BYTES, "0");
  shard.run(moves(1, MOVE), moves(2, { ...MOVE, isSwitched: true }));
  expect(codes(shard.run(empty, moves(3, MOVE), moves(3, null), empty))).toEqual([
    ...["UNAVAILABLE", "CONFLICT", "ok", "ok"],
  ]);
  expect(shard.get("pending/1", SYSTEM_BUCKET)).toBe("0");
});

test(`a damaged step is answered, and stops no shard (seed ${FIRST_SEED})`, () => {
  using shard = new ShardHarness();
  const random = new Random(FIRST_SEED);
  shard.run(BEGIN);
  for (let round = 1; round <= scaled(2000); round++) {
    const sample = random.pick([rows(round, Object.entries({ a: "1", b: null })), moves(1, MOVE)]);
    const value = sample.value.slice(0, random.chance(0.2) ? random.below(sample.value.length) : undefined);
    // The id, the round and the part stay, so that the rows are read.
    value[13 + random.below(sample.value.length - 13)] = random.below(256);
    expect(shard.run({ ...sample, key: MOVES_KEY, value })).toHaveLength(1);
  }
});

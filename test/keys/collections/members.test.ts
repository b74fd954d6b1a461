/** Hashes, lists, sets and HyperLogLogs: orders, events, costs and limits, which the differential run does not compare. */
import { expect, test } from "bun:test";
import { byteString } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { keyPositions } from "../../../src/keys/collections/command.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { hasArity } from "../../../src/keys/command.ts";
import { eventCode } from "../../../src/record/notice-format.ts";
import { COLLECTION_GRAMMAR } from "../../process/differential/collection-grammar.ts";
import { ORDERED_GRAMMAR } from "../../process/differential/ordered-grammar.ts";
import { bytesOf, Words } from "../../process/differential/words.ts";
import { newStore, ROWS, times } from "./memory-store.ts";

const SEED = 32;
const words = (count, make) => times(count, make).join(" ");

test("a small hash keeps the order of insertion, and a small set of integers is ascending", () => {
  const store = newStore();
  for (const line of ["hset h z 1 a 2 m 3", "hset h z 4", "sadd s 10 9007199254740993 -3 9007199254740992 9"])
    store.run(line);
  expect(store.run("hgetall h")).toEqual(["z", "4", "a", "2", "m", "3"]);
  const ascending = ["-3", "9", "10", "9007199254740992", "9007199254740993"];
  for (const line of ["smembers s", "sunion s t", "sort s by nosort", "spop s 5"])
    expect([line, store.run(line)]).toEqual([line, ascending]);
});

test("commands cause the keyspace events of Redis", () => {
  const store = newStore();
  // biome-ignore format: a table
  const events = [
    ["hset h a 1", "hset"], ["hsetnx h a 2"], ["hincrby h a 0", "hincrby"], ["hincrbyfloat h a 1", "hincrbyfloat"],
    ["hdel h b"], ["hdel h a", "hdel", "del"], ["lpushx l a"], ["rpush l 1 2 3 4 5", "rpush"], ["lpop l 0"],
    ["lset l 0 1", "lset"], ["linsert l after 9 1"], ["linsert l after 1 1", "linsert"], ["lrem l 0 9"],
    ["lrem l 0 1", "lrem"], ["rpoplpush l l", "lpush", "rpop"], ["lmove l m left right", "rpush", "lpop"],
    ["sort l store m", "sortstore"], ["sort none store m", "del"], ["brpop none l 0", "rpop"],
    ["ltrim l 1 0", "ltrim", "del"], ["sadd s a b", "sadd"], ["sadd s a"], ["smove s s a"],
    ["smove s t a", "srem", "sadd"], ["sunionstore u s t", "sunionstore"], ["sinterstore u s t", "del"],
    ["sdiffstore u s s"], ["spop s 0"], ["spop s 9", "spop", "del"], ["pfadd p", "pfadd"], ["pfadd p"],
    ["pfadd p a", "pfadd"], ["pfadd p a"], ["pfmerge q p", "pfadd"],
  ];
  for (const [line, ...names] of events) {
    store.run(line);
    expect([line, store.events]).toEqual([line, names.map(eventCode).join("")]);
  }
});

test("a scan returns each member that stays exactly once, while others come and go", () => {
  const store = newStore();
  store.run(`sadd s ${words(3_000, (i) => `stays${i} goes${i}`)}`);
  const seen = [];
  for (let cursor = "0", page = 0; page === 0 || cursor !== "0"; page++) {
    const [next, members] = store.run(`sscan s ${cursor} match stays* count 100`);
    seen.push(...members);
    cursor = next;
    store.run(`srem s ${words(100, (i) => `goes${100 * page + i}`)}`);
    store.run(`sadd s ${words(30, (i) => `new${30 * page + i}`)}`);
  }
  expect(seen.sort()).toEqual(times(3_000, (i) => `stays${i}`).sort());
});

test("samples are different members, and spread over a large set", () => {
  const store = newStore();
  store.run(`sadd s ${words(2_000, (i) => `member-${i}`.padEnd(30, "."))}`);
  for (const count of [20, 1_500]) expect(new Set(store.run(`srandmember s ${count}`)).size).toBe(count);
  // 2,000 even draws would reach 1,264 members.
  expect(new Set(times(100, () => store.run("srandmember s -20")).flat()).size).toBeGreaterThan(1_150);
  const popped = store.run("spop s 20");
  expect([store.run("scard s"), store.run(`smismember s ${popped.join(" ")}`)]).toEqual([1_980, times(20, () => 0)]);
});

test("commands on a part of a large collection read a few pages", () => {
  const store = newStore();
  for (const start of ["rpush l", "sadd s", "hset h"]) store.run(`${start} ${words(6_000, (i) => `m${i}`)}`);
  // biome-ignore format: a table
  const replies = {
    "lindex l 2345": "m2345", "lpos l m5990 rank -1": 5_990, "sort l by nosort desc limit 3000 1": ["m2999"],
    "lrem l 1 m3": 1, "ltrim l 10 -5900": ["OK"], "hget h m778": "m779", "sintercard 2 s s limit 5": 5,
    "object encoding s": "hashtable",
  };
  for (const [line, reply] of Object.entries(replies))
    expect([line, store.run(line), store.pageReads < 16]).toEqual([line, reply, true]);
});

test("a reply that repeats one long member is refused at the limit", () => {
  const store = newStore();
  const long = "x".repeat(2 ** 20);
  for (const line of [`hset h f ${long}`, `sadd s ${long}`, `rpush l ${long}`]) store.run(line);
  const linesFor = (count) => [
    ...[`hmget h ${words(count, () => "f")}`, `hrandfield h -${count} withvalues`, `srandmember s -${count}`],
    `sort l alpha ${words(count, () => "get #")}`,
  ];
  for (const line of linesFor(15)) expect(Array.isArray(store.run(line)), line).toBe(true);
  for (const line of linesFor(40)) expect(typeof store.run(line), line).toBe("string");
  expect(store.run("hrandfield h -40")).toHaveLength(40);
});

test("a reply beyond the limit is refused before it is built", () => {
  const store = newStore();
  for (const line of ["sadd s a", `hset h ${"f".repeat(9_000)} v`, `rpush l ${words(2_000, String)}`]) store.run(line);
  const lines = [
    ...["srandmember s -4611686018427387904", "hrandfield h -9223372036854775807"],
    ...[`hscan h 0 match *${"f".repeat(4_000)}g`, `sort l ${words(400, () => "get #")}`],
  ];
  for (const line of lines) expect(store.run(line)).toStartWith("the command reads more than");
  store.run(`sadd large ${words(1_000, String)}`);
  store.valueBytesMax = 2 ** 11;
  for (const line of ["lrem l 0 x", "lpop l 9999", "sort l", "sunionstore t large"])
    expect([line, store.run(line), store.pageReads]).toEqual([line, expect.stringContaining("nothing was done"), 0]);
});

test(`a HyperLogLog is within 3 % in both encodings, and a damaged one is refused or counted, seed ${SEED}`, () => {
  const [store, random] = [newStore(), new Random(SEED)];
  for (const [count, isDense] of [
    [500, false],
    [30_000, true],
  ]) {
    store.run(`pfadd p${count} ${words(count, (i) => `e${i}`)}`);
    const sketch = store.strings.get(`p${count}`);
    expect(sketch.length === 12_304).toBe(isDense);
    expect(Math.abs(Number(store.run(`pfcount p${count}`)) / count - 1)).toBeLessThan(0.03);
    for (let i = 0; i < 100; i++) {
      const damaged = sketch.slice(0, random.chance(0.8) ? sketch.length : random.below(sketch.length));
      damaged[random.below(random.chance(0.2) ? 16 : damaged.length)] = random.below(256);
      store.setString("d", damaged);
      for (const line of ["pfcount d", "pfmerge m d", `pfadd d x${i}`])
        expect(String(store.run(line))).toMatch(/^(\d+|OK|INVALIDOBJ Corrupted.*|Key is not a valid.*)$/);
    }
  }
  store.setString("d", Uint8Array.of(...store.strings.get("p500"), 0));
  expect([store.run("pfcount d"), store.run("pfadd d")]).toEqual([expect.stringContaining("INVALIDOBJ"), 0]);
});

test(`no arguments make a command fail with a defect or use a key that it does not name, seed ${SEED}`, () => {
  const [store, random] = [newStore(), new Random(SEED)];
  const maker = new Words(random);
  // Large collections would make this test slow.
  maker.several = (make) => maker.many(1, 4, make);
  const productions = [
    ...COLLECTION_GRAMMAR,
    ...ORDERED_GRAMMAR,
    [{ make: () => ["object", "encoding", "h0"] }],
  ].flat();
  const { versionOf } = store;
  const answered = new Set();
  for (let i = 0; i < 4_000; i++) {
    const args = random
      .pick(productions)
      .make(maker)
      .map((word) => byteString(bytesOf(word)));
    const odd = random.pick([maker.value(), maker.integer(), maker.float(), "__proto__", random.pick(args)]);
    if (random.chance(0.5))
      args.splice(
        random.between(1, args.length),
        random.below(2),
        ...times(random.below(2), () => byteString(bytesOf(odd))),
      );
    if (!ROWS.has(args[0])) args[0] += `|${args[1]?.toLowerCase()}`;
    const row = ROWS.get(args[0]);
    if (row === undefined || args.length > 100 || !hasArity({ count: args.length }, row.arity)) continue;
    const named = keyPositions(row, args).map((at) => args[at]);
    store.versionOf = (key) => (named.includes(key) ? versionOf(key) : expect(named, args.join(" ")).toContain(key));
    const { kind, code } = runCall(store, { row, args });
    if (kind === "reply") answered.add(args[0]);
    else expect(code, args.join(" ")).not.toBe("CORRUPTION");
  }
  expect(answered.size).toBeGreaterThan(100);
});

/**
 * Sorted sets, streams and places: what the comparison with a real Redis cannot show. These are the costs, approximate
 * trims, times, events, and the texts of all doubles.
 */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { keyPositions } from "../../../src/keys/collections/command.ts";
import { COLLECTION_COMMANDS, nameOf, runCall } from "../../../src/keys/collections/commands.ts";
import { distanceBetween, placeOfScore } from "../../../src/keys/collections/sorted-sets/geohash.ts";
import { fixedText, storedScoreText } from "../../../src/record/collections/score-text.ts";
import { doubleOf } from "../../../src/keys/collections/sorted-sets/scores.ts";
import { arcSine, cosine, sine } from "../../../src/keys/collections/sorted-sets/trigonometry.ts";
import { streamReadIn } from "../../../src/keys/collections/streams/read-commands.ts";
import { idOf, neighbourOf } from "../../../src/keys/collections/streams/stream-ids.ts";
import { hasArity } from "../../../src/keys/command.ts";
import { magnitudeText, numberText } from "../../../src/modules/scripts/lua/numbers.ts";
import { decodeScore, encodeScore } from "../../../src/record/collections/sorted-set-format.ts";
import { idText } from "../../../src/record/collections/stream-format.ts";
import { eventCode } from "../../../src/record/notice-format.ts";
import { newStore, times } from "./memory-store.ts";
import { longTest } from "../../scale.ts";

const SEED = 32;

test(`scores are written as C writes them, are read back, and sort by their bytes, seed ${SEED}`, () => {
  const random = new Random(SEED);
  const anyBits = () => new Float64Array(new Uint32Array(times(2, () => random.below(2 ** 32))).buffer)[0];
  // Short binary fractions are the ties of rounding.
  const short = () => random.between(-(2 ** 30), 2 ** 30) * 2 ** -random.below(30);
  const scores = [0, Infinity, -Infinity, 2 ** -1074, 1e17, ...times(1_500, anyBits), ...times(1_500, short)];
  const sorted = scores.filter((score) => !Number.isNaN(score)).sort((a, b) => a - b);
  expect(sorted.map(storedScoreText)).toEqual(sorted.map((score) => numberText(score, 17)));
  expect(sorted.map((score) => doubleOf(storedScoreText(score)))).toEqual(sorted);
  const encoded = sorted.map((score) => encodeScore(score));
  expect(encoded.toSorted().map(decodeScore)).toEqual(sorted);
  expect(sorted.filter((score, i) => encodeScore(score, true) <= `${encoded[i]}\xff`)).toEqual([]);
  const sizes = times(500, () => Math.abs(short()));
  expect(sizes.map((size) => fixedText(size, 17))).toEqual(sizes.map((size) => magnitudeText(size, "f", 17)));
  expect(["0x10", "-.5e1", "0x1p-1074", "+Infinity"].map((text) => doubleOf(text))).toEqual([16, -5, 5e-324, Infinity]);
  for (const text of ["", " 1", "1 ", "nan", "1e400", "1e-400", "0x", "1e"]) expect(() => doubleOf(text)).toThrow();
});

test("ranks, counts and ranges of a large sorted set read a few pages", () => {
  const store = newStore();
  store.run(`zadd z ${times(8_000, (i) => `${i >> 1} m${i}`).join(" ")}`);
  store.run(`zadd names ${times(8_000, (i) => `0 m${10_000 + i}`).join(" ")}`);
  const replies = {
    "zrank z m5000": 5_000,
    "zcount z (10 3000": 5_980,
    "zrange z 3000 (10 byscore rev limit 5000 1": ["m1001"],
    "zlexcount names [m10010 (m17000": 6_990,
    "zrangebylex names (m10010 + limit 7000 1": ["m17011"],
    "zpopmax z": ["m7999", "3999"],
    "zremrangebyscore z -inf +inf": 7_999,
  };
  for (const [line, reply] of Object.entries(replies))
    expect([line, store.run(line), store.pageReads < 16]).toEqual([line, reply, true]);
});

longTest("a command far beyond its limit is refused before it has read much", () => {
  const store = newStore();
  store.run(`geoadd z ${times(4_000, (i) => `1 ${i / 100} m${i}`).join(" ")}`);
  for (let i = 0; i < 1_000; i++) store.run(`xadd s * field ${"v".repeat(20)}`);
  store.run("xgroup create s g 0");
  store.valueBytesMax = 2 ** 13;
  // biome-ignore format: a list
  const lines = ["zrange z 0 -1", "zunion 2 z z", "zinter 2 z z", "zrangestore u z 0 500", "zpopmin z 2000",
    "geosearch z fromlonlat 1 1 byradius 9000 km count 1", "xreadgroup group g c count 500 streams s >"];
  for (const line of lines)
    expect([line, store.run(line), store.pageReads < 12]).toEqual([line, expect.stringContaining("nothing was"), true]);
  expect(store.run(`xread count 20 streams ${"s ".repeat(200)}${"0 ".repeat(199)}0`)).toContain("nothing was");
  expect(store.run("zintercard 2 z z limit 3")).toBe(3);
});

test("a range of members is found among different scores if the members are in order", () => {
  const store = newStore();
  store.run("zadd z 1 a 2 b 3 c 4 d");
  expect(store.run("zrangebylex z [b (d")).toEqual(["b", "c"]);
});

test("a scan gives a small sorted set in its order", () => {
  const store = newStore();
  store.run("zadd z 1e18 a 0.5 b -inf c");
  expect(store.run("zscan z 0")).toEqual(["0", ["c", "-inf", "b", "0.5", "a", "1000000000000000000"]]);
});

test("an approximate trim removes whole nodes of 100 entries, and reads a few pages", () => {
  const store = newStore();
  for (let i = 1; i <= 1_000; i++) store.run(`xadd s maxlen ~ 555 ${i} field ${"v".repeat(100)}`);
  expect(store.run("xlen s")).toBe(600);
  const trims = ["maxlen 590", "maxlen ~ 501", "maxlen ~ 0 limit 189", "minid ~ 950", "maxlen ~ 1", "maxlen ~ 0"];
  const removed = trims.map((trim) => [store.run(`xtrim s ${trim}`), store.pageReads < 8]);
  expect(removed).toEqual([10, 0, 90, 400, 99, 1].map((count) => [count, true]));
});

test("ids follow the clock but never go back, and idle times decide claims", () => {
  const store = newStore();
  const at = (ms, line) => Object.assign(store, { clockMs: ms }).run(line);
  expect([7, 7, 3, 9].map((ms) => at(ms, "xadd s * f v"))).toEqual(["7-0", "7-1", "7-2", "9-0"]);
  store.run("xgroup create s g 0");
  at(100, "xreadgroup group g ann count 2 streams s >");
  at(150, "xreadgroup group g ann streams s >");
  expect(at(199, "xclaim s g bob 100 7-0")).toEqual([]);
  expect(at(200, "xautoclaim s g bob 100 - justid")).toEqual(["0-0", ["7-0", "7-1"], []]);
  expect(at(230, "xpending s g idle 31 - + 1")).toEqual([["7-2", "ann", 80, 1n]]);
  expect(at(230, "xinfo consumers s g").map((consumer) => consumer.at(-1))).toEqual([80, 30]);
});

test("commands cause the keyspace events of Redis", () => {
  const store = newStore();
  // biome-ignore format: a table
  const events = [
    ["zadd z 1 a 2 b 3 c 4 d", "zadd"], ["zadd z 1 a"], ["zincrby z 0 a"], ["zadd z incr 1 d", "zincr"],
    ["zunionstore u 1 z", "zunionstore"], ["zdiffstore u 2 z z", "del"], ["zrangestore u z 9 9"], ["zpopmin z 0"],
    ["zrem z a", "zrem"], ["zmpop 2 u z max", "zpopmax"], ["zremrangebyrank z 0 -1", "zremrangebyrank", "del"],
    ["geoadd g 1 1 a", "zadd"], ["georadius g 1 1 1 km store u", "georadiusstore"],
    ["xgroup create s g $ mkstream", "xgroup-create"], ["xadd s 1 f v", "xadd"], ["xadd s maxlen 1 2 f v", "xadd", "xtrim"],
    ["xreadgroup group g c streams s >", "xgroup-createconsumer"], ["xack s g 2"], ["xdel s 2", "xdel"], ["xdel s 2"],
    ["xgroup delconsumer s g c", "xgroup-delconsumer"], ["xgroup destroy s g", "xgroup-destroy"], ["xsetid s 9", "xsetid"],
  ];
  for (const [line, ...names] of events) {
    store.run(line);
    expect([line, store.events]).toEqual([line, names.map(eventCode).join("")]);
  }
});

test(`stream ids keep all 128 bits, seed ${SEED}`, () => {
  const random = new Random(SEED);
  const part = () => BigInt.asUintN(64, 2n ** BigInt(random.below(65)) + BigInt(random.between(-2, 1)));
  for (let i = 0; i < 1_000; i++) {
    const [ms, sequence] = [part() % (2n ** 64n - 1n), part()];
    const id = idOf(`${ms}-${sequence}`);
    const next = neighbourOf(id, 1);
    expect(idText(next)).toBe(sequence === 2n ** 64n - 1n ? `${ms + 1n}-0` : `${ms}-${sequence + 1n}`);
    expect([next > id, neighbourOf(next, -1)]).toEqual([true, id]);
  }
  const read = streamReadIn("xreadgroup group streams c block 5 streams a b > >".split(" "));
  expect(read).toMatchObject({ group: "streams", timeoutMs: 5, keysAt: 7, keyCount: 2 });
});

test(`a search finds exactly the places within its radius, seed ${SEED}`, () => {
  const [store, random] = [newStore(), new Random(SEED)];
  for (const x of times(300, () => random.fraction())) {
    for (const [own, host] of [
      [sine, Math.sin],
      [cosine, Math.cos],
      [arcSine, Math.asin],
    ])
      expect(own(x)).toBeCloseTo(host(x), 14);
  }
  const near = () => `${(random.chance(0.5) ? 1 : -1) * (180 - 5 * random.fraction())} ${60 + 10 * random.fraction()}`;
  store.run(`geoadd g ${times(200, (i) => `${near()} m${i}`).join(" ")}`);
  const places = times(200, (i) => placeOfScore(Number(store.run(`zscore g m${i}`))));
  for (let i = 0; i < 40; i++) {
    const metres = 2 ** (14 + 7 * random.fraction());
    const within = places.flatMap((place, n) => (distanceBetween(places[i], place) <= metres ? [`m${n}`] : []));
    expect(store.run(`geosearch g frommember m${i} byradius ${metres} m`).sort()).toEqual(within.sort());
  }
});

test(`random words give a reply or a refusal, and a command uses only the keys that it names, seed ${SEED}`, () => {
  const [store, random] = [newStore(), new Random(SEED)];
  const rows = COLLECTION_COMMANDS.filter(({ flags }) => /@(sortedset|stream|geo)/.test(flags));
  const values = "z s g 0 1 2 -1 1-1 (1 [a - + * $ > ~ inf nan km 1e308 4611686018427387904".split(" ");
  const { versionOf } = store;
  for (let i = 0; i < 6_000; i++) {
    store.versionOf = versionOf;
    if (i % 20 === 0) for (const line of ["zadd z 1 0 -inf 1", "xadd s * f v", "xgroup create s g 0"]) store.run(line);
    const row = random.pick(rows);
    const options = row.syntax.match(/\b[A-Z]+\b/g) ?? values;
    const args = [
      nameOf(row),
      ...times(Math.abs(row.arity) - 1 + random.below(3), () => random.pick(random.chance(0.3) ? options : values)),
    ];
    if (!hasArity({ count: args.length }, row.arity)) continue;
    const named = keyPositions(row, args).map((at) => args[at]);
    store.versionOf = (key) => {
      expect(named, args.join(" ")).toContain(key);
      return versionOf(key);
    };
    const { kind, code } = runCall(store, { row, args });
    if (kind !== "reply") expect(code, args.join(" ")).not.toBe("CORRUPTION");
  }
});

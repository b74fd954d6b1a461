/** A store that works in bulk answers like one that changes members one by one, and both keep their stored format. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { decodeHead } from "../../../src/record/collections/head-format.ts";
import { ALL_RULES, Rule } from "../../../src/record/command-format.ts";
import { largeWrite, MEMBER_COUNT, memberOf } from "./large-commands.ts";
import { newStore, times } from "./memory-store.ts";
import { SCALE } from "../../scale.ts";

const SEED = 46;
/** Under this limit a range of more than about 60 members is cut, and up to about 900 are built anew. */
const TRIM_BYTES_MAX = 128 * 1024;

function runWithLimit(store, line: string) {
  store.valueBytesMax =
    store.rules === ALL_RULES && /^(zremrange|zpop|zincrby|zrem )/.test(line) ? TRIM_BYTES_MAX : 2 ** 22;
  // With the usual limit, every ZADD would build the set anew.
  if (store.rules === ALL_RULES && line.startsWith("zadd z "))
    store.valueBytesMax = line.length < 500 ? TRIM_BYTES_MAX : 2 ** 19;
  const reply = store.run(line);
  store.valueBytesMax = 2 ** 22;
  return reply;
}

function scanned(store, key: string): string[] {
  const pairs = [];
  let cursor = "0";
  do {
    const [next, items] = store.run(`zscan ${key} ${cursor} count 100`);
    for (let i = 0; i < items.length; i += 2) pairs.push(`${items[i]} ${items[i + 1]}`);
    cursor = next;
  } while (cursor !== "0");
  return pairs.sort();
}

function everything(store) {
  const all = times(MEMBER_COUNT, memberOf).join(" ");
  const reads = ["z", "stored"].flatMap((key) => [
    `zrange ${key} 0 -1 withscores`,
    `zmscore ${key} ${all}`,
    `zintercard 2 ${key} s`,
    `zdiff 2 s ${key}`,
    `zunion 2 ${key} s withscores`,
    `sort_ro ${key} alpha`,
    `dump ${key}`,
    ...times(20, (i) => `zrank ${key} ${memberOf(i)}`),
  ]);
  return [
    ...[...reads, "lrange storedList 0 -1", `smismember storedSet ${all}`].map((line) => store.run(line)),
    store.run(["object|encoding", "encoding", "z"]),
    store.run(`zrandmember z ${MEMBER_COUNT}`).sort(),
    scanned(store, "z"),
    scanned(store, "stored"),
  ];
}

test(`random large commands give the same replies in bulk, seed ${SEED}`, () => {
  const random = new Random(SEED);
  const bulk = newStore();
  const plain = newStore({ rules: ALL_RULES & ~Rule.bulk });
  let staleChecks = 0;
  for (let i = 1; i <= (SCALE === "full" ? 1000 : 400); i++) {
    const line = largeWrite(random);
    expect([line, runWithLimit(bulk, line), bulk.events]).toEqual([line, runWithLimit(plain, line), plain.events]);
    if (!bulk.heads.has("z")) continue;
    const { hasStale, first, second } = decodeHead(bulk.heads.get("z").head);
    expect(hasStale).toBe(first.count > second.count);
    if (hasStale ? i % 25 !== 0 : i % 200 !== 0) continue;
    staleChecks += Number(hasStale);
    expect(everything(bulk)).toEqual(everything(plain));
    expect(plain.run(["zmscore", "z", ...bulk.run("zrandmember z -5")])).not.toContain(null);
  }
  expect(staleChecks).toBeGreaterThan(3);
  for (const [key, read] of Object.entries({ z: "zrange", l: "lrange", s: "smembers", h: "hgetall" })) {
    expect(bulk.run(["restore", "copy", 0, plain.run(`dump ${key}`), "replace"])).toEqual(["OK"]);
    const whole = (store, name) =>
      read.endsWith("range") ? store.run(`${read} ${name} 0 -1`) : store.run(`${read} ${name}`).sort();
    expect(whole(bulk, "copy")).toEqual(whole(plain, key));
  }
});

// Replicas of different builds must have equal pages. The first sum is also that of the builds without `bulkTrees`.
test("large commands give the same pages as ever", () => {
  const checksums = [ALL_RULES & ~Rule.bulk, ALL_RULES].map((rules) => {
    const random = new Random(SEED);
    const store = newStore({ rules });
    let checksum = 0;
    for (let i = 1; i <= 600; i++) {
      runWithLimit(store, largeWrite(random));
      for (const { head } of store.heads.values()) checksum = Bun.hash.crc32(head, checksum);
      if (i % 100 === 0)
        for (const page of store.pages.values()) checksum = Bun.hash.crc32(page ?? "deleted", checksum);
    }
    return checksum;
  });
  expect(checksums).toEqual([451847579, 1047283711]);
});

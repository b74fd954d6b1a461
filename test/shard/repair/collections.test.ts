/** Collections in a shard: their garbage, their repair, and the results that sessions keep. */
import { expect, test } from "bun:test";
import { bytesOfString, byteString, utf8 } from "../../../src/core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { pageSpaceOf } from "../../../src/core/companions.ts";
import { SESSION_BUCKET } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { COLLECTION_COMMANDS, nameOf } from "../../../src/keys/collections/commands.ts";
import { logTypeOf } from "../../../src/keys/collections/writes.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { DROPPED_PAGES, GARBAGE_STEP } from "../../../src/record/collections/garbage-format.ts";
import { decodeHead } from "../../../src/record/collections/head-format.ts";
import { childrenIn, ID_BYTES, pageKey, TRASH_FIRST } from "../../../src/record/collections/page-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeSessionTtl } from "../../../src/record/system/session-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { newSeed } from "../../seed.ts";
import { BUCKET, command, put, START_MS } from "../shard-harness.ts";
import { repair, type Replica, Replicas } from "./replicas.ts";
import { RESTORED_PART } from "../../../src/record/collections/restore-format.ts";
import { nearly } from "../../fuzz/target.ts";
import { longTest } from "../../scale.ts";
import { decoded } from "../../keys/collections/memory-store.ts";

const SPACE = pageSpaceOf(BUCKET);
const KEYS = ["a", "b", "c", "d"];
const rowOf = (name) => COLLECTION_COMMANDS.find((row) => nameOf(row) === name);
const call = (...args) =>
  command(logTypeOf(rowOf(args[0]), 1), args[1], { value: encodeArgs(rowOf(args[0]).number, args.map(String)) });
const read = (replica, ...args) => {
  const query = encodeArgs(rowOf(args[0]).number, args.map(String));
  const result = replica.read({ type: "get", bucket: BUCKET, key: utf8(args[1]), metadataOnly: false, query });
  return decoded(result.reply) ?? result.code ?? null;
};
const elements = (count, tag) => Array.from({ length: count }, (_, i) => `${tag}-${i}`.padEnd(400, "."));

function grow(replicas: Replicas, key: string, rounds: number): void {
  for (let round = 0; round < rounds; round++) replicas.write(call("rpush", key, ...elements(16, round)));
}

function storedPages(replica: Replica): Map<string, string> {
  const range = { prefix: utf8(""), lower: null, upper: null, isReverse: false, asOf: null, keysOnly: false };
  const { entries } = replica.read({ type: "scan", bucket: SPACE, ...range, entriesMax: 1e6, bytesMax: 1e9 });
  return new Map(entries.map(({ key, value }) => [byteString(key), value]));
}

function reachablePages(replica: Replica): string[] {
  const pages = storedPages(replica);
  return KEYS.flatMap((key) => {
    const found = replica.read({ type: "stamped", bucket: BUCKET, key: utf8(key), metadataOnly: false });
    const head = found.type === undefined ? null : decodeHead(found.value);
    if (!head?.id) return [];
    const name = (number) => byteString(pageKey(head.id, number));
    const below = (page, height) =>
      (height === 0 ? [] : childrenIn(page)).flatMap((n) => [name(n), ...below(pages.get(name(n)), height - 1)]);
    return [name(0), ...below(head.first.root, head.first.height)];
  }).sort();
}

/** One pass of the leader. `between` runs between the read of each step and its command. */
function collect(replicas: Replicas, settledMs = START_MS, between = () => undefined): number {
  let stepCount = 0;
  for (let from = null; stepCount === 0 || from !== null; stepCount++) {
    const { bytes } = replicas.all[0].read({ type: "garbage", bucket: 0, settledMs, from });
    const { pages, next } = decodeWhole(GARBAGE_STEP, bytes.slice());
    between();
    replicas.write(command(CommandType.dropPages, "", { bucket: 0, value: encodeWhole(DROPPED_PAGES, pages) }));
    from = next;
  }
  return stepCount;
}

longTest("the collector deletes exactly the pages that no head reaches, whatever happens between its steps", () => {
  const seed = newSeed();
  const random = new Random(seed);
  using replicas = new Replicas(1);
  const [replica] = replicas.all;
  const change = () => {
    const [key, other] = [random.pick(KEYS), random.pick(KEYS)];
    const rename = {
      kind: "write",
      type: CommandType.rename,
      modifiers: 0,
      key: utf8(key),
      value: utf8(other),
      expiryMs: 0,
    };
    random.pick([
      () => replicas.write(call("ltrim", key, random.below(300), -1 - random.below(300))),
      () => replicas.write(command(CommandType.delete, key)),
      () => replicas.write(put(key, "text")),
      () =>
        replicas.write(
          command(CommandType.transaction, key, { value: encodeTransaction({ conditions: [], operations: [rename] }) }),
        ),
    ])();
  };
  for (let round = 0; round < 2; round++) {
    for (const key of KEYS) if (read(replica, "llen", key) === null) replicas.write(command(CommandType.delete, key));
    for (const key of KEYS) grow(replicas, key, 30);
    replicas.write(call("ltrim", "a", 400, -1));
    expect(
      collect(replicas, START_MS, () => random.chance(0.4) && change()),
      `seed ${seed}`,
    ).toBeGreaterThan(1);
    collect(replicas);
    expect([...storedPages(replica).keys()], `seed ${seed}`).toEqual(reachablePages(replica));
  }
});

test("a collection that is deleted while the collector is among its trash pages loses all its pages", () => {
  using replicas = new Replicas(1);
  grow(replicas, "a", 50);
  replicas.write(call("ltrim", "a", 700, -1));
  collect(replicas, START_MS, () => replicas.write(command(CommandType.delete, "a")));
  expect(storedPages(replicas.all[0]).size).toBe(0);
});

test("an expired collection keeps its pages until its expiry is settled", () => {
  using replicas = new Replicas(1);
  grow(replicas, "a", 2);
  replicas.write(command(CommandType.expire, "a", { expiryMs: START_MS + 60_000 }));
  collect(replicas, START_MS + 59_999);
  expect(read(replicas.all[0], "lrange", "a", 0, -1)).toHaveLength(32);
  collect(replicas, START_MS + 60_000);
  expect(storedPages(replicas.all[0]).size).toBe(0);
});

test("a command that meets a damaged page leaves head and pages undecided, and a repair restores both", () => {
  using replicas = new Replicas(2, { hasPeers: true });
  const [whole, broken] = replicas.all;
  for (const key of KEYS) grow(replicas, key, 6);
  replicas.write(call("sadd", "small", "x"), put("text", "y"));
  for (const replica of replicas.all) replica.maintain("compact");
  broken.damage(/\.sst$/, 5, 0.5);
  replicas.reopen(broken);
  for (const key of KEYS) for (let i = 0; i < 96; i += 2) replicas.write(call("lset", key, i, "new"));
  const lists = (replica) => KEYS.map((key) => read(replica, "lrange", key, 0, -1));
  expect(lists(broken)).toContain("CORRUPTION");
  for (const [i, list] of lists(broken).entries()) expect(["CORRUPTION", lists(whole)[i]]).toContainEqual(list);
  while (repair(whole, broken) !== null);
  for (const key of KEYS) replicas.write(call("rpush", key, "last"));
  expect(lists(broken)).toEqual(lists(whole));
  expect(storedPages(broken)).toEqual(storedPages(whole));
  expect([read(broken, "smembers", "small").items, broken.get("text")]).toEqual([["x"], "y"]);
});

test("a damaged head or page of a backup is refused or stored, and never stops the shard", () => {
  const seed = newSeed();
  const random = new Random(seed);
  using replicas = new Replicas(1);
  const [replica] = replicas.all;
  grow(replicas, "a", 1);
  const head = replica.read({ type: "stamped", bucket: BUCKET, key: utf8("a"), metadataOnly: false });
  const pages = [...storedPages(replica)].map(([key, page]) => [bytesOfString(key), page.slice()]);
  const anyPart = () => {
    const [key, page] = random.pick(pages);
    const trash = pageKey(byteString(key).slice(0, ID_BYTES), TRASH_FIRST + random.below(4));
    const part = random.chance(0.3)
      ? { part: "head", kind: head.type, expiryMs: 0, head: head.value }
      : { part: "page", key: random.chance(0.2) ? trash : key, page };
    return encodeWhole(RESTORED_PART, part);
  };
  for (let i = 0; i < 100; i++) {
    replicas.write(command(CommandType.restoreCollection, "a", { value: nearly(anyPart, random) }));
    expect(["ok", "error"], `seed ${seed}`).toContain(replica.resultsOf(replicas.lastIndex)[0].kind);
    read(replica, "lrange", "a", 0, -1);
    collect(replicas);
  }
});

test("a session repeats the long result of a pop, and does not pop again", () => {
  using replicas = new Replicas(1);
  const [replica] = replicas.all;
  const once = { session: 7, sequence: 1 };
  replicas.write(
    command(CommandType.openSession, "", { bucket: SESSION_BUCKET, value: encodeSessionTtl(60_000), once }),
  );
  grow(replicas, "a", 2);
  for (let i = 0; i < 2; i++) replicas.write({ ...call("lpop", "a", 16), once });
  expect(replica.resultsOf(replicas.lastIndex)[0].result.reply).toEqual(elements(16, 0));
  expect(read(replica, "llen", "a")).toBe(16);
});

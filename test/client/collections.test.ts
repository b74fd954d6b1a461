/** The typed calls on collections, in the embedded database and over the network. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { z } from "zod";
import { connect, InvalidArgumentError, SchemaError, WrongTypeError } from "../../src/client.ts";
import { serve } from "../server/http/served.ts";

const NUMBERS = Array.from({ length: 600 }, (_, i) => i);
const NAMES = NUMBERS.map((i) => `nämé ${i}`);
const databases = {};
let served;

beforeAll(async () => {
  served = await serve();
  for (const name of ["embedded", "network"]) await served.database.buckets.create(name);
  Object.assign(databases, { embedded: served.database, network: await connect({ nodes: [served.client] }) });
});
afterAll(async () => {
  await databases.network.close();
  await served.database.close();
});

describe.each(["embedded", "network"])("%s", (name) => {
  const bucket = (options) => databases[name].bucket(name, options);

  test("a hash", async () => {
    const hash = bucket().asHash("hash");
    expect([await hash.set("__proto__", { a: 1 }), await hash.set("__proto__", null)]).toEqual([true, false]);
    expect(await hash.getMany(["__proto__", "absent"])).toEqual([null, undefined]);
    expect([await hash.increment("n"), await hash.increment("n", 0.5), await hash.get("n")]).toEqual([1, 1.5, 1.5]);
    expect([await hash.delete("n", "__proto__", "x"), await hash.has("n"), await hash.delete()]).toEqual([2, false, 0]);
    const entries = NAMES.map((field, i) => [field, i]);
    expect(await hash.setMany(Object.fromEntries(entries))).toBe(600);
    expect([await hash.getAll(), new Map(await Array.fromAsync(hash))]).toEqual([new Map(entries), new Map(entries)]);
    await expect(bucket().asList("hash").size()).rejects.toBeInstanceOf(WrongTypeError);
  });

  test("a list agrees with an array, and writes that are not awaited keep their order", async () => {
    const list = bucket().asList("list");
    const calls = [list.push(...NUMBERS), list.unshift(-2, -1), list.shift(), list.pop(), list.set(0, "x")];
    expect(await Promise.all(calls)).toEqual([600, 602, -2, 599, undefined]);
    expect(await list.at(-1)).toBe(598);
    const array = ["x", ...NUMBERS.slice(0, -1)];
    expect(await Array.fromAsync(list)).toEqual(array);
    for (const bounds of [[], [5], [0, 0], [3, 7], [-4], [-9, -2], [2, -900]])
      expect(await list.slice(...bounds)).toEqual(array.slice(...bounds));
    await list.trim(1, 3);
    expect(await list.slice()).toEqual([0, 1]);
    await expect(bucket({ schema: z.string() }).asList("list").push(1)).rejects.toBeInstanceOf(SchemaError);
  });

  test("a set and a sorted set", async () => {
    const set = bucket().asSet("set");
    expect([await set.add(...NAMES), await set.has(NAMES[7]), await set.delete(NAMES[7])]).toEqual([600, true, 1]);
    expect(new Set(await Array.fromAsync(set))).toEqual(await set.members());
    expect([NAMES.includes(await set.pop()), await set.size()]).toEqual([true, 598]);
    const board = bucket().asSortedSet("board");
    await Promise.all([board.set("a", 1), board.set("b", Infinity), board.increment("c", -2.5)]);
    expect((await Array.fromAsync(board)).map(({ score }) => score)).toEqual([-2.5, 1, Infinity]);
    expect(await board.range({ max: 5, reverse: true, limit: 1 })).toEqual([{ member: "a", score: 1 }]);
    expect([await board.rank("c", { reverse: true }), await board.rank("x"), await board.count({ min: 1 })]).toEqual([
      2,
      undefined,
      2,
    ]);
    expect([(await board.popMax()).member, await board.score("b")]).toEqual(["b", undefined]);
    await expect(board.set("a", NaN)).rejects.toBeInstanceOf(InvalidArgumentError);
  });

  test("a stream with a group", async () => {
    const stream = bucket().asStream("stream");
    const group = stream.group("workers");
    expect([await group.create(), await group.create(), await group.read("a")]).toEqual([true, false, []]);
    const ids = await Promise.all(NUMBERS.map((n) => stream.add({ n }, { maxLength: 300 })));
    expect((await Array.fromAsync(stream)).map(({ id }) => id)).toEqual(ids.slice(300));
    const entryAt = (n) => ({ id: ids[n], fields: { n } });
    expect(await stream.range({ after: ids[400], reverse: true, limit: 1 })).toEqual([entryAt(399)]);
    expect(await group.read("a", 2)).toEqual([entryAt(300), entryAt(301)]);
    expect(await group.acknowledge(ids[300])).toBe(1);
    expect([await group.claim("b", 60_000), await group.claim("b", 0, 5)]).toEqual([[], [entryAt(301)]]);
  });

  test("an element that the codec refuses comes with the error, and a stream's entry is named", async () => {
    await bucket().call("rpush", "texts", ["send mail"]);
    await expect(bucket().asList("texts").shift()).rejects.toMatchObject({
      stored: new TextEncoder().encode("send mail"),
    });
    await bucket().call("xadd", "events", ["7-1", "a", "text"]);
    await expect(bucket().asStream("events").range()).rejects.toThrow('in field "a" of entry 7-1');
  });

  test("`call` refuses a command that names another key", async () => {
    await bucket().call("RPUSH", "from", ["x"]);
    for (const [command, ...args] of [
      ["lmove", "to", "LEFT", "LEFT"],
      ["sort", "BY", "w*"],
      ["xread", "STREAMS", "a", "0", "0"],
    ])
      await expect(bucket().call(command, "from", args)).rejects.toBeInstanceOf(InvalidArgumentError);
    expect(await bucket().call("llen", "from")).toBe(1n);
  });
});

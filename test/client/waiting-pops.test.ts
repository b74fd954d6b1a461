/** Typed pops that wait, in the embedded database and over the network. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { replyText } from "../../src/cli/resp/reply.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { CancelledError, connect, DuplicateError, InvalidArgumentError, WrongTypeError } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { countProposals } from "../cluster/proposal-count.ts";
import { serve } from "../server/http/served.ts";
import { until } from "../until.ts";

const FOR_EVER = { waitMs: Number.POSITIVE_INFINITY };
const databases = {};
let served;
let resp;

beforeAll(async () => {
  served = await serve();
  resp = new RespClient({ targets: parseTargets(served.client) });
  for (const name of ["embedded", "network"]) await served.database.buckets.create(name);
  const network = await connect({ nodes: [served.client], pendingMax: 4, waitingMax: 1000 });
  Object.assign(databases, { embedded: served.database, network });
});
afterAll(async () => {
  resp.close();
  await databases.network.close();
  await served.database.close();
});

async function blocked(count: number) {
  const line = `blocked_clients:${count}\r`;
  await until(async () => replyText(await resp.command("INFO", "clients")).includes(line));
}

describe.each(["embedded", "network"])("%s", (name) => {
  const bucket = () => databases[name].bucket(name);

  test("every pop waits for its element, and other calls pass the waits", async () => {
    const [a, b, c, d] = ["a", "b", "c", "d"].map((key) => bucket()[key < "c" ? "asList" : "asSortedSet"](key));
    const [set, stream] = [bucket().asSet("e"), bucket().asStream("f")];
    await stream.group("g").create();
    const pops = [a.pop(FOR_EVER), b.shift(FOR_EVER), c.popMin(FOR_EVER), d.popMax(FOR_EVER), set.pop(FOR_EVER)];
    const read = stream.group("g").read("me", 5, FOR_EVER);
    await blocked(6);
    await Promise.all([a.push(1, 2), b.push(1, 2), c.set("x", 1), d.set("y", 2), set.add("z")]);
    const id = await stream.add({ n: 1 });
    expect(await Promise.all(pops)).toEqual([2, 1, { member: "x", score: 1 }, { member: "y", score: 2 }, "z"]);
    expect(await read).toEqual([{ id, fields: { n: 1 } }]);
    await blocked(0);
  });

  test("an empty queue writes nothing, and an element costs one pop however many wait", async () => {
    const [list, stream] = [bucket().asList("empty"), bucket().asStream("read")];
    const group = stream.group("g");
    await Promise.all([group.create(), stream.add({ n: 1 }), list.push(1), group.read("me"), list.pop()]);
    using proposals = countProposals();
    for (const options of [undefined, { waitMs: 5 }]) {
      const pops = [list.pop(options), list.shift(options), bucket().asSet("none").pop(options)];
      expect(await Promise.all(pops)).toEqual([undefined, undefined, undefined]);
      expect([await group.read("me", 1, options), await bucket().asSortedSet("none").popMin(options)]).toEqual([
        [],
        undefined,
      ]);
    }
    expect(proposals.count).toBe(0);
    const workers = Array.from({ length: 20 }, () => bucket().asList("empty").shift(FOR_EVER));
    await blocked(20);
    await list.push(0);
    await Promise.race(workers);
    await blocked(19);
    expect(proposals.count).toBeWithin(2, 10);
    await list.push(...Array.from({ length: 19 }, (_, i) => i + 1));
    expect(new Set(await Promise.all(workers)).size).toBe(20);
  });

  test("a burst goes to the longest waiters in their order, and their pops share log entries", async () => {
    const stream = bucket().asStream("burst-x");
    await stream.group("g").create();
    const [shifts, reads] = [[], []];
    for (let i = 1; i <= 12; i++) {
      shifts.push(bucket().asList("burst").shift(FOR_EVER));
      reads.push(stream.group("g").read(`c${i}`, 2, FOR_EVER));
      await blocked(2 * i);
    }
    const jobs = [...Array(24).keys()];
    using proposals = countProposals();
    await bucket()
      .asList("burst")
      .push(...jobs);
    expect(await Promise.all(shifts)).toEqual(jobs.slice(0, 12));
    await databases[name].transaction(async (tx) => {
      for (const n of jobs) await tx.bucket(name).asStream("burst-x").add({ n });
    });
    expect((await Promise.all(reads)).flat().map(({ fields }) => fields.n)).toEqual(jobs);
    expect(proposals.entryCount).toBeWithin(4, 12);
    await blocked(0);
  });

  test("no element is lost, wherever an abort or a timeout meets the pop", async () => {
    const taken = [];
    for (let i = 0; i < 60; i++) {
      const stop = new AbortController();
      const { signal } = stop;
      const list = bucket().asList("raced", i % 2 === 0 ? { signal } : {});
      const pop = list.shift({ waitMs: 1 + (i % 3), ...(i % 2 === 1 && { signal }) }).catch((cause) => {
        expect([cause instanceof CancelledError, cause.retry]).toEqual([true, "safe"]);
      });
      const pushed = bucket().asList("raced").push(i);
      for (let turn = 0; turn < i % 10; turn++) await new Promise(setImmediate);
      stop.abort();
      taken.push((await Promise.all([pop, pushed]))[0]);
    }
    const all = [...taken.filter((one) => one !== undefined), ...(await bucket().asList("raced").slice())];
    expect(all).toEqual([...Array(60).keys()]);
  });

  test("a pop keeps its place among calls that are not awaited", async () => {
    const list = () => bucket().asList("ordered");
    const calls = [list().push(1, 2), list().pop(), list().push(3), list().shift(), bucket().delete("ordered")];
    expect(await Promise.all(calls)).toEqual([2, 2, 2, 1, true]);
  });

  test("pops serve as callbacks, whatever arguments they get", async () => {
    const [list, set, sorted] = [bucket().asList("cb-l"), bucket().asSet("cb-s"), bucket().asSortedSet("cb-z")];
    const workers = ["a", null, 7, { signal: "SIGTERM", waitMs: -1 }];
    await Promise.all([list.push(1, 2, 3, 4, 5, 6, 7, 8), set.add("m"), sorted.set("m", 1)]);
    expect(await Promise.all(workers.map(list.shift))).toEqual([1, 2, 3, 4]);
    expect(await Promise.all(workers.map(list.pop))).toEqual([8, 7, 6, 5]);
    expect((await Promise.all(workers.map(set.pop))).filter(Boolean)).toEqual(["m"]);
    for (const pop of [sorted.popMin, sorted.popMax]) await Promise.all(workers.map(pop));
    expect(await sorted.size()).toBe(0);
    for (const result of [3, "id", null, true, [1], new AbortController()]) {
      await list.push(9);
      expect(await Promise.resolve(result).then(list.shift)).toBe(9);
    }
    const group = bucket().asStream("cb-x").group("g");
    await group.create();
    expect(await Promise.all(["ann", "bob"].map(group.read))).toEqual([[], []]);
  });

  test("lasting errors end a wait at once", async () => {
    await bucket().put("text", 1);
    await expect(bucket().asList("text").pop(FOR_EVER)).rejects.toBeInstanceOf(WrongTypeError);
    await expect(bucket().asStream("none").group("g").read("me", 1, FOR_EVER)).rejects.toThrow("NOGROUP");
    await expect(databases[name].bucket("none").asList("a").pop(FOR_EVER)).rejects.toThrow("no such bucket");
    for (const options of [{ waitMs: -1 }, { waitMs: "5" }, { waitMs: Number.NaN }, { signal: 1 }])
      await expect(bucket().asList("a").pop(options)).rejects.toBeInstanceOf(InvalidArgumentError);
  });

  test("a transaction has collections but no waits, and finds a duplicate at its commit", async () => {
    await databases[name].transaction(async (tx) => {
      await tx.bucket(name).asStream("outbox").add({ n: 1 });
      expect(await tx.bucket(name).asSortedSet("none").popMin()).toBeUndefined();
      await expect(tx.bucket(name).asList("a").pop(FOR_EVER)).rejects.toThrow("cannot wait");
    });
    expect(await databases[name].bucket(name).asStream("outbox").size()).toBe(1);
    await databases[name].buckets.create(`${name}-users`, { placement: "single" });
    const users = databases[name].bucket(`${name}-users`);
    await users.indexes.create("email", { fields: { email: "string" }, unique: true });
    await users.put("ann", { email: "a" });
    let hasPassed = false;
    const second = databases[name].transaction(async (tx) => {
      await tx.bucket(users).put("bob", { email: "a" });
      hasPassed = true;
    });
    await expect(second).rejects.toBeInstanceOf(DuplicateError);
    expect(hasPassed).toBe(true);
  });
});

test("closing ends a wait, and the error says what has closed the database", async () => {
  const far = await connect({ nodes: [served.client] });
  const waiting = far
    .bucket("0")
    .asList("never")
    .pop(FOR_EVER)
    .catch((cause) => cause.message);
  await blocked(1);
  await far.close();
  expect(await waiting).toContain("closed by close()");
  await blocked(0);
  let bucket;
  {
    await using db = await open({ path: ":memory:" });
    bucket = db.bucket("0");
  }
  await expect(bucket.put("a", 1)).rejects.toThrow(/`await using`.*`const`/);
  expect(() => bucket.getSync("a")).toThrow("`await using`");
  await expect(bucket.scanPage()).rejects.toThrow("`await using`");
});

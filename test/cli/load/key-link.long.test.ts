import { expect, test } from "bun:test";
import { connect, createServer, type Socket } from "node:net";
import { ClusterLink } from "../../../src/cli/resp/cluster-link.ts";
import { KeyLink } from "../../../src/cli/load/key-link.ts";
import { Rounds } from "../../../src/cli/load/rounds.ts";
import { type Login, parseTargets } from "../../../src/client/target.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { FakeServer } from "../fake-server.ts";
import { contents, serve } from "../import/served-database.ts";

const TIMES = { connectTimeoutMs: 2_000, replyTimeoutMs: 2_000, giveUpAfterMs: 10_000 };
/** After a timeout, a link would leave its proxy before the request that is to be held. */
const PATIENT = { connectTimeoutMs: 60_000, replyTimeoutMs: 60_000, giveUpAfterMs: 120_000 };

function linkTo(addresses: string, more: object = {}, login: Login | null = null): KeyLink {
  return new KeyLink({ targets: parseTargets(addresses, login), bucket: null, ...TIMES, onRetry: () => {}, ...more });
}

function put(key: string, value: string | null) {
  return { key: utf8(key), value: value === null ? null : utf8(value), expiryMs: 0 };
}

/** A proxy that ends a client's connection at the first request with this text, and keeps the request. */
async function holdingProxy(address: string, held: string) {
  const sockets: Socket[] = [];
  let deliver = async (): Promise<void> => {
    throw new Error("nothing was held");
  };
  let hasHeld = false;
  const server = createServer((near) => {
    const far = connect({ host: "127.0.0.1", port: Number(address.split(":")[1]) });
    sockets.push(near, far);
    for (const socket of [near, far]) socket.on("error", () => {});
    far.on("data", (bytes) => near.write(bytes));
    near.on("data", (bytes) => {
      if (hasHeld || !bytes.includes(held)) return void far.write(bytes);
      hasHeld = true;
      near.destroy();
      deliver = () => new Promise((answered) => far.once("data", () => answered()).write(bytes));
    });
  });
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  return {
    address: `127.0.0.1:${(server.address() as { port: number }).port}`,
    deliver: () => deliver(),
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

test.each([1, 50])("a late copy of %d writes has no effect, while the session is open too", async (count) => {
  await using server = await serve({ shards: 2 });
  using proxy = await holdingProxy(server.address, "old-value");
  await using link = linkTo(`${proxy.address},${server.address}`, PATIENT);
  const keys = Array.from({ length: count }, (_, i) => `k${i}`);
  expect(await link.write(keys.map((key) => put(key, "old-value")))).toEqual(keys.map(() => null));
  expect(await server.ask("GET", "k0")).toBe("old-value");
  await server.ask("MSET", ...keys.flatMap((key) => [key, "new"]));
  await proxy.deliver();
  expect(await server.ask("MGET", ...keys)).toEqual(keys.map(() => "new"));
});

test("the later write to a key wins, and each key is answered once and in order", async () => {
  await using server = await serve({ shards: 3 });
  await using link = linkTo(server.address);
  const rounds = new Rounds(600, link.write);
  const answered: number[] = [];
  const model = new Map<string, string>();
  for (let i = 0; i < 3_000; i++) {
    const [key, value] = [`k${i % 7}`, i % 5 === 0 ? null : `v${i}`];
    value === null ? model.delete(key) : model.set(key, value);
    if (!rounds.hasRoom) await rounds.room();
    rounds.push(put(key, value), (problem) => answered.push(problem === null ? i : -1));
  }
  await rounds.drained();
  expect(answered).toEqual(Array.from({ length: 3_000 }, (_, i) => i));
  expect(await contents(server.database, "0")).toEqual([...model].map((pair) => pair.join("=")).sort());
});

test("the longest batch of deletes is answered again after its connection was lost", async () => {
  await using server = await serve({ shards: 1 });
  const keys = Array.from({ length: 256 }, (_, i) => `doomed${i}`);
  await server.ask("MSET", ...keys.flatMap((key) => [key, "v"]));
  using proxy = await holdingProxy(server.address, "doomed");
  // The held copy is executed first, so the repetition gets the result that the session has kept.
  await using link = linkTo(`${proxy.address},${server.address}`, { ...PATIENT, onRetry: () => void proxy.deliver() });
  expect(await link.write(keys.map((key) => put(key, null)))).toEqual(keys.map(() => null));
  expect(await server.ask("DBSIZE")).toBe("0");
});

test("a refused key does not keep the others of its batch from being written", async () => {
  await using server = await serve({ valueBytesMax: 65_536 });
  await using link = linkTo(server.address);
  const writes = [put("a", "1"), put("b", "x".repeat(65_537)), put("c", "x".repeat(65_536)), put("d", "4")];
  expect(await link.write(writes)).toEqual([null, expect.stringContaining("TOO_LARGE"), null, null]);
  expect(await server.ask("EXISTS", "a", "b", "c", "d")).toBe("3");
});

test("a quota that has room delays overwrites, and one that is used up ends the work", async () => {
  await using server = await serve();
  await server.ask("BUCKET", "CREATE", "q", "QUOTA", "400KiB");
  const writes = Array.from({ length: 3_000 }, (_, i) => put(`k${i}`, "v".repeat(100)));
  await using link = linkTo(server.address, { bucket: "q" });
  for (let round = 0; round < 2; round++) expect((await link.write(writes)).filter(Boolean)).toEqual([]);
  await using hasty = linkTo(server.address, { bucket: "q", giveUpAfterMs: 4_000 });
  await expect(hasty.write(writes.map((_, i) => put(`more${i}`, "v".repeat(1_000))))).rejects.toThrow("quota");
});

test("without a bucket the keys go to the user's own one, and the right to write is enough", async () => {
  await using server = await serve();
  await server.ask("BUCKET", "CREATE", "own");
  const login = { user: "ann", password: "a long password" };
  await server.ask("USER", "ADD", "root", "PASSWORD", "a root password", "ROLES", "admin,cluster");
  await server.ask("AUTH", "root", "a root password");
  const grant = ["GRANT", "own", "*", "write", "BUCKET", "own"];
  expect(await server.ask("USER", "ADD", login.user, "PASSWORD", login.password, ...grant)).toBe("OK");
  await using link = linkTo(server.address, {}, login);
  expect(await link.write([put("a", "1"), put("b", "2")])).toEqual([null, null]);
  expect((await link.destination()).bucketId).toBeGreaterThan(0);
  expect(await contents(server.database, "own")).toEqual(["a=1", "b=2"]);
});

test("at a server without sessions a refused write is repeated, and an unanswered one is not", async () => {
  await using server = await FakeServer.start();
  const sets = () => server.seen.filter(([name]) => name === "SET").length;
  server.behave = ([name]) =>
    name !== "SET" ? "normal" : (["-LOADING soon\r\n", "normal", "hangUp"][sets() - 1] ?? "");
  await using link = linkTo(server.address);
  expect(await link.write([put("a", "1")])).toEqual([null]);
  await expect(link.write([put("b", "2")])).rejects.toThrow("may have been executed");
  expect(sets()).toBe(3);
});

test("a change of a bucket whose outcome is unknown is not sent again", async () => {
  await using server = await serve();
  await server.ask("SET", "k", "v");
  using proxy = await holdingProxy(server.address, "FLUSHDB");
  const retries = { giveUpAfterMs: 300, signal: new AbortController().signal, onRetry: () => {} };
  using link = await ClusterLink.open(parseTargets(proxy.address), retries);
  const isEmpty = async () => (await server.ask("DBSIZE")) === "0";
  await expect(link.change("0", ["FLUSHDB"], isEmpty)).rejects.toThrow("FLUSHDB may still take effect");
  expect(await isEmpty()).toBe(false);
});

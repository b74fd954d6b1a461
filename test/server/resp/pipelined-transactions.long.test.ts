/** Transactions that a connection sends without waiting for replies share syncs, and keep their order. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { RespPeer, until } from "../../cluster/changes/resp-peer.ts";
import { FIRST_SEED } from "../../seed.ts";
import { type Served, serve } from "../http/served.ts";
import { command, RawClient, startPort } from "../started-port.ts";

async function started(shards: number): Promise<Served & AsyncDisposable & { peer: RespPeer }> {
  const path = mkdtempSync(join(tmpdir(), "edb-pipelined-"));
  const served = await serve({}, { path, shards, workers: 0 });
  const peer = new RespPeer(Number(served.client.split(":")[1]));
  await peer.ask("SET first 1");
  const stop = async (): Promise<void> => {
    peer.socket.destroy();
    await served.database.close();
    rmSync(path, { recursive: true });
  };
  return { ...served, peer, [Symbol.asyncDispose]: stop };
}

async function syncCount({ ask }: Served): Promise<number> {
  return Number(/^\w*log_sync_duration_seconds_count\S* (\d+)/m.exec((await ask("GET /metrics")).text)?.[1]);
}

const times = <Item>(count: number, item: (i: number) => Item[]): Item[] =>
  Array.from({ length: count }, (_, i) => item(i)).flat();

test.each([
  ["writes", (i: number) => [`SET a${i} 1`, `SET b${i} 2`], () => "OK OK"],
  ["a counter", () => ["INCR n", "PEXPIRE n 60000"], (i: number) => `${i + 1} 1`],
  ["reads and writes", () => ["INCR n", "GET n", "MGET n first"], (i: number) => `${i + 1} ${i + 1} ${i + 1} 1`],
])("100 pipelined MULTIs of %s take at most 5 syncs on one shard", async (_, queued, expected) => {
  await using served = await started(1);
  const before = await syncCount(served);
  served.peer.send(...times(100, (i) => ["MULTI", ...queued(i), "EXEC"]));
  const replies = times(100, (i) => ["OK", ...queued(i).map(() => "QUEUED"), expected(i)]);
  expect(await served.peer.take(replies.length)).toEqual(replies);
  expect((await syncCount(served)) - before).toBeWithin(1, 6);
});

test.each([1, 4])("a random pipeline on %i shards is answered as if each command had waited", async (shards) => {
  await using served = await started(shards);
  const random = new Random(FIRST_SEED);
  const key = (): string => `k${random.below(6)}`;
  const commands = [
    () => `INCR ${key()}`,
    () => `GET ${key()}`,
    () => `MGET ${key()} ${key()}`,
    () => `MSET ${key()} ${random.below(9)} ${key()} 0`,
    () => `RENAME ${key()} ${key()}`,
    () => `DEL ${key()}`,
  ];
  const one = (): string => commands[random.below(commands.length)]();
  const rare = ["PING", "SELECT 1", "SELECT 0", "NOSUCH", "EVAL return(redis.call('incr','k0')) 0"];
  const multi = (): string[] => ["MULTI", ...times(random.below(4), () => [one()])];
  const pipeline = times(150, () => {
    const choice = random.below(20);
    if (choice === 0) return [...multi(), rare[random.below(rare.length)], "EXEC"];
    if (choice === 1) return [`WATCH ${key()}`, one(), ...multi(), "EXEC"];
    if (choice === 2) return ["RESET"];
    return choice < 8 ? [one()] : [...multi(), "EXEC"];
  });
  const expected = [];
  await served.peer.ask("FLUSHALL");
  for (const line of pipeline) expected.push(await served.peer.ask(line));
  await served.peer.ask("RESET", "FLUSHALL");
  served.peer.send(...pipeline);
  expect(await served.peer.take(pipeline.length)).toEqual(expected);
});

test("transactions that may bring much are not all under way at once", async () => {
  const port = startPort();
  const client = await RawClient.open(port.port);
  let count = 0;
  port.coordinator.transact = () => void count++;
  const reads = times(16, (i) => [command("GET", `k${i}`)]);
  client.send(Buffer.concat(times(20, () => [command("MULTI"), ...reads, command("EXEC")])));
  await until(() => count > 0);
  await Bun.sleep(20);
  // A value is taken to have 128 KiB until one was read, and a connection waits at 4 MiB.
  expect(count).toBeWithin(1, 4);
  client.close();
  port.stop();
});

test("the replies to a pipelined MULTI leave in one write", async () => {
  await using served = await started(1);
  const first = new Promise((resolve) => served.peer.socket.once("data", resolve));
  served.peer.send("MULTI", "SET a 1", "INCR b", "EXEC");
  expect(String(await first)).toBe("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:1\r\n");
});

test("puts that exceed the limit in the log are not acknowledged before it has been raised", async () => {
  const path = mkdtempSync(join(tmpdir(), "edb-pipelined-"));
  await (await open({ path, valueBytesMax: 1024 })).close();
  const database = await open({ path });
  const bucket = database.bucket("0");
  const batch = bucket.batch();
  for (let i = 0; i < 10; i++) batch.put(`k${i}`, "v");
  const isAcknowledged = await batch.commit({ atomic: true }).then(Boolean, (error) => error.code !== "TOO_LARGE");
  expect((await bucket.get("k9")) != null).toBe(isAcknowledged);
  await database.close();
  rmSync(path, { recursive: true });
});

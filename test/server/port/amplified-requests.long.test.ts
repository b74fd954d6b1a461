/** Small requests that ask for very much work or memory, on a node with four shards. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { NodeIntegrity } from "../../../src/modules/integrity/node.ts";
import { RoutedView } from "../../../src/cluster/moments/routed-view.ts";
import { Router } from "../../../src/cluster/router.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { open } from "../../../src/embedded.ts";
import type { KeyOperation } from "../../../src/wire/binary-messages.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { BinaryClient, operation } from "../binary/binary-client.ts";

const db = await open({ path: ":memory:", shards: 4, valueBytesMax: 1024 * 1024 });
const { client: address } = await db.serve({ client: "127.0.0.1:0", outputBytesMax: 4 * 1024 * 1024 });
const port = Number(address.split(":")[1]);
const binary = await BinaryClient.open(port);
afterAll(() => {
  binary.close();
  return db.close();
});

const increment = (key: string) => ({ type: "increment", key: utf8(key), by: 1n }) as const;
const get = (key: string) => ({ type: "get", key: utf8(key), versioned: false }) as const;

async function batch(operations: KeyOperation[]) {
  const reply = await binary.call({ ...operation(get("")), type: "batch", isAtomic: false, operations });
  return reply.type === "results" ? reply.results : [];
}

test.each([get("long"), { type: "getField", key: utf8("long"), path: "a" } as const])(
  "a batch stops reading long values, and still writes ($type)",
  async (read) => {
    await db.bucket("0").put("long", { a: 1, b: "x".repeat(500_000) });
    using reads = spyOn(Router.prototype, "read");
    const results = await batch([...Array(1000).fill(read), increment(read.type)]);
    expect([results[0], ...results.slice(-2)]).toMatchObject([{ type: "value" }, { code: "TOO_LARGE" }, { value: 1n }]);
    expect(reads.mock.calls.length).toBe(64);
  },
);

test("the portions of a batch keep their order, also before the next request", async () => {
  const results = batch(Array.from({ length: 600 }, (_, i) => (i % 2 === 0 ? increment("n") : get("n"))));
  expect(await binary.do(increment("n"))).toMatchObject({ value: 301n });
  expect((await results).at(-1)).toMatchObject({ value: utf8("300") });
});

test("a transaction whose replies cannot be sent writes nothing", async () => {
  using peer = new RespPeer(port);
  expect(await peer.ask("MULTI", "SET k v", ...Array(400).fill("COMMAND"), "EXEC")).toStartWith("ERR the replies take");
  expect(await peer.ask("EXISTS k")).toBe("0");
});

test("a transaction reads few keys of the past", async () => {
  using peer = new RespPeer(port);
  const read = `READ AT SNAPSHOT ${await peer.ask("SNAPSHOT TAKE")} MGET a b`;
  expect(await peer.ask("MULTI", ...Array(32).fill(read))).toBe("QUEUED");
  expect(await peer.ask(read)).toContain("at most 64 keys");
});

test("MGET of the past stops reading when its reply is too large", async () => {
  using peer = new RespPeer(port);
  await peer.ask("SETRANGE wide 500000 x");
  const at = `READ AT SNAPSHOT ${await peer.ask("SNAPSHOT TAKE")}`;
  expect(await peer.ask(`${at} EXISTS${" wide".repeat(1000)}`)).toBe("1000");
  using reads = spyOn(RoutedView.prototype, "get");
  expect(await peer.ask(`${at} MGET${" wide".repeat(1000)}`)).toStartWith("ERR the values take");
  expect(reads.mock.calls.length).toBeWithin(8, 50);
});

test("the limit on channels holds in scripts", async () => {
  using peer = new RespPeer(port);
  expect(await peer.ask("EVAL return(redis.call('publish',('c'):rep(5000),'m')) 0")).toContain("too large");
});

test("pipelined requests for long records are taken a few at a time", async () => {
  await db.buckets.create("audit", { integrity: "ledger" });
  await db.bucket("audit").add("long", "x".repeat(200_000));
  let [openCount, most] = [0, 0];
  const { read } = NodeIntegrity.prototype;
  using _ = spyOn(NodeIntegrity.prototype, "read").mockImplementation(function* (bucket, query) {
    most = Math.max(most, ++openCount);
    const answer = yield* read.call(this, bucket, query);
    openCount -= 1;
    return answer;
  });
  const request = { type: "ledgerRecords", deadlineMs: 0, bucket: "audit", from: 0, limit: 1 } as const;
  const ids = Array.from({ length: 60 }, () => binary.send(request));
  for (const id of ids) expect((await binary.reply(id)).type).toBe("records");
  expect(most).toBeWithin(1, 40);
});

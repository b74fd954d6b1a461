/** A command that does not fit into an empty memtable would stop its shard, also after every restart. */
import { expect, test } from "bun:test";
import { plain, respClient, serve } from "../cli/import/served-database.ts";

const KIB = 1024;

test("hundreds of durable pins that are taken at once", async () => {
  await using server = await serve({ keyBytesMax: KIB, valueBytesMax: KIB, memtableBytes: 64 * KIB });
  const clients = await Promise.all(Array.from({ length: 350 }, () => respClient(server.address)));
  using _clients = { [Symbol.dispose]: () => clients.map((client) => client.close()) };
  await Promise.all(clients.map((client) => client.command("PING")));
  const replies = await Promise.all(clients.map((client) => client.command("BACKUP", "PIN", "60000")));
  expect(replies.filter(({ kind }) => kind === "error").map(plain)).toEqual([]);
});

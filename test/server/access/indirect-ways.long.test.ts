/** Rights where a request reaches its keys later or under another name, on a node with four shards. */
import { afterAll, expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { textClient } from "../../cluster/interactive/text-client.ts";

const db = await open({ path: ":memory:", shards: 4 });
const { client: address } = await db.serve({ client: "127.0.0.1:0" });
const root = textClient(address);
await root("USER ADD root PASSWORD root-secret ROLES admin,cluster");
await root("AUTH root root-secret");
await root("USER ADD ann PASSWORD anns-secret");
const ann = textClient(address);
await ann("AUTH ann anns-secret");
afterAll(() => {
  for (const client of [root, ann]) client[Symbol.dispose]();
  return db.close();
});

async function grant(...grants: string[]): Promise<void> {
  expect(await root(`USER SET ann GRANT ${grants.join(" GRANT ")}`)).toBe("OK");
}

test("COPY and MOVE need their rights in the bucket that has the number", async () => {
  for (const line of ["BUCKET CREATE prices", "BUCKET NUMBER prices 5", "SET k v"]) await root(line);
  await grant("0 * read,write", "5 * read,write", "prices * read");
  expect(await ann("COPY k k DB 5")).toStartWith("-NOPERM");
  expect(await ann("MOVE k 5")).toStartWith("-NOPERM");
  await grant("0 * read,write", "prices new* write", "prices k* read,write");
  expect([await ann("COPY k new DB 5"), await ann("MOVE k 5")]).toEqual([1, 1]);
});

test("a transaction does not commit after its user has lost the right to write", async () => {
  await grant("0 * read,write");
  expect([await ann("BEGIN"), await ann("SET late v")]).toEqual(["OK", "OK"]);
  await grant("0 * read");
  expect(await ann("COMMIT")).toStartWith("-NOPERM");
  expect(await root("EXISTS late")).toBe(0);
});

test("a scan ends when its user loses the right to read", async () => {
  await db.bucket("1").putMany(Array.from({ length: 3000 }, (_, i) => [`k${i}`, i]));
  await grant("1 * read");
  await using remote = await connect({ nodes: [address], user: "ann", password: "anns-secret" });
  const scan = remote.bucket("1").scan();
  await scan.next();
  await grant("1 other* read");
  expect(
    await Array.fromAsync(scan).then(
      ({ length }) => length,
      ({ code }) => code,
    ),
  ).toBe("FORBIDDEN");
});

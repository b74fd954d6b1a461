/**
 * The plans of queries, as `explain` shows them. A file in plans/ has a sentence, its indexes, and queries with their
 * plans. `EDB_WRITE_PLANS=1` writes the plans into the files.
 */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, ForbiddenError, is, NoIndexError, trusted } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { serve } from "../../cli/import/served-database.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { requester } from "../../server/http/served.ts";
import { awkwardQuery, INDEXES, textCondition } from "./awkward-documents.ts";

const PLANS = join(import.meta.dir, "plans");

test.each(readdirSync(PLANS))("the plans in %s", async (name) => {
  const given = readFileSync(join(PLANS, name), "utf8");
  const [sentence, indexes, ...queries] = given.trimEnd().split("\n\n");
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  for (const [, index, definition] of indexes.matchAll(/^index (\w+) (.*)$/gm))
    await bucket.indexes.create(index, JSON.parse(definition));
  const parts = [sentence, indexes];
  for (const [line] of queries.map((one) => one.split("\n"))) {
    const { where = {}, ...options } = JSON.parse(line.slice("find ".length));
    parts.push(`${line}\n${await bucket.find({ ...options, where: trusted(where) }).explain()}`);
  }
  const made = `${parts.join("\n\n")}\n`;
  if (process.env["EDB_WRITE_PLANS"] === "1") writeFileSync(join(PLANS, name), made);
  else expect(made).toBe(given);
});

test("each generated query has a short explanation, which names the index of its page", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  for (const [name, index] of Object.entries(INDEXES)) await bucket.indexes.create(name, index);
  for (let left = scaled(2000); left > 0; left--) {
    const { where, ...options } = awkwardQuery(random);
    const query = bucket.find({ ...options, where: trusted({ ...where, $and: [textCondition(random)] }) });
    const [plans, { index }] = [await query.explain(), await query];
    expect(plans, `seed ${seed}`).toStartWith(index === null ? "scan of the keys\n" : `index "${index}"\n`);
    expect(plans, `seed ${seed}`).not.toMatch(/undefined|NaN|null/);
  }
  const values = Array.from({ length: 5000 }, (_, n) => `${n}`.padEnd(50, "\n"));
  const lines = (await bucket.find({ where: { s: is({ in: values }), n: is({ lt: Infinity }) } }).explain()).split(
    "\n",
  );
  expect(lines.length).toBeLessThan(30);
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(530);
});

test("every port explains alike, refuses what find refuses, and shows a user only the readable keys", async () => {
  await using server = await serve({ shards: 2 });
  const embedded = server.database.bucket("0");
  await embedded.indexes.create("byN", { fields: { n: "number" } });
  const query = { where: { n: 1 } };
  const plans = await embedded.find(query).explain();
  expect(plans).toContain("ranges: n = 1\n");
  expect((await requester(server.http)("POST /v1/buckets/0/explain", query)).json).toEqual({ plans });
  await using client = await connect({ nodes: [server.address] });
  // It reads no key, so the transaction may write to the bucket.
  const explainAndWrite = async (tx) => {
    await tx.bucket("0").put("k", { n: 1 });
    return await tx.bucket("0").find(query).explain();
  };
  expect(await client.transaction(explainAndWrite)).toBe(plans);
  await expect(
    client
      .bucket("0")
      .find({ where: { m: 1 } })
      .explain(),
  ).rejects.toBeInstanceOf(NoIndexError);

  await server.ask(..."USER ADD root PASSWORD secret-of-root ROLES admin,cluster".split(" "));
  await server.ask("AUTH", "root", "secret-of-root");
  expect(await server.ask(..."USER ADD ann PASSWORD secret-of-ann GRANT 0 t:* read".split(" "))).toBe("OK");
  await using ann = await connect({ nodes: [server.address], user: "ann", password: "secret-of-ann" });
  expect(await ann.bucket("0").find(query).explain()).toContain('keys: prefix "t:"\n');
  await expect(ann.bucket("1").find(query).explain()).rejects.toBeInstanceOf(ForbiddenError);
});

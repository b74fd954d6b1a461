/** A shard plans the text that a client has sent. It refuses bad options as the node does, and applies the rights. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { plainCall } from "../../../src/client/transport/retrying-caller.ts";
import { open } from "../../../src/embedded.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { longTest } from "../../scale.ts";
import { counted } from "./counted-steps.ts";

const PLACEMENTS = ["single", "spread"];
const OPTIONS = ["where", "orderBy", "reverse", "limit", "after", "keysOnly", "prefix", "index", "__proto__"];
const OPERATORS = ["eq", "in", "gt", "startsWith", "search", "phrase", "exists"];
const DEEP = `${"[".repeat(50_000)}${"]".repeat(50_000)}`;
const ODD_VALUES = [
  "null",
  "1e999",
  "-0",
  '"\\ud800"',
  '"\\u0000"',
  "[[]]",
  '{"toString":1}',
  '[{"toString":1}]',
  DEEP,
];

/** The bucket `single` is planned by its shard, and `spread` by the node. */
async function filled(options: object = {}) {
  const server = await serve({ shards: 2, ...options });
  for (const placement of PLACEMENTS) {
    await server.database.buckets.create(placement, { placement });
    const bucket = server.database.bucket(placement);
    await bucket.indexes.create("by", { fields: { s: "string", n: "number" } });
    await bucket.putMany([0, 1, 2, 3].map((n) => [`${n % 2 ? "open" : "secret"}/${n}`, { s: "a", n }]));
  }
  return server;
}

test.each([undefined, false])(
  "a query with takesMissing %p is refused, because its client would delete more",
  async (takesMissing) => {
    await using server = await serve({ shards: 1 });
    await using client = await connect({ nodes: [server.address] });
    for (const name of ["find", "countFound", "countFoundBy"]) {
      for (const type of [name, `${name}In`]) {
        const request = { type, transaction: 1, bucket: "0", field: "a", options: "{}", prefixes: [], takesMissing };
        const outcome = await client
          .bucket("0")
          .calls.caller.perform(plainCall("read", request), {}, ["found"])
          .catch(String);
        expect(outcome).toContain("upgrade the client");
      }
    }
  },
);

longTest("a shard answers odd options as the node does", async () => {
  await using server = await filled();
  await using client = await connect({ nodes: [server.address] });
  const outcomeOf = (bucket: string, options: string) =>
    client
      .bucket(bucket)
      .calls.caller.perform(
        plainCall("read", { type: "find", bucket, options, prefixes: [], takesMissing: true }),
        {},
        ["found"],
      )
      .then(
        ({ entries }) => entries.length,
        ({ code, message }) => `${code} ${message.replace(bucket, "")}`,
      );
  for (const value of ODD_VALUES) {
    const members = OPTIONS.map((name) => `"${name}":${value}`);
    for (const member of [...members, ...OPERATORS.map((name) => `"where":{"s":{"${name}":${value}}}`)]) {
      const outcome = await outcomeOf("single", `{${member}}`);
      expect(`${outcome}`).toMatch(/^(\d|INVALID_ARGUMENT|NO_INDEX|TOO_LARGE)/);
      expect(outcome, member.slice(0, 80)).toBe(await outcomeOf("spread", `{${member}}`));
    }
  }
});

test("a shard finds only the keys that the user may read", async () => {
  await using server = await filled();
  expect(await server.ask("ACL", "SETUSER", "guest", "on", ">a long password", "~open/*", "+@all")).toBe("OK");
  await using guest = await connect({ nodes: [server.address], user: "guest", password: "a long password" });
  const bucket = guest.bucket("single");
  for (const query of [{}, { where: { s: "a" } }, { prefix: "o" }, { index: "by", where: { s: "a" } }]) {
    const { value, requests } = await counted(() => bucket.find(query));
    expect([value.entries.map(({ key }) => key), requests]).toEqual([["open/1", "open/3"], ["find"]]);
    expect(await bucket.find(query).count()).toBe(2);
  }
  expect((await bucket.find({ prefix: "secret/" })).entries).toEqual([]);
});

longTest("a read-only database answers pages of one step and of several", async () => {
  using directory = temporaryDirectory();
  {
    await using server = await filled({ path: directory.path });
    await server.database.bucket("single").putMany(Array.from({ length: 3000 }, (_, n) => [`k${n}`, { s: "b", n }]));
  }
  await using database = await open({ path: directory.path, readOnly: true });
  const bucket = database.bucket("single");
  // With an option of the call, the query is a request.
  for (const options of [{}, { timeoutMs: 60_000 }]) {
    expect((await bucket.find({ where: { s: "a" }, ...options })).entries).toHaveLength(4);
    expect((await bucket.find({ where: { s: "b" }, limit: 5000, ...options })).entries).toHaveLength(3000);
    expect(await bucket.find({ where: { s: "b" }, ...options }).count()).toBe(3000);
    await expect(bucket.find({ where: { other: 1 }, ...options }).then()).rejects.toMatchObject({ code: "NO_INDEX" });
  }
});

/** Only a condition that the program has marked has operators, so a value from a request cannot become one. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect, InvalidArgumentError, is, trusted } from "../../src/client.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const ROWS = { a: { token: "Ab", n: 1, v: [1] }, b: { token: "cd", n: 2, v: [2] }, c: { v: [3] } };
const FORGED = JSON.parse('{"gt":""}');
const OPEN = is({ gte: undefined, lt: undefined });

class Bound {
  gt = "";
}

async function refusal(call): Promise<string> {
  const cause = await Promise.try(call).catch((error) => error);
  expect(cause, String(call)).toBeInstanceOf(InvalidArgumentError);
  return cause.message;
}

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (form, db) => {
  /** The calls that read by a filter, and those that write by one. */
  async function callsOn(name: string) {
    await db.buckets.create(`${form}-${name}`, { changes: "1h" });
    const bucket = db.bucket(`${form}-${name}`);
    await bucket.indexes.create("v", { fields: { v: { type: "vector", dimensions: 1, metric: "l2" } } });
    await bucket.putMany(Object.entries(ROWS));
    const query = (where, source = bucket) => source.find({ where, scan: true });
    const keys = (entries) => entries.map(({ key }) => key).join("");
    const reads = [
      async (where) => keys((await query(where)).entries),
      async (where) => keys(await Array.fromAsync(query(where))),
      async (where) => keys(await bucket.nearest("v", [0], { where })),
      (where) => db.transaction(async (tx) => keys((await query(where, tx.bucket(bucket))).entries)),
      async (where) => {
        for await (const { entries } of query(where).live()) return keys(entries);
      },
    ];
    const totals = [
      (where) => query(where).count(),
      (where) => query(where).countBy("n"),
      (where) => query(where).sum("n"),
    ];
    const writes = [
      (where) => query(where).delete(),
      (where) => db.transaction((tx) => query(where, tx.bucket(bucket)).delete()),
      (where) => bucket.migrate(() => ({}), { where }),
    ];
    const values = () => Array.fromAsync(bucket.scan(), ({ value }) => value);
    return { reads, totals, writes, values, all: [...reads, ...totals, ...writes] };
  }

  test("every call refuses an object without the mark, and shows its condition with it", async () => {
    const { all, values } = await callsOn("plain");
    const shown = 'write token: is({ gt: "" })';
    const refused = [
      [{ token: FORGED }, `where.token is a plain object; for operators ${shown}`],
      [{ $and: [{ $or: [{ n: 9 }, { $not: { token: FORGED } }] }] }, "where.$and[0].$or[1].$not.token is a plain"],
      [{ ...trusted({ n: { gt: 0 } }), token: FORGED }, shown],
      [{ token: new Bound() }, shown],
      [{ token: Object.assign(Object.create(null), FORGED) }, shown],
      [{ token: Object.assign(Object.create(is({ ne: "x" })), FORGED) }, shown],
      [structuredClone({ token: is({ gt: "" }) }), shown],
      [JSON.parse(JSON.stringify({ token: is({ gt: "" }) })), shown],
      [{ "a.b": { in: [1n, new Date(0)] } }, '"a.b": is({ in: [1n, new Date("1970-01-01T00:00:00.000Z")] })'],
      [{ token: { eq: "ab", caseSensitive: false } }, 'is({ eq: "ab", caseSensitive: false })'],
      [{ token: { ...FORGED, "~marked": true, "Symbol(envelopedb.condition)": true } }, "is a plain object"],
      [{ token: JSON.parse('{"eq":"Ab","__proto__":{"gt":""}}') }, "is a plain object"],
      [JSON.parse('{"__proto__":{"exists":false}}'), "is a plain object"],
      [{ price: { $gt: 5, $in: [6] } }, "write price: is({ gt: 5, in: [6] })"],
      [{ home: { zip: 1 } }, 'write a value, or operators in is({ … }); a nested field is a path such as "home.zip"'],
      [{ token: {} }, "where.token is a plain object; write a value, or operators in is({ … })"],
      [trusted(JSON.parse(JSON.stringify({ n: OPEN }))), "where.n has no operator; leave the condition out"],
      [{ token: ["Ab", "cd"] }, "write is({ in: […] })"],
      [{ token: { ...FORGED, [Symbol.toStringTag]: "Body" } }, "where.token is a string"],
      [{ token: { eq: FORGED } }, "where.token.eq is a string"],
      [{ token: is({ ne: is({ gt: "" }) }) }, "where.token.ne is a string"],
      [trusted({ token: { in: [FORGED] } }), "where.token.in is a string"],
      [{ $not: is({ eq: "Ab" }) }, "where.$not names no field"],
      [{ token: undefined }, "where.token is undefined; leave it out"],
    ];
    for (const [where, message] of refused)
      for (const call of all) expect(await refusal(() => call(where))).toContain(message);
    expect(await values()).toEqual(Object.values(ROWS));
  });

  test("values, a plain eq and marked conditions find their matches", async () => {
    const { reads, writes, values } = await callsOn("marked");
    const otherCopy = await import(`../../src/client/find/conditions.ts?${form}`);
    expect(otherCopy.is).not.toBe(is);
    const saved = { $not: { $or: [{ n: { gte: 2 } }, { n: { exists: false } }] } };
    const filters = [
      { token: "Ab" },
      { token: { eq: "Ab" } },
      { n: Object.freeze(otherCopy.is({ lt: 2 })) },
      { n: { ...is({ gt: 0 }), lt: 2 } },
      { ...trusted({ n: { gt: 0 } }), token: "Ab" },
      trusted(trusted(saved)),
    ];
    for (const where of filters) for (const read of reads) expect(await read(where)).toBe("a");
    expect(await refusal(() => reads[0](saved))).toContain("is a plain object");
    expect(await writes[0](trusted(saved))).toBe(1);
    await writes[2]({ n: is({ exists: false }) });
    expect(await values()).toEqual([ROWS.b, {}]);
  });

  test("only a read leaves out a range without bounds, and only where every match would have to meet it", async () => {
    const { reads, totals, writes, values, all } = await callsOn("open");
    const filters = [
      [Object.freeze({ n: OPEN }), "abc"],
      [{ n: is({ lte: undefined, gt: undefined }), token: "cd", other: OPEN }, "b"],
      [trusted({ $and: [{ n: { gte: undefined, lte: undefined } }, { token: "cd" }] }), "b"],
    ];
    for (const [where, keys] of filters) {
      for (const read of reads) expect(await read(where)).toBe(keys);
      expect(await totals[0](where)).toBe(keys.length);
      for (const write of writes) await refusal(() => write(where));
    }
    const empty = [
      {},
      { eq: undefined },
      { gte: undefined },
      { gt: undefined, gte: undefined },
      { ...OPEN, in: undefined },
    ];
    const refused = [
      ...empty.map((condition) => ({ n: is(condition) })),
      { n: { gte: undefined, lt: undefined } },
      { $not: { n: OPEN } },
      { $or: [{ $and: [{ n: OPEN }] }, { n: 1 }] },
    ];
    for (const where of refused) for (const call of all) await refusal(() => call(where));
    expect(await refusal(() => reads[0]({ n: { eq: undefined } }))).toContain("n.eq is undefined; leave the condition");
    for (const write of writes)
      expect(await refusal(() => write({ $and: [{ token: "Ab" }, { n: is({ gte: 1, lte: undefined }) }] }))).toMatch(
        /where\.\$and\[1\]\.n\.lte is undefined.*omit it, or give it a value; nothing was changed/,
      );
    expect(await values()).toEqual(Object.values(ROWS));
  });
});

test("is and trusted refuse what they could only turn into an empty filter", async () => {
  const cyclic = { $or: [] };
  cyclic.$or.push(cyclic, cyclic);
  for (const given of [null, "{}", Promise.resolve({ n: 1 }), new Map([["n", 1]]), Object.create({ n: 1 }), cyclic]) {
    await refusal(() => trusted(given));
    await refusal(() => trusted({ $not: given }));
  }
  for (const given of [undefined, "a", [1]]) await refusal(() => is(given));
  expect(await refusal(() => client.bucket("0").find({ where: cyclic }))).toContain("nested too deeply");
});

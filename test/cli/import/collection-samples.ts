/** Collections of every type and encoding, and their contents as any server of Redis 5 or later reports them. */
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";

export const EXPIRY_MS = 4_102_444_800_123;
const many = (count, ...words) => Array.from({ length: count }, (_, i) => words.map((word) => `${word(i)}`)).flat();
const number = (i) => (i % 2 === 0 ? 1 : -1) * 7 ** (i % 19);
const text = (i) => `${i}`.padEnd(i % 50 === 49 ? 3000 : 20, "ab");
const ODD = [Uint8Array.of(0xff, 0, 0x0d, 0x0a), "", 'é;=1+1,"\x1b', "__proto__"];

/** The large collections have `count` members. */
export async function fill(client: RespClient, count: number): Promise<void> {
  const chunks = (command, ...words) =>
    Array.from({ length: count / 100 }, (_, n) => [
      ...command,
      ...many(100, ...words.map((word) => (i) => word(100 * n + i))),
    ]);
  const replies = await client.pipeline([
    ["SET", "string", "compressible ".repeat(50)],
    ["SET", "integer", "-70000"],
    ["RPUSH", "odd list", ...ODD],
    ["HSET", ODD[0], ...ODD],
    ["SADD", "intset", ...many(19, number)],
    ["SADD", "small set", ...ODD],
    ["ZADD", "small zset", "-inf", ODD[0], "0.1", "b", "3", "4", "inf", "", "1e300", "c"],
    ...chunks(["RPUSH", "list"], number, text),
    ...chunks(["SADD", "set"], text),
    ...chunks(["HSET", "hash"], text, number),
    ...chunks(["ZADD", "zset"], (i) => i / 4, text),
    ...many(count, (i) => i).map((i) => [
      "XADD",
      "stream",
      `${1 + (i >> 1)}-${i % 2}`,
      i % 7 === 0 ? ODD[0] : "f",
      text(i),
    ]),
    ["XDEL", "stream", `${count / 2}-1`],
    ["XGROUP", "CREATE", "stream", "g", "0"],
    ["XGROUP", "CREATE", "stream", "idle", "$"],
    ["XREADGROUP", "GROUP", "g", "ada", "COUNT", "3", "STREAMS", "stream", ">"],
    ["XREADGROUP", "GROUP", "g", ODD[2], "COUNT", `${count - 10}`, "STREAMS", "stream", ">"],
    ["XCLAIM", "stream", "g", "bob", "0", "1-1", "RETRYCOUNT", "7", "IDLE", "7200000"],
    ["XGROUP", "CREATE", "empty stream", "g", "$", "MKSTREAM"],
    ...["string", "list", "stream", "small set"].map((key) => ["PEXPIREAT", key, `${EXPIRY_MS}`]),
  ]);
  const error = replies.find(({ kind }) => kind === "error");
  if (error !== undefined) throw new Error(error.message);
}

function exact(reply) {
  if (reply.kind === "error") throw new Error(reply.message);
  return (
    reply.items?.map(exact) ??
    (reply.bytes ? Buffer.from(reply.bytes).toString("latin1") : `${reply.value ?? reply.text}`)
  );
}

const pairs = (items) => items.flatMap((item, i) => (i % 2 === 0 ? [[item, items[i + 1]]] : []));

/** All keys of the client's database. */
export async function everything(client: RespClient): Promise<Map<string, unknown>> {
  const ask = async (...words) => exact(await client.command(...words.map((word) => Buffer.from(word, "latin1"))));
  const paged = async (read) => {
    const all = [];
    for (let page = await read(all); page.length > 0; page = await read(all)) all.push(...page);
    return all;
  };
  const scanned = async (name, key, cursor = "0") => {
    const [next, items] = await ask(name, key, cursor, "COUNT", "50");
    return next === "0" ? items : [...items, ...(await scanned(name, key, next))];
  };
  const after = (all) => all.at(-1)?.[0].replace(/\d+$/, (n) => `${+n + 1}`) ?? "-";
  const read = {
    string: (key) => ask("GET", key),
    list: (key) => paged((all) => ask("LRANGE", key, `${all.length}`, `${all.length + 99}`)),
    set: async (key) => (await scanned("SSCAN", key)).sort(),
    hash: async (key) => pairs(await scanned("HSCAN", key)).sort(),
    zset: async (key) =>
      pairs(await scanned("ZSCAN", key))
        .map(([member, score]) => [member, Number(score.replace("inf", "Infinity"))])
        .sort(),
    stream: async (key) => [
      new Map(pairs(await ask("XINFO", "STREAM", key))).get("last-generated-id"),
      await paged((all) => ask("XRANGE", key, after(all), "+", "COUNT", "100")),
      (await ask("XINFO", "GROUPS", key)).map((group) => group.slice(0, 8)),
      (await paged((all) => ask("XPENDING", key, "g", after(all), "+", "100"))).map((one) =>
        one.with(2, Math.round(one[2] / 3_600_000)),
      ),
    ],
  };
  const found = new Map();
  for (const key of (await ask("KEYS", "*")).sort()) {
    const life = Number(await ask("PTTL", key));
    found.set(key, [
      await read[await ask("TYPE", key)](key),
      life < 0 || Math.round((Date.now() + life - EXPIRY_MS) / 60_000) + 0 || 0,
    ]);
  }
  return found;
}

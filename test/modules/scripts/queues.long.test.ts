/** The queue of a bucket in one shard, on one node whose older keys lie in tables. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Random } from "../../../src/core/random.ts";
import { open, text } from "../../../src/embedded.ts";
import { ScriptCache, Topics } from "../../../src/modules/scripts/ports/cache.ts";
import { forwardedJobs } from "../../../src/modules/scripts/ports/forwarded-scripts.ts";
import { scriptSettingsOf } from "../../../src/modules/scripts/ports/remote-queue.ts";
import { SCRIPT_CALL } from "../../../src/modules/scripts/ports/script-call-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { OK } from "../../../src/record/result.ts";
import { RESULT } from "../../../src/record/result-format.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";

const ADD = "return redis.call('append', KEYS[1], ARGV[1])";
const path = mkdtempSync(join(tmpdir(), "edb-lanes-"));

let db: Awaited<ReturnType<typeof open>>;
let address: string;
const clients: Redis[] = [];

async function connect(bucket: number): Promise<Redis> {
  const client = new Redis(address, { db: bucket });
  clients.push(client);
  await client.ping();
  return client;
}

async function figure(client: Redis, name: string): Promise<number> {
  return Number(new RegExp(`${name}:(\\d+)`).exec(await client.info())[1]);
}

beforeAll(async () => {
  for (const isFirst of [true, false]) {
    db = await open({ path });
    // No script of these tests becomes slow by chance, and no batch is taken for stuck.
    address = (await db.serve({ client: "127.0.0.1:0", scriptTimeMs: 30_000, scriptStallMs: 1000 })).client;
    if (!isFirst) break;
    const client = await connect(1);
    await client.mset(Array.from({ length: 8 }, (_, i) => [`link:${i}`, `link:${i + 1}`]).flat());
    await client.mset("cold", "a", "ready", "yes", "awaited", "yes");
    await client.call("FLUSH");
    client.disconnect();
    await db.close();
  }
});

afterAll(async () => {
  for (const client of clients) client.disconnect();
  await db.close();
  rmSync(path, { recursive: true });
});

test("keys that are undeclared and absent cost no turn of their own", async () => {
  const client = await connect(0);
  const script = "for i = 1, 200 do redis.call('setnx', 'job:' .. i, i) end return redis.call('get', 'job:200')";
  const before = await figure(client, "turns");
  expect(await client.eval(script, 0)).toBe("200");
  expect((await figure(client, "turns")) - before).toBeLessThan(100);
});

test("undeclared keys in tables are found, also if one names the next, and a wrong guess has no effect", async () => {
  const client = await connect(1);
  const follow =
    "local key = 'link:0' while redis.call('exists', key) == 1 do key = redis.call('get', key) end return key";
  const halts = "if not redis.call('get', 'ready') then string.rep('x', 1e10) end return 'passed'";
  const adds = "if redis.call('append', 'cold', 'b') == 1 then redis.call('set', 'wrong', 1) end";
  expect(await client.eval(follow, 0)).toBe("link:8");
  expect(await client.eval(halts, 0)).toBe("passed");
  await client.eval(adds, 0);
  expect(await client.mget("cold", "wrong")).toEqual(["ab", null]);
});

test("a MULTI whose script reads too much from tables gets that error, and no conflict", async () => {
  using directory = temporaryDirectory();
  const options = { path: directory.path, valueBytesMax: 16_384 };
  {
    await using writer = await serve(options);
    await Promise.all(Array.from({ length: 8 }, (_, i) => writer.ask("SET", `long:${i}`, "x".repeat(16_000))));
    await writer.ask("FLUSH");
  }
  await using reader = await serve(options);
  await reader.ask("MULTI");
  await reader.ask("GET", "other");
  await reader.ask("EVAL", "for i = 0, 7 do redis.call('get', 'long:' .. i) end", "0");
  expect(await reader.ask("EXEC")).toEqual(expect.stringContaining("a script reads at most"));
});

test("a script that fails does not fail the scripts of others in its batch", async () => {
  const [one, other] = [await connect(2), await connect(2)];
  const fails = "redis.call('append', 'sum', 'x') string.rep('x', 1e10)";
  const replies = await Promise.all([
    one.eval(ADD, 1, "sum", "a"),
    other.eval(fails, 0).catch(String),
    one.eval(ADD, 1, "sum", "b"),
  ]);
  expect(replies).toEqual([1, expect.stringContaining("bytes of memory"), 2]);
  expect(await figure(one, "script_lanes_scattered")).toBeGreaterThan(0);
});

test.each([
  ["lists keys", "return #redis.call('keys', '*')"],
  ["selects another bucket", "redis.call('select', 15) return redis.call('exists', 'k')"],
])("a script that %s after it has become slow gets its reply", async (_, end) => {
  await using served = await open({ path: ":memory:", shards: 1 });
  const ports = await served.serve({ client: "127.0.0.1:0", scriptTimeMs: 30_000, scriptStallMs: 1 });
  const client = new Redis(ports.client);
  clients.push(client);
  expect(await client.eval(`for i = 1, 2e6 do end ${end}`, 0)).toBe(0);
  client.disconnect();
});

test("a damaged call of a follower is answered once, or gives jobs with known scripts and users", () => {
  const seed = 31;
  const random = new Random(seed);
  const coordinator = { partOf: () => ({}), buckets: { ref: () => ({ shard: 0 }) } };
  const host = { settings: { notifyKeyspaceEvents: "" }, coordinator, clock: { after: () => ({ cancel() {} }) } };
  const job = { script: 0, user: 1, isReadOnly: false, isResp3: true, keys: ["k\xff"], args: ["", "a"] };
  const key = Uint8Array.of(7);
  const operations = [
    { kind: "read", key, metadataOnly: true },
    { kind: "write", type: CommandType.rename, modifiers: 1, key, value: key, expiryMs: 0 },
  ];
  const grants = [{ bucket: "*", prefix: Uint8Array.of(1), rights: 3 }];
  const whole = encodeWhole(SCRIPT_CALL, {
    ...{
      bucket: "b",
      scriptSettings: scriptSettingsOf(host),
      scripts: [{ sha: "", source: "return 1" }],
      jobs: [job, job, { script: null, user: 0, isPlain: true, isReadOnly: false, operations }],
    },
    users: [null, { name: "ann", grants, limits: grants }],
  });
  const cache = new ScriptCache(new Topics());
  for (let round = 0; round < 2000; round++) {
    const body = whole.slice(0, round % 10 === 9 ? random.below(whole.length) : whole.length);
    if (round > 0) body[random.below(whole.length)] = random.pick([0, 1, 2, 255]);
    let answerCount = 0;
    const jobs = forwardedJobs({ body, shard: 0, isCurrent: () => true, answer: () => answerCount++ }, host, {
      cache,
      functions: { withSha: () => null },
    });
    if (round === 0) expect(jobs[1].steps[0]).toMatchObject({ keys: job.keys, args: job.args, version: 3 });
    if (round === 0) expect(jobs[2].steps).toEqual(operations);
    for (const { caller, steps, finish } of jobs) {
      expect([caller.login, steps[0].key ?? steps[0].script.sha]).not.toContain(undefined);
      finish({ kind: "results", results: [OK] });
    }
    if (answerCount !== 1) throw new Error(`seed ${seed}, round ${round}: ${answerCount} answers`);
  }
});

test.each([false, true])("guests that wait long are returned at once, unless they may be committing: %p", (commits) => {
  let expire;
  const coordinator = { partOf: () => ({}), buckets: { ref: () => ({ shard: 0 }) } };
  const after = (_, run) => {
    expire = run;
    return { cancel() {} };
  };
  const host = { settings: { notifyKeyspaceEvents: "" }, coordinator, clock: { after } };
  const sent = { script: 0, user: 0, isReadOnly: false, isResp3: false, keys: [], args: [] };
  const scripts = [{ sha: "", source: "return 1" }];
  const body = encodeWhole(SCRIPT_CALL, {
    bucket: "b",
    scriptSettings: scriptSettingsOf(host),
    scripts,
    jobs: [sent],
    users: [null],
  });
  const answers = [];
  const call = {
    body,
    shard: 0,
    receipt: {},
    isCurrent: () => true,
    answer: (all) => answers.push(all.results[0].kind),
  };
  const [job] = forwardedJobs(call, host, { cache: new ScriptCache(new Topics()) });
  const result = { kind: "results", results: [{ kind: "ok" }] };
  if (commits) job.noteOf(new Map([[job, result]]));
  expire();
  expect([answers, job.caller.isGone]).toEqual([commits ? [] : ["nil"], true]);
  job.finish(result);
  expect(answers).toEqual([commits ? "ok" : "nil"]);
});

test("a long read whose batch wrote nothing is in the notes until one of them is committed", () => {
  const coordinator = { partOf: () => ({}), buckets: { ref: () => ({ shard: 0 }) } };
  const host = { settings: { notifyKeyspaceEvents: "" }, coordinator, clock: { after: () => ({ cancel() {} }) } };
  const operations = [{ kind: "read", key: Uint8Array.of(7), metadataOnly: false }];
  const jobs = [true, false].map((isReadOnly) => ({ script: null, user: 0, isReadOnly, operations }));
  const scriptSettings = scriptSettingsOf(host);
  const body = encodeWhole(SCRIPT_CALL, { bucket: "b", scriptSettings, scripts: [], jobs, users: [null] });
  const call = { body, shard: 0, receipt: {}, isCurrent: () => true };
  const [read, write] = forwardedJobs(call, host, { cache: new ScriptCache(new Topics()) });
  const long = { kind: "results", results: [{ kind: "bytes", bytes: new Uint8Array(1000) }] };
  read.finish(long);
  const note = () => write.noteOf(new Map([[write, { kind: "results", results: [OK] }]]));
  const notedRead = () => decodeWhole(RESULT, note().answer).results[0];
  expect([notedRead(), notedRead()]).toEqual([long, long]);
  note().committed();
  expect(notedRead().kind).toBe("nil");
});

test("DEL and EXISTS count the keys that a script has written among absent ones", async () => {
  const client = await connect(6);
  await client.set("stored", 1);
  const script = `redis.call('get', 'new') redis.call('set', 'new', 1)
    local keys = {'none', 'new', 'nothing', 'stored', 'new'}
    return {redis.call('exists', unpack(keys)), redis.call('del', unpack(keys)), redis.call('del', unpack(keys))}`;
  expect(await client.eval(script, 0)).toEqual([3, 2, 0]);
});

test("a loop that a wrong guess has made endless runs again long before its time limit", async () => {
  const client = await connect(1);
  await client.config("SET", "scriptTimeMs", 600_000);
  expect(await client.eval("while not redis.call('get', 'awaited') do end return 1", 0)).toBe(1);
});

/** Nine clients append to one key, ten times each. */
async function appendTogether(bucket: number): Promise<void> {
  const writers = await Promise.all(Array.from({ length: 9 }, () => connect(bucket)));
  await Promise.all(writers.flatMap((one) => Array.from({ length: 10 }, () => one.eval(ADD, 1, "log", "x"))));
}

const LENGTHS = Array.from({ length: 90 }, (_, i) => i + 1);

test("each script gets its own version in a bucket with a history", async () => {
  await db.buckets.alter("7", { history: "1h" });
  await appendTogether(7);
  const versions = (await (await connect(7)).call("VERSIONS", "log", "COUNT", 100)) as string[][];
  expect(versions.map((fields) => fields.find((one) => /^x+$/.test(one)).length).reverse()).toEqual(LENGTHS);
});

test("a watch sees the change of each script", async () => {
  await db.buckets.alter("8", { changes: "1h" });
  const bucket = db.bucket("8", { codec: text });
  const watch = bucket.watch({ prefix: "" });
  await watch.ready;
  await appendTogether(8);
  const lengths: number[] = [];
  for await (const { value } of watch) if (lengths.push(value.length) && value.length === 90) break;
  expect(lengths).toEqual(LENGTHS);
});

test("each script has its own keyspace notification", async () => {
  const [admin, listener] = [await connect(9), await connect(9)];
  await admin.config("SET", "notify-keyspace-events", "KA");
  await listener.subscribe("__keyspace@9__:log");
  const events: string[] = [];
  const deleted = new Promise<void>((resolve) =>
    listener.on("message", (_, event) => (event === "del" ? resolve() : events.push(event))),
  );
  await appendTogether(9);
  await admin.del("log");
  await deleted;
  await admin.config("SET", "notify-keyspace-events", "");
  expect(events).toHaveLength(90);
});

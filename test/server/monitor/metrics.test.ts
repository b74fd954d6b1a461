/** The metrics count what clients do, exactly, in bounded memory, and name only what the reader may see. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { Histogram } from "../../../src/core/reports/histogram.ts";
import { MEMORY_PARTS } from "../../../src/core/reports/node-figures.ts";
import { Random } from "../../../src/core/random.ts";
import { queueFamilies } from "../../../src/modules/queues/ports/metrics.ts";
import { metricsOf } from "../../../src/server/monitor/metrics.ts";
import { acceptedFormat, encodeMetrics } from "../../../src/server/monitor/metrics-format.ts";
import { BUCKET_SERIES_MAX, OperationSeries } from "../../../src/server/monitor/operation-series.ts";
import { RunsById } from "../../../src/server/binary/request-timer.ts";
import { TimedRun } from "../../../src/server/monitor/timed-run.ts";
import { codeIn, rowsUnder } from "../../docs/pages.ts";
import { newSeed } from "../../seed.ts";
import { serveNode, total, until } from "./served-node.ts";
import { longTest } from "../../scale.ts";

const seed = newSeed();

test(`every operation of random pipelines counts once, by protocol, command and bucket (seed ${seed})`, async () => {
  await using node = await serveNode({ shards: 2 });
  const random = new Random(seed);
  await node.say("USE", "a");
  const client = await connect({ nodes: [node.client] });
  const calls = {
    "resp get a": (key: string) => node.say("GET", key),
    "resp set a": (key: string) => node.say("SET", key, "1"),
    "resp incr a": (key: string) => node.say("INCR", key),
    "resp ping ": () => node.say("PING"),
    "binary get 1": (key: string) => client.bucket("1").get(key),
    "binary put 1": (key: string) => client.bucket("1").put(key, 1),
    "binary put 2": (key: string) => client.bucket("2").put(key, 1),
    "binary get ": (key: string) => client.bucket(`absent-${key}`).get(key).catch(String),
  };
  const names = Object.keys(calls);
  const made = Array.from({ length: 1500 }, () => names[random.below(names.length)]);
  await Promise.all(made.map((name) => calls[name](`k${random.below(20)}`)));
  await client.close();
  const metrics = await node.metrics();
  for (const name of names) {
    const [protocol, command, bucket] = name.split(" ");
    const count = made.filter((other) => other === name).length;
    expect(total(metrics, "operations_total", { protocol, command, bucket }), name).toBe(count);
    expect(total(metrics, "operation_duration_seconds_bucket", { protocol, command, bucket, le: "+Inf" })).toBe(count);
  }
  expect(metrics).not.toContain("absent");
  expect(total(metrics, "connections", { protocol: "http" })).toBe(1);
});

longTest("storage and transactions show what they have done", async () => {
  await using node = await serveNode({ shards: 2 });
  await node.say("USE", "a");
  await node.say("MSET", ...Array.from({ length: 100 }, (_, i) => [`t${i}`, "v"]).flat());
  await node.say("FLUSH");
  const before = await node.metrics();
  await Promise.all(Array.from({ length: 50 }, (_, i) => node.say("GET", `t3-${i}`)));
  const grown = async (name: string) => total(await node.metrics(), name) - total(before, name);
  await until(async () => (await grown("bloom_checks_total")) >= 50);
  expect(await grown("bloom_rejections_total")).toBeGreaterThan(40);
  const sizes = (await node.say("INFO", "shards")).match(/(?<=,table_bytes=)\d+/g).map(Number);
  const metrics = await node.metrics();
  expect(["0", "1"].map((shard) => total(metrics, "level_bytes", { shard }))).toEqual(sizes);
  expect(total(metrics, "flushes_total")).toBe(2);
  expect(total(metrics, "raft_elections_total")).toBe(2);
  for (const name of ["log_sync", "log_write", "raft_commit"]) {
    expect(total(metrics, `${name}_duration_seconds_count`)).toBeGreaterThan(0);
  }
  expect(total(metrics, "transactions_total", { outcome: "committed" })).toBe(1);
});

test("every metric has a HELP line, and the manual names only metrics that exist", async () => {
  await using node = await serveNode({ shards: 2 });
  const families = metricsOf(await node.report("figures"));
  const text = await node.metrics();
  const served = families.filter(({ samples }) => samples.length > 0).map(({ name }) => name);
  expect(served.length).toBeGreaterThan(60);
  expect(served.filter((name) => !new RegExp(`^# HELP ${name} \\S.+\\.$`, "m").test(text))).toEqual([]);
  const named = rowsUnder("docs/reference/monitoring.md", "metrics").flatMap(([cell]) => codeIn(cell));
  expect(named.length).toBeGreaterThan(5);
  const all = [...families, ...queueFamilies([], 0)];
  expect(named.filter((name) => !all.some((family) => family.name === `envelopedb_${name}`))).toEqual([]);
});

longTest("a user sees only the own buckets, and neither slow operations nor events nor settings", async () => {
  await using closed = await serveNode();
  for (const bucket of ["mine", "theirs"]) await closed.say("USE", bucket).then(() => closed.say("GET", "k"));
  await closed.say("USER", "ADD", "root", "PASSWORD", "root-password", "ROLES", "admin,cluster");
  await closed.say("AUTH", "root", "root-password");
  await closed.say("USER", "ADD", "ann", "PASSWORD", "ann-password", "GRANT", "mine", "*", "read");
  const as = (user: string) => ({ headers: { authorization: `Basic ${btoa(`${user}:${user}-password`)}` } });
  expect((await closed.request("/metrics")).status).toBe(401);
  expect(await closed.metrics(as("root"))).toContain("theirs");
  await closed.say("AUTH", "ann", "ann-password");
  const metrics = await closed.metrics(as("ann"));
  expect(total(metrics, "operations_total", { command: "get" })).toBe(2);
  const figures = await (await closed.request("/v1/cluster/figures", as("ann"))).text();
  for (const text of [metrics, figures, await closed.say("REPORT", "FIGURES")]) {
    expect([text.includes('"mine"'), text.includes("theirs")]).toEqual([true, false]);
  }
  for (const name of ["slow", "events", "settings"]) {
    expect((await closed.request(`/v1/cluster/${name}`, as("ann"))).status).toBe(403);
    expect(await closed.say("REPORT", name).catch(String)).toContain("NOPERM");
  }
  expect((await closed.request("/v1/settings", { ...as("ann"), method: "PATCH", body: "{}" })).status).toBe(403);
  await closed.say("AUTH", "root", "root-password");
  await closed.say("CONFIG", "SET", "requestsPerSecond", "2", "rateDelayMs", "0");
  const responses = await Promise.all(Array.from({ length: 12 }, () => closed.request("/metrics", as("ann"))));
  expect(responses.map(({ status }) => status)).toContain(429);
});

test("series are bounded, and a dropped bucket frees its own without lowering the totals", () => {
  let dropped = "";
  const series = new OperationSeries((bucket) => bucket !== dropped);
  for (let i = 0; i < 2 * BUCKET_SERIES_MAX; i++) series.of("resp", "get", "read", `b${i}`).times.add(1, 1);
  expect(series.read().operations).toHaveLength(BUCKET_SERIES_MAX + 1);
  dropped = "b0";
  for (let i = 0; i < 2; i++) expect(series.read().totals.read.count).toBe(2 * BUCKET_SERIES_MAX);
  expect(["new", "newer"].map((name) => series.of("resp", "get", "read", name).bucket)).toEqual(["new", ""]);
});

test("a bound belongs to its bucket, and buckets are cumulative and in seconds", () => {
  const times = new Histogram();
  for (const ms of [1, 1.5, 60_000]) times.add(ms, 2);
  const text = encodeMetrics([{ name: "t", help: "", samples: [[{}, times.read()]] }], "prometheus");
  expect(text).toContain('{le="0.0005"} 0\nt_bucket{le="0.001"} 2\nt_bucket{le="0.0025"} 4\n');
  expect(text).toEndWith('{le="10.0"} 4\nt_bucket{le="+Inf"} 6\nt_sum 120.005\nt_count 6\n');
});

test("OpenMetrics is served to those who prefer it", async () => {
  await using node = await serveNode({ shards: 2 });
  const text = await node.metrics({ headers: { accept: "application/openmetrics-text;q=0.7,text/plain;q=0.5" } });
  expect(text).toContain("# TYPE envelopedb_turns counter\nenvelopedb_turns_total ");
  expect(text).toEndWith("\n# EOF\n");
  for (const accept of [
    "",
    "*/*",
    "application/openmetrics-text;q=0",
    "text/plain, application/openmetrics-text;q=0.5",
  ]) {
    expect(acceptedFormat(accept)).toBe("prometheus");
  }
});

test(`runs are found under any request ids (seed ${seed})`, () => {
  const random = new Random(seed);
  const [runs, model] = [new RunsById(), new Map<number, TimedRun>()];
  for (let step = 0; step < 2000; step++) {
    const id = random.below(40) + random.below(4) * 2 ** 30;
    expect(runs.take(id)).toBe(model.get(id) ?? null);
    if (!model.delete(id)) runs.add(id, model.set(id, new TimedRun()).get(id));
  }
});

longTest("INFO and the metrics have every part of the memory, and a write shows in the memtables", async () => {
  await using node = await serveNode({ shards: 2 });
  const partsInInfo = async (): Promise<Record<string, number>> => {
    // `mem_clients_normal` is Redis's name for a part that has its own line too.
    const fields = String(await node.say("INFO", "memory")).matchAll(/mem_(?!clients_normal)(\w+):(\d+)/g);
    const partOf = (name: string): string => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
    return Object.fromEntries(fields.map(([, name, byteCount]) => [partOf(name), Number(byteCount)]));
  };
  const before = await partsInInfo();
  expect(Object.keys(before).sort()).toEqual(Object.keys(MEMORY_PARTS).sort());
  await node.say("SET", "long", "v".repeat(4_000_000));
  await until(async () => (await partsInInfo()).memtables > before.memtables + 3_000_000);
  const metrics = await node.metrics();
  expect(total(metrics, "memory_bytes", { purpose: "memtables" })).toBeGreaterThan(before.memtables + 3_000_000);
  expect(total(metrics, "memory_bytes", {})).toBeGreaterThanOrEqual(total(metrics, "memory_anonymous_bytes", {}));
  expect(total(metrics, "pool_bytes", {})).toBeGreaterThan(0);
});

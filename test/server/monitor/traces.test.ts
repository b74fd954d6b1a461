/** Trace contexts of clients become spans at a collector, and a bad context or collector disturbs no client. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { parseTraceContext } from "../../../src/core/reports/trace-context.ts";
import { RealClock } from "../../../src/env/real-clock.ts";
import { QUEUED_OPERATIONS_MAX, SpanExport } from "../../../src/server/monitor/span-export.ts";
import { serveNode, until } from "./served-node.ts";
import { longTest } from "../../scale.ts";

const PARENT = "00f067aa0ba902b7";
const context = (digit: string, flags = "01") => ({ traceparent: `00-${digit.repeat(32)}-${PARENT}-${flags}` });

function startCollector(status: number, spans: object[] = []) {
  const take = async (request: Request) => {
    spans.push(...(await request.json()).resourceSpans[0].scopeSpans[0].spans);
    return Response.json({}, { status });
  };
  return Bun.serve({ hostname: "127.0.0.1", port: 0, routes: { "/v1/traces": { POST: take } } });
}

test("sampled requests become a span with its stages, at the latest when the node stops", async () => {
  const spans = [];
  using collector = startCollector(200, spans);
  {
    await using node = await serveNode({}, { otlpEndpoint: collector.url.href });
    const client = await connect({ nodes: [node.client] });
    const bucket = client.bucket("0");
    await Promise.all([bucket.put("a", 1), bucket.put("private", "private", context("1")), bucket.put("b", 1)]);
    await bucket.increment("private", 1, context("2")).catch(String);
    await Array.fromAsync(bucket.scan(context("3")));
    await node.request("/v1/buckets/0/keys/private", { headers: { ...context("4"), tracestate: "a=b" } });
    expect(await bucket.get("a", context("5", "00"))).toBe(1);
    expect(await bucket.get("a", { traceparent: "nonsense" })).toBe(1);
    await client.close();
  }
  const servers = spans.filter(({ parentSpanId }) => parentSpanId === PARENT);
  expect(servers.map(({ traceId, name }) => `${traceId[0]} ${name}`)).toEqual([
    "1 put",
    "2 increment",
    "3 scan",
    "4 get",
  ]);
  const [put, increment, , get] = servers;
  expect([put.status, increment.status, get.traceState]).toEqual([{}, { code: 2, message: "NOT_AN_INTEGER" }, "a=b"]);
  const stages = spans.filter(({ parentSpanId }) => parentSpanId === put.spanId);
  expect(stages.map(({ name }) => name)).toEqual(expect.arrayContaining(["queue", "sync", "apply", "reply"]));
  const starts = stages.map((span) => span.startTimeUnixNano);
  expect([...starts, put.endTimeUnixNano]).toEqual([
    put.startTimeUnixNano,
    ...stages.map((span) => span.endTimeUnixNano),
  ]);
  expect(Math.abs(put.startTimeUnixNano / 1e6 - Date.now())).toBeLessThan(60_000);
  expect(JSON.stringify(spans)).not.toContain("private");
});

longTest("a collector's refusal is counted and logged", async () => {
  using collector = startCollector(503);
  await using node = await serveNode({}, { otlpEndpoint: `${collector.url.href}v1/traces` });
  expect((await node.request("/v1/settings", { headers: context("1") })).status).toBe(200);
  await until(async () => (await node.report("figures")).spans.dropped === 1);
  const event = (await node.report("events")).find(({ message }) => message === "spans could not be exported");
  expect(event.fields.why).toContain("503");
});

test("the queue for a silent collector is bounded", () => {
  const clock = Object.assign(new RealClock(), { after: () => ({ cancel() {} }) });
  const spans = new SpanExport({}, async () => null, clock, console);
  for (let i = 0; i < QUEUED_OPERATIONS_MAX + 7; i++) spans.add({}, null, {});
  expect(spans.counts.dropped).toBe(7);
});

test("only valid contexts are accepted, also those of later versions", () => {
  const { traceparent: good } = context("a");
  const bad = ["", good.toUpperCase(), `${good}-more`, `${good}\n`, good.slice(0, -1), `ff${good.slice(2)}`];
  for (const text of [...bad, context("0").traceparent, good.replace(PARENT, "0".repeat(16))]) {
    expect(parseTraceContext(text, ""), text).toBeNull();
  }
  expect(parseTraceContext(`01${good.slice(2)}-more`, "a=\n")).toMatchObject({ parentId: PARENT, state: "" });
});

test("a missing key is a result, and a failed call has the error that its client got", async () => {
  const spans = [];
  using collector = startCollector(200, spans);
  const statuses = [];
  {
    await using node = await serveNode({}, { otlpEndpoint: collector.url.href });
    for (const [method, path, more] of [
      ["GET", "0/keys/absent"],
      ["HEAD", "0/keys/absent"],
      ["PUT", "0/keys/absent", { "if-match": "*" }],
      ["GET", "absent/keys/k"],
    ]) {
      const headers = { ...context("1"), ...more };
      statuses.push((await node.request(`/v1/buckets/${path}`, { method, headers })).status);
    }
  }
  expect(statuses).toEqual([404, 404, 412, 404]);
  const servers = spans.filter(({ parentSpanId }) => parentSpanId === PARENT);
  expect(servers.map(({ status }) => status.message)).toEqual([undefined, undefined, "CONFLICT", "NO_BUCKET"]);
});

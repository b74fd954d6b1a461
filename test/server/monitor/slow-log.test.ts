/** The slow-operation log: what enters it, what it keeps of a command, and where the time went. */
import { expect, test } from "bun:test";
import { NOT_YET, stageMicros } from "../../../src/cluster/api/answer-times.ts";
import { SlowLog } from "../../../src/server/monitor/slow-log.ts";
import { longTest } from "../../scale.ts";
import { type ServedNode, serveNode, total, until } from "./served-node.ts";

test("SLOWLOG has Redis's entries, limits and settings, and no secrets", async () => {
  await using node = await serveNode({}, { debugCommands: true });
  const newest = async () => (await node.say("SLOWLOG", "GET", "1"))[0];
  await node.say("CLIENT", "SETNAME", "tester");
  await node.say("debug", "sleep", "0.03");
  const [, seconds, micros, ...rest] = await newest();
  expect(Math.abs(seconds - Date.now() / 1000)).toBeLessThan(60);
  expect(micros).toBeGreaterThan(25_000);
  expect(rest).toEqual([["debug", "sleep", "0.03"], expect.stringMatching(/^127\.0\.0\.1:\d+$/), "tester"]);

  await node.say("CONFIG", "SET", "slowlog-log-slower-than", "1", "slowlog-max-len", "3");
  await node.say("SET", "k".repeat(70), "private");
  expect((await newest())[3]).toEqual(["SET", `${"k".repeat(64)}... (6 more bytes)`, "... (1 more arguments)"]);

  await node.say("CONFIG", "SET", "slowlog-log-slower-than", "0");
  await node.say("DEL", "k".repeat(129), ...Array(31).fill("k"));
  expect((await newest())[3]).toEqual([
    "DEL",
    `${"k".repeat(128)}... (1 more bytes)`,
    ...Array(29).fill("k"),
    "... (2 more arguments)",
  ]);
  for (const line of [
    "AUTH hunter2",
    "HELLO 3 AUTH x hunter2",
    "CONFIG SET masterauth hunter2",
    "TOKEN REVOKE hunter2",
  ]) {
    const [name, ...words] = line.split(" ");
    await node.say(name, ...words).catch(String);
    expect((await newest())[3].join(" ")).toMatch(new RegExp(`^${name}(?!.*hunter2)`));
  }
  expect(await node.say("SLOWLOG", "LEN")).toBe(3);

  for (const threshold of ["-1", "60000000"]) {
    await node.say("CONFIG", "SET", "slowlog-log-slower-than", threshold);
    await node.say("SLOWLOG", "RESET");
    await node.say("SET", "k", "v");
    expect(await node.say("SLOWLOG", "GET", "-1")).toEqual([]);
  }
});

test("the stages of a real write add up to its time", async () => {
  await using node = await serveNode({}, { slowLogMicros: 0 });
  await node.say("INCR", "n");
  const [{ micros, stageMicros: stages, command }] = await node.report("slow");
  expect(command).toBe("INCR");
  for (const stage of ["queue", "sync", "apply", "reply"]) expect(stages[stage], stage).toBeGreaterThan(0);
  expect(Object.values(stages).reduce((sum, one) => sum + one)).toBe(micros);
});

test("a command whose client was cut off is logged too", async () => {
  await using node = await serveNode({}, { slowLogMicros: 1, debugCommands: true });
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port: Number(node.client.split(":")[1]),
    socket: { data() {} },
  });
  socket.write("DEBUG SLEEP 60\r\n");
  await until(async () => (await node.say("CLIENT", "LIST")).includes("cmd=debug"));
  socket.terminate();
  await until(async () => (await node.report("slow")).some(({ command }) => command.startsWith("DEBUG")));
});

const AS_CONSOLE = { "envelope-console": "1" };

/** The number of entries that one request leaves. */
async function entriesOf(
  node: ServedNode,
  path: string,
  headers = AS_CONSOLE,
  init: RequestInit = {},
): Promise<number> {
  await node.say("SLOWLOG", "RESET");
  const response = await node.request(`/v1/${path}`, { ...init, headers });
  expect([path, response.ok]).toEqual([path, true]);
  await response.text();
  return (await node.report("slow")).filter(({ protocol }) => protocol === "http").length;
}

test("the console's refreshes are only counted, and its header hides no read of a key and no change", async () => {
  await using node = await serveNode({}, { slowLogMicros: 0 });
  const counted = async () => total(await node.metrics(), "slow_operations_total");
  const before = await counted();
  await (await node.request("/v1/session", { headers: AS_CONSOLE })).text();
  expect(await counted()).toBeGreaterThan(before);
  for (const path of ["cluster/figures", "cluster/slow", "session", "buckets", "buckets/0/indexes"])
    expect([path, await entriesOf(node, path), await entriesOf(node, path, {})]).toEqual([path, 0, 1]);
  expect(await entriesOf(node, "buckets/0/keys/a", AS_CONSOLE, { method: "PUT", body: "1" })).toBe(1);
  expect(await entriesOf(node, "buckets/0/keys/a")).toBe(1);
  const json = { ...AS_CONSOLE, "content-type": "application/json" };
  expect(await entriesOf(node, "buckets", json, { method: "POST", body: '{"name":"b"}' })).toBe(1);
});

longTest("the console's header hides no command of a user without the right cluster", async () => {
  await using node = await serveNode({}, { slowLogMicros: 0 });
  await node.say("USER", "ADD", "root", "PASSWORD", "root-password", "ROLES", "admin,cluster");
  await node.say("AUTH", "root", "root-password");
  await node.say("USER", "ADD", "ann", "PASSWORD", "ann-password", "GRANT", "0", "*", "read");
  const headers = { ...AS_CONSOLE, authorization: `Basic ${btoa("ann:ann-password")}` };
  expect(await entriesOf(node, "cluster/figures", headers)).toBe(0);
  expect(await entriesOf(node, "buckets/0/indexes", headers)).toBe(1);
});

const ENTRY = { source: "entry", proposedMs: 12, syncedMs: 15, committedMs: 19, answeredMs: 24 } as const;

test.each([
  ["a write", ENTRY, [2, 3, 4, 5, 6]],
  ["a write that the others committed first", { ...ENTRY, syncedMs: NOT_YET }, [2, 0, 7, 5, 6]],
  ["a reply behind an earlier write", { ...ENTRY, proposedMs: 5 }, [0, 5, 4, 5, 6]],
  ["a forwarded operation", { source: "leader", answeredMs: 24 }, [1, 0, 13, 0, 6]],
  ["a local read", null, [1, 0, 0, 19, 0]],
])("the stages of %s", (_, times, expected) => {
  expect(Object.values(stageMicros(10, 11, times, 30))).toEqual(expected.map((ms) => ms * 1000));
});

test("when everything is slow all are counted, and 128 a second and outliers get an entry", () => {
  const log = new SlowLog();
  log.configure(1, 10_000);
  const admitted = Array.from({ length: 4000 }, (_, i) => log.admits(1, 20, i / 2)).filter(Boolean);
  expect([log.slowCount, admitted.length]).toEqual([4000, 256]);
  expect([39, 40, 40].map((ms) => log.admits(1, ms, 1999.9))).toEqual([false, true, false]);
});

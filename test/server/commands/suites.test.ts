/** What clients and foreign test suites send before they begin. */
import { afterAll, expect, test } from "bun:test";
import { command, exchange, startPort } from "../started-port.ts";

const server = startPort();
afterAll(() => server.stop());

const ask = (line) => exchange(server.port, command(...line.split(" ")));

test.each([
  ["SCRIPT FLUSH", "+OK\r\n"],
  ["SCRIPT EXISTS a b", "*2\r\n:0\r\n:0\r\n"],
  ["SCRIPT FLUSH NEVER", "-ERR SCRIPT FLUSH only support SYNC|ASYNC option\r\n"],
  ["FUNCTION FLUSH NEVER", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option\r\n"],
  ["SAVE", "+OK\r\n"],
  ["BGSAVE", "+Background saving started\r\n"],
  ["CONFIG SET maxmemory 0 save 3600 appendonly yes hz 50", "+OK\r\n"],
])("%s", async (line, reply) => {
  expect(await ask(line)).toBe(reply);
});

test("tuning that is accepted is told again; what would be a lie is refused by name", async () => {
  await ask("CONFIG SET hz 60");
  expect(await ask("CONFIG GET hz")).toBe("*2\r\n$2\r\nhz\r\n$2\r\n60\r\n");
  expect(await ask("CONFIG SET appendonly no")).toContain("'appendonly'");
  expect(await ask("CONFIG SET maxmemory plenty")).toContain("'maxmemory'");
  expect(await ask("CONFIG GET maxmemory")).toEndWith("$1\r\n0\r\n");
});

test("a save is as recent as the last answer", async () => {
  const before = Math.floor(Date.now() / 1000);
  expect(Number(/\d+/.exec(await ask("LASTSAVE"))[0])).toBeGreaterThanOrEqual(before);
});

test("INFO says that there is no cluster mode, and each field once", async () => {
  const text = await ask("INFO everything");
  expect(text).toContain("cluster_enabled:0\r\n");
  expect(text).toContain("connected_slaves:0\r\n");
  const names = [...text.matchAll(/^(\w+):/gm)].map(([, name]) => name).filter((name) => name !== "module");
  expect(text.match(/^module:name=\w+/gm)).toEqual(["module:name=search", "module:name=ReJSON"]);
  expect(names).toEqual([...new Set(names)]);
});

/** A bucket can have the number that clients select when they connect; and what HELP says of the commands of this server. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { PromptSession } from "../../../src/cli/prompt/prompt-session.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { exchange, type StartedPort, startPort } from "../started-port.ts";

let server: StartedPort;
beforeEach(() => {
  server = startPort();
});
afterEach(() => server.stop());

function say(...lines: readonly string[]): Promise<string> {
  return exchange(server.port, lines.map((line) => `${line}\r\n`).join(""));
}

test("SELECT chooses the bucket that has the number, in every new connection", async () => {
  expect(await say("BUCKET CREATE orders", "BUCKET NUMBER orders 3")).toBe("+OK\r\n+OK\r\n");
  expect(await say("SELECT 3", "SET k v", "USE 3", "GET k", "SELECT 4", "GET k")).toBe(
    "+OK\r\n+OK\r\n+OK\r\n$-1\r\n+OK\r\n$-1\r\n",
  );
  expect(await say("USE orders", "GET k")).toBe("+OK\r\n$1\r\nv\r\n");
  expect(await say("BUCKET NUMBER 3 3", "SELECT 3", "GET k")).toBe("+OK\r\n+OK\r\n$-1\r\n");
});

test("a number belongs to one bucket, which has to be there", async () => {
  expect(await say("BUCKET CREATE a", "BUCKET CREATE b", "BUCKET NUMBER a 5", "BUCKET NUMBER b 5")).not.toContain("-");
  expect(await say("SELECT 5", "SET k v", "USE b", "GET k")).toBe("+OK\r\n+OK\r\n+OK\r\n$1\r\nv\r\n");
  expect(await say("BUCKET NUMBER none 5")).toStartWith("-ERR no such bucket");
  for (const number of ["0", "16", "x"]) {
    expect(await say(`BUCKET NUMBER a ${number}`)).toBe("-ERR the number of a bucket is 1 to 15\r\n");
  }
});

test("the prompt selects the number again after a reconnection", async () => {
  await say("BUCKET CREATE orders", "BUCKET NUMBER orders 3", "USE orders", "SET k v");
  const session = await PromptSession.open(parseTargets(`127.0.0.1:${server.port}`), null, true);
  expect((await session.run("SELECT 3"))?.failed).toBe(false);
  for (const connection of server.clientPort.connections()) connection.abort("test");
  let outcome = await session.run("GET k");
  for (let tries = 0; outcome?.failed === true && tries < 100; tries++) outcome = await session.run("GET k");
  expect(Buffer.from(outcome!.output).toString()).toBe("v");
  session.close();
});

test.each(["BUCKET", "MEMBER", "USER", "TOKEN", "READ"])("%s HELP lists its subcommands", async (name) => {
  const help = await say(`${name} HELP`);
  expect(help).toContain(`+${name} <subcommand>`);
  const entry = server.clientPort.commands.entries.find((one) => one.name === name.toLowerCase());
  expect(entry?.subcommands.length).toBeGreaterThan(2);
  for (const one of entry?.subcommands ?? []) expect(help).toContain(`+${one.name.toUpperCase()}`);
});

test("INFO and CLIENT INFO show a bucket under its number", async () => {
  await say("BUCKET CREATE orders", "BUCKET NUMBER orders 3", "SELECT 3", "SET k v");
  expect(await say("INFO keyspace")).toContain("db3:keys=1,");
  expect(await say("SELECT 3", "CLIENT INFO")).toContain(" db=3 ");
});

test("ROLE has the HELP that its errors point to", async () => {
  expect(await say("ROLE nonsense")).toContain("Try ROLE HELP");
  expect(await say("ROLE HELP")).toContain("+DEL <name> [FORCE]");
});

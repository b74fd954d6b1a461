/** A command that repeats the one before it in a pipeline skips checks. It must still be refused like any other. */
import { afterEach, expect, test } from "bun:test";
import { OUT_OF_MEMORY } from "../../../src/server/command-api/texts.ts";
import { startClosedPort } from "../access/closed-port.ts";
import { exchange, RawClient, type StartedPort, startPort } from "../started-port.ts";
import { until } from "../../until.ts";

let started: StartedPort;
afterEach(() => started.stop());

async function repliesTo(...lines: string[]): Promise<string[]> {
  return (await exchange(started.port, `${lines.join("\r\n")}\r\n`)).split("\r\n").slice(0, -1);
}

test("each repetition needs the right to its own key", async () => {
  ({ started } = startClosedPort());
  const replies = await repliesTo("AUTH ann ann-secret", "SET ann:1 v", "SET bob:1 v", "SET ann:2 v", "GET bob:1");
  expect(replies).toEqual(["+OK", "+OK", expect.stringMatching(/^-NOPERM/), "+OK", "$-1"]);
});

test("its name, arguments and keys are checked", async () => {
  started = startPort({ keyBytesMax: 20 });
  const refused = ["GET", "GET a b", "GETS a", "GE a", "GOT a", `GET ${"k".repeat(21)}`];
  const replies = await repliesTo(...refused.flatMap((line) => ["get a", line]));
  expect(replies.filter((_, i) => i % 2 === 0)).toEqual(refused.map(() => "$-1"));
  const causes = replies.filter((_, i) => i % 2 === 1).map((reply) => reply.split(" ")[1]);
  expect(causes).toEqual(["wrong", "wrong", "unknown", "unknown", "unknown", "key"]);
});

test("it is checked in full after a stall", async () => {
  started = startPort({ requestsInflightMax: 2 });
  const { coordinator, clientPort } = started;
  coordinator.holding = true;
  const client = await RawClient.open(started.port);
  client.send("SET a 1\r\nSET a 2\r\nSET a 3\r\n");
  await until(() => coordinator.heldCount === 2, 1);
  clientPort.maxMemoryBytes = 1;
  coordinator.holding = false;
  coordinator.deliverAll();
  expect(await client.untilBytes(11)).toStartWith("+OK\r\n+OK\r\n-");
  expect(await client.until("'.\r\n")).toEndWith(`-${OUT_OF_MEMORY}\r\n`);
  client.close();
});

test("CLIENT REPLY SKIP and MULTI end a run of repetitions", async () => {
  started = startPort();
  expect(await repliesTo("INCR n", "CLIENT REPLY SKIP", "INCR n", "INCR n", "INCR n")).toEqual([":1", ":3", ":4"]);
  expect(await repliesTo("INCR n", "MULTI", "INCR n", "INCR n", "DISCARD")).toEqual([
    ":5",
    "+OK",
    "+QUEUED",
    "+QUEUED",
    "+OK",
  ]);
});

/** While requests take too much memory, long ones arrive in turn, and every client is answered. */
import { expect, test } from "bun:test";
import { LongRequests } from "../../../src/server/port/long-requests.ts";
import { until } from "../../until.ts";
import { command, exchange, RawClient, startPort } from "../started-port.ts";

const KIB = 1024;

function crowded() {
  const state = { heldBytes: 2, isCongested: false, timers: [], resumed: [] };
  const clock = { after: (_, run) => state.timers.push(run) };
  const requests = new LongRequests(
    clock,
    () => state.heldBytes,
    () => state.isCongested,
  );
  requests.bytesMax = 1;
  const senders = ["a", "b", "c"].map((name) => ({ readOn: () => state.resumed.push(name) }));
  expect(senders.map((sender) => requests.admits(sender, KIB))).toEqual([true, false, false]);
  return { state, requests, senders, tick: () => state.timers.shift()() };
}

test("the next connection is read when a request is complete, and all are when there is room", () => {
  const { state, requests, senders, tick } = crowded();
  requests.ended(senders[0]);
  expect(state.resumed).toEqual(["b"]);
  expect(requests.admits(senders[0], KIB)).toBe(false);
  state.heldBytes = 0;
  tick();
  expect([state.resumed, state.timers]).toEqual([["b", "c", "a"], []]);
});

test("a connection whose request is completed during its pause is read again", () => {
  const { state, requests, senders } = crowded();
  requests.ended(senders[2]);
  expect(state.resumed).toEqual(["c"]);
});

test("a slow client loses its sole turn, but neither a fast one nor one that waits for the node does", () => {
  const { state, requests, senders, tick } = crowded();
  requests.admits(senders[0], 1024 * KIB);
  tick();
  state.isCongested = true;
  tick();
  expect(state.resumed).toEqual([]);
  state.isCongested = false;
  tick();
  expect(state.resumed).toEqual(["b"]);
});

test("a port reads one long request at a time, answers short ones meanwhile, and finally all", async () => {
  const server = startPort();
  const { memory } = server.clientPort;
  // Without a timer, no client counts as slow.
  const longRequests = new LongRequests(
    { after: () => null },
    () => memory.requestBytes,
    () => false,
  );
  Object.assign(server.clientPort, { longRequests });
  longRequests.bytesMax = 1;
  const request = command("EXISTS", "k".repeat(60 * KIB), ...Array(63).fill("k".repeat(60 * KIB)));
  const clients = await Promise.all(Array.from({ length: 9 }, () => RawClient.open(server.port)));
  try {
    const [stuck, ...others] = clients;
    stuck.send(request.subarray(0, 100 * KIB));
    await until(() => memory.requestBytes >= 100 * KIB);
    let peakBytes = 0;
    const admits = longRequests.admits.bind(longRequests);
    const refused = new Set();
    longRequests.admits = (sender, byteCount) => {
      peakBytes = Math.max(peakBytes, memory.requestBytes);
      return admits(sender, byteCount) || !refused.add(sender);
    };
    const answers = Promise.all(others.map((client) => client.send(request).until("\r\n")));
    await until(() => refused.size === others.length);
    expect(await exchange(server.port, command("PING"))).toBe("+PONG\r\n");
    stuck.send(request.subarray(100 * KIB));
    expect(new Set([...(await answers), await stuck.until("\r\n")])).toEqual(new Set([":0\r\n"]));
    expect(peakBytes).toBeLessThan((others.length * request.length) / 2);
  } finally {
    for (const client of clients) client.close();
    server.stop();
  }
});

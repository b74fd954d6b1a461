/** The ports of a stopping node, over a coordinator whose answers the test holds back, and a clock that it moves. */
import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { inKeyOrder } from "../../../src/cluster/api/key-order.ts";
import { NodeClients } from "../../../src/cluster/node-clients.ts";
import { RealNetwork } from "../../../src/env/network/real-network.ts";
import { RealClock } from "../../../src/env/real-clock.ts";
import { HttpPort } from "../../../src/server/http-port.ts";
import { Drain, DRAIN_MS_MAX } from "../../../src/server/port/drain.ts";
import { BinaryClient, operation } from "../binary/binary-client.ts";
import { requester, until } from "../http/served.ts";
import { RawClient, startPort } from "../started-port.ts";
import { HTTP_MODULES } from "../../../src/node/http-modules.ts";

const endings: (() => void)[] = [];
afterEach(() => {
  for (const end of endings.splice(0)) end();
});

function start() {
  const { coordinator, clientPort, port, stop } = startPort();
  const real = new RealClock();
  const http = new HttpPort({ port: clientPort, settings: { hosts: [], corsOrigins: [] } }, HTTP_MODULES);
  const listener = new RealNetwork(real).listen("127.0.0.1:0", (socket) => http.accept(socket));
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, after: (ms, run) => real.after(ms, run) };
  const drain = new Drain(clock, () => false);
  endings.push(() => {
    clock.nowMs = Number.POSITIVE_INFINITY;
    listener.close();
    http.end();
    stop();
  });
  coordinator.holding = true;
  const held = (count: number) => until(() => coordinator.heldCount === count);
  const answer = () => drain.answer([clientPort, http]);
  return { coordinator, clientPort, port, http, httpPort: listener.port, clock, drain, held, answer };
}

test("commands that have arrived are answered, and later ones do not run", async () => {
  const { coordinator, clientPort, port, held, answer } = start();
  const client = await RawClient.open(port);
  // SAVE waits for the answer before it, and so does the command behind it.
  client.send("INCR n\r\nSAVE\r\nINCR n\r\n");
  await held(1);
  const answered = answer();
  client.send("INCR n\r\n");
  await Bun.sleep(20);
  expect(clientPort.isDrained).toBe(false);
  coordinator.holding = false;
  coordinator.deliverAll();
  await answered;
  expect(await client.untilClosed()).toBe(":1\r\n+OK\r\n:2\r\n");
  expect(clientPort.commandCount).toBe(3);
});

test("a long pipeline of transactions that wait for each other is not begun as a whole", async () => {
  const { coordinator, clientPort, port, held } = start();
  const connection = { keyOrder: null };
  const ends = [];
  const { write } = coordinator;
  coordinator.write = (...args) => {
    inKeyOrder(connection, [Uint8Array.of(1)], (done) => ends.push(done));
    write.apply(coordinator, args);
  };
  coordinator.queuedCount = () => NodeClients.prototype.queuedCount(connection);
  const client = await RawClient.open(port);
  client.send("INCR n\r\n".repeat(200));
  await held(65);
  expect(clientPort.commandCount).toBe(65);
  ends.shift()();
  coordinator.deliverAll();
  await until(() => clientPort.commandCount === 66);
});

test("a request of REST whose body is still arriving is executed, and the next one of its connection is not", async () => {
  const { coordinator, http, httpPort, answer } = start();
  coordinator.holding = false;
  const head = "PUT /v1/buckets/0/keys/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n";
  const client = await RawClient.open(httpPort);
  client.send(`${head}a`);
  await until(() => !http.isDrained);
  const answered = answer();
  client.send(`b${head}cd`);
  await answered;
  expect((await client.untilClosed()).match(/HTTP\/1.1 \d|connection: close/g)).toEqual([
    "HTTP/1.1 2",
    "connection: close",
  ]);
});

test("at the deadline, what has begun is unknown on every port, and late results change nothing", async () => {
  const { coordinator, port, httpPort, clock, held, answer } = start();
  const [plain, multi, typed] = [await RawClient.open(port), await RawClient.open(port), await BinaryClient.open(port)];
  plain.send("INCR n\r\nPING\r\nINCR n\r\nSAVE\r\nINCR n\r\n");
  multi.send("MULTI\r\nINCR m\r\nEXEC\r\n");
  const write = typed.call(operation({ type: "increment", key: Buffer.from("b"), by: 1n }));
  const rest = requester(`127.0.0.1:${httpPort}`)("POST /v1/buckets/0/keys/r/increment", {});
  await held(5);
  const answered = answer();
  clock.nowMs = DRAIN_MS_MAX;
  await answered;
  coordinator.deliverAll();
  const words = async (client: RawClient) => (await client.untilClosed()).match(/^\S+/gm);
  expect(await words(plain)).toEqual(["-UNKNOWN", "+PONG", "-UNKNOWN"]);
  expect(await words(multi)).toEqual(["+OK", "+QUEUED", "-UNKNOWN"]);
  expect(await write).toMatchObject({ code: "UNKNOWN_OUTCOME", retry: "unknown" });
  expect((await rest).json.error).toMatchObject({ code: "UNKNOWN_OUTCOME", retry: "unknown" });
});

test("the process stays until a client has closed its side, or until its time is up", async () => {
  for (const doesClose of [true, false]) {
    const { clientPort, port, clock, drain, answer } = start();
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).resume();
    endings.push(() => socket.destroy());
    await until(() => clientPort.connectionCount === 1);
    await Promise.all([answer(), once(socket, "end")]);
    const lingered = drain.linger("member").then(() => "over");
    socket.write("PING\r\n");
    expect(await Promise.race([lingered, Bun.sleep(20)])).toBeUndefined();
    if (doesClose) socket.end();
    else clock.nowMs = DRAIN_MS_MAX;
    expect(await lingered).toBe("over");
  }
});

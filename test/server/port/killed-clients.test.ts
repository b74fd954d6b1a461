/** How a connection ends for the client that is not to stay: pools replace one that has ended, and report one that was reset. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { exchange, RawClient, startPort } from "../started-port.ts";

const server = startPort();
afterAll(() => server.stop());

async function open(firstLine) {
  const socket = connect(server.port, "127.0.0.1");
  const ending = new Promise((resolve) => {
    socket.once("end", () => resolve("end"));
    socket.once("error", ({ code }) => resolve(code));
  });
  socket.write(`CLIENT ID\r\n${firstLine}`);
  const [bytes] = await once(socket, "data");
  return { socket, ending, id: /:(\d+)/.exec(bytes.toString())[1] };
}

test("an idle client that is killed reads the end of its stream", async () => {
  const { ending, id } = await open("");
  expect(await exchange(server.port, `CLIENT KILL ID ${id}\r\n`)).toBe(":1\r\n");
  expect(await ending).toBe("end");
  expect(await exchange(server.port, `CLIENT KILL ID ${id}\r\n`)).toBe(":0\r\n");
});

test("one in the middle of a request is cut off", async () => {
  const { ending, id } = await open("*2\r\n$3\r\nGET");
  expect(await exchange(server.port, `CLIENT KILL ID ${id}\r\n`)).toBe(":1\r\n");
  expect(await ending).toBe("ECONNRESET");
});

test("a connection that has ended sends nothing when the port flushes it at the end of the turn", async () => {
  const own = startPort();
  const client = await RawClient.open(own.port);
  await client.send("PING\r\n").until("PONG");
  const connection = own.clientPort.connections()[0]!;
  connection.abort("killed");
  const send = spyOn(connection, "sendReplies");
  connection.flush();
  client.close();
  own.stop();
  expect(send).not.toHaveBeenCalled();
});

/** Commands that come through a pipe reach the server as the bytes that were written, one a line. */
import { expect, test } from "bun:test";
import { command, RawClient, startPort } from "../../server/started-port.ts";
import { runMain } from "../run-main.ts";

test("a line ends with LF, with or without CR, and nothing else ends it or is changed", async () => {
  const server = startPort();
  const values: readonly Buffer[] = [
    Buffer.from("before\u2029SET stolen 1"),
    Buffer.from("before\u2028SET stolen 1"),
    Buffer.from("before\u0085SET stolen 1"),
    Buffer.from("before\rSET stolen 1"),
    Buffer.from("before\v\f\x1c\x1d\x1eSET stolen 1"),
    Buffer.from([0x62, 0xff, 0xfe, 0xc3, 0x28, 0x80, 0x00, 0x61]),
    Buffer.from("\ufeffmark"),
  ];
  const lines = values.map((value, i) =>
    Buffer.concat([Buffer.from(`SET k${i} "`), value, Buffer.from(i % 2 === 0 ? '"\n' : '"\r\n')]),
  );
  // The last line needs no end.
  const input = Buffer.concat([...lines, Buffer.from("DBSIZE")]);
  const run = await runMain(["cli", "--target", `127.0.0.1:${server.port}`], input);
  expect(run).toEqual({ code: 0, out: `${"OK\n".repeat(values.length)}${values.length}\n`, err: "" });
  const client = await RawClient.open(server.port);
  const expected = Buffer.concat(
    values.flatMap((value) => [Buffer.from(`$${value.length}\r\n`), value, Buffer.from("\r\n")]),
  );
  client.send(Buffer.concat(values.map((_, i) => command("GET", `k${i}`))));
  await client.untilBytes(expected.length);
  expect(client.received.toString("hex")).toBe(expected.toString("hex"));
  client.close();
  server.stop();
});

/** The floor is a fair limit only if it waits for a majority, and answers each SET once. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { startFloor } from "../../bench/support/servers.ts";

const SET = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$12\r\n*3\r\n$3\r\nSET\r\r\n";
const PING = "*1\r\n$4\r\nPING\r\n";
const REFUSAL = "-ERR the floor knows only SET\r\n";

test("the floor answers SETs, however they are cut, only after a follower has them", async () => {
  using floor = await startFloor();
  const [, ...followers] = floor.pids;
  for (const pid of followers) process.kill(pid, "SIGSTOP");
  const socket = connect({ host: "127.0.0.1", port: floor.ports[0]!, noDelay: true }).setEncoding("latin1");
  using _ = { [Symbol.dispose]: () => void socket.destroy() };
  let replies = "";
  socket.on("data", (text) => {
    replies += text;
  });
  const untilLength = async (length: number): Promise<void> => {
    while (replies.length < length) await Bun.sleep(5);
  };
  for (const piece of [...SET, SET + SET + PING]) {
    socket.write(piece);
    await Bun.sleep(1);
  }
  await untilLength(REFUSAL.length);
  await Bun.sleep(200);
  expect(replies).toBe(REFUSAL);
  process.kill(followers[0]!, "SIGCONT");
  const all = REFUSAL + "+OK\r\n".repeat(3);
  await untilLength(all.length);
  expect(replies).toBe(all);
}, 60_000);

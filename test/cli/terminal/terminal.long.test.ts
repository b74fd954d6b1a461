/** `cli` on a terminal: the question before it creates a bucket, the greeting, help and the history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { startPort } from "../../server/started-port.ts";
import { temporaryDirectory } from "../run-main.ts";

const MAIN = join(import.meta.dir, "../../../src/main.ts");

/** Returns the terminal's output and the exit code. Each text of `typed` is typed after the text before it has appeared. */
async function converse(
  port: number,
  typed: readonly (readonly [after: string, text: string])[],
  home = "/nonexistent",
) {
  const waiting = [...typed];
  let shown = "";
  const child = Bun.spawn([process.execPath, MAIN, "cli", "-t", `127.0.0.1:${port}`, "--bucket", "orderz"], {
    env: { ...process.env, HOME: home },
    terminal: {
      data(terminal, bytes) {
        shown += Buffer.from(bytes).toString();
        const next = waiting[0];
        if (next === undefined || !shown.includes(next[0])) return;
        waiting.shift();
        terminal.write(next[1]);
      },
    },
  });
  return { code: await child.exited, shown };
}

test("no leaves everything as it is, yes creates the bucket and goes on", async () => {
  const server = startPort();
  const isThere = (): boolean => server.coordinator.buckets.list().some(({ name }) => name === "orderz");
  const refused = await converse(server.port, [["[y/N]", "n\r"]]);
  expect(refused.shown).toContain("There is no bucket orderz. Create it?");
  expect([refused.code, isThere()]).toEqual([1, false]);
  const accepted = await converse(server.port, [
    ["[y/N]", "y\r"],
    ["[orderz]> ", "exit\r"],
  ]);
  expect([accepted.code, isThere()]).toEqual([0, true]);
  server.stop();
});

test("the prompt greets, explains commands, and keeps passwords out of its history", async () => {
  using home = temporaryDirectory();
  const server = startPort();
  const typed = [
    ["[y/N]", "y\r"],
    ["[orderz]> ", "help get\r"],
    ["GET: The value of a key", "CONFIG SET requirepass secret extra\r"],
    ["(error)", "exit\r"],
  ] as const;
  const { shown } = await converse(server.port, typed, home.path);
  server.stop();
  expect(shown).toContain("GET <key>");
  expect(shown).toContain("Type a command, help for a list");
  expect(await Bun.file(join(home.path, ".envelopedb_history")).text()).toBe("help get\n");
});

import { expect, test } from "bun:test";
import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import type { ReadStream } from "node:tty";
import { asTyped, TerminalInput } from "../../../src/cli/prompt/prompt.ts";

test("a line separator within a pasted value ends no line, however the terminal cuts its bytes", async () => {
  const terminal = new PassThrough();
  const input = new TerminalInput(terminal as unknown as ReadStream);
  const lines: string[] = [];
  const reader = createInterface({ input, output: new PassThrough(), terminal: false });
  reader.on("line", (line) => lines.push(asTyped(line)));
  const typed = 'SET a "x\u2029SET stolen 1\u2028 é"';
  for (const byte of Buffer.from(`${typed}\nPING\n`)) terminal.write(Uint8Array.of(byte));
  while (lines.length < 2) await Bun.sleep(1);
  input.release();
  reader.close();
  expect(lines).toEqual([typed, "PING"]);
});

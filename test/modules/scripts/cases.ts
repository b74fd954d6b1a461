/** Sends the scripts of cases.lua to a server, each in RESP2 and RESP3 and over an empty database. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeStep } from "../../process/differential/step.ts";
import { WireClient } from "../../process/differential/wire-client.ts";

export const RECORDED_PATH = join(import.meta.dir, "replies.golden.json");
const LINES = readFileSync(join(import.meta.dir, "cases.lua"), "utf8")
  .trim()
  .split("\n");
export const CASES = [
  ...LINES.filter((line) => !line.startsWith("--")),
  "local s = [[\r\na\r\n]]\n--[[\n]]\nlocal function f()\n error(s, 2)\nend\nf()",
  "do\nlocal t = {\n1\nend",
  "#!lua flags=no-writes\nreturn redis.call('del', 'a')",
  "#!lua flags=what\nreturn 1",
  "#!python\nreturn 1",
];

/** For each script its reply, and that in RESP3 if it is another. */
export async function repliesOf(port: number): Promise<string[][]> {
  const client = await WireClient.open(port);
  const send = async (...words: string[]): Promise<string> => {
    const request = encodeStep({ protocol: 2, form: "multibulk", args: words.map(utf8) });
    const reply = await client.exchange(Buffer.concat([request, utf8("ECHO the-end\r\n")]), "$7\r\nthe-end\r\n");
    return Buffer.from(reply).toString("latin1");
  };
  const replies = CASES.map(() => new Set<string>());
  for (const version of ["2", "3"]) {
    await send("HELLO", version);
    for (const [i, script] of CASES.entries()) {
      if (script.includes("redis.call")) await send("FLUSHDB");
      replies[i].add(await send("EVAL", script, "2", "a", "b", "1", "two"));
    }
  }
  client.close();
  return replies.map((both) => [...both]);
}

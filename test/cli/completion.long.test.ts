import { expect, test } from "bun:test";
import { settingDocs } from "../../src/node/config.ts";
import { readableLine } from "../../src/core/text/log-line.ts";
import { formatReply } from "../../src/cli/prompt/reply-text.ts";
import { runMain } from "./run-main.ts";

const complete = async (...words) => (await runMain(["complete", "--", ...words])).out.trim().split("\n");

test("a shell is told what may come next", async () => {
  expect(await complete("cl")).toEqual(["cluster", "cli"]);
  expect(await complete("cluster", "st")).toEqual(["status"]);
  expect(await complete("import", "--form")).toEqual(["--format"]);
  expect(await complete("import", "--format", "")).toEqual(["jsonl", "json", "csv"]);
  expect(await complete("sim", "")).toContain("cluster");
});

test.each(["bash", "zsh", "fish"])("%s has a script that asks the program", async (shell) => {
  expect((await runMain(["completion", shell])).out).toContain("complete --");
});

test("-v is the version, and a misspelt command gets a suggestion", async () => {
  expect((await runMain(["-v"])).out).toBe((await runMain(["--version"])).out);
  expect((await runMain(["clustr"])).err).toContain("Did you mean cluster?");
});

test("the help of node has its settings in groups, none lost", async () => {
  const docs = settingDocs();
  expect(docs.find(({ name }) => name === "client")?.topic).toBe("The node and its addresses");
  const { out } = await runMain(["node", "--help"]);
  expect(out.indexOf("Users and certificates:")).toBeLessThan(out.indexOf("--initial-user "));
  for (const { flag } of docs) expect(out).toContain(`${flag} <value>`);
});

test("a log line is readable on a terminal", () => {
  const line = '{"level":40,"time":1700000000123,"node":"n1","shard":0,"why":"a\\u202eb","msg":"slow disk"}\n';
  expect(readableLine(line)).toBe("22:13:20.123 WARN slow disk shard=0 why=a\\u{202e}b\n");
});

test("JSON is shown as it is, other text in quotes", () => {
  const bytes = (text) => formatReply({ kind: "bytes", bytes: Buffer.from(text) });
  expect(bytes('{"name":"Zoë \\"x\\""}')).toBe('{"name":"Zoë \\"x\\""}');
  expect(bytes('say "hi"')).toBe('"say \\"hi\\""');
  expect(bytes("{not json")).toBe('"{not json"');
});

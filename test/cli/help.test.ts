/** The lists of commands, and the line of `cluster` about its leaders. */
import { expect, test } from "bun:test";
import * as status from "../../src/cli/cluster/cluster-status.ts";
import { PromptSession } from "../../src/cli/prompt/prompt-session.ts";
import { targetList } from "../../src/cli/options.ts";
import { open } from "../../src/embedded.ts";
import { until } from "../until.ts";
import { cli } from "./import/served-database.ts";

test("--help puts every command into a group, and the common ones first", async () => {
  const { out } = await cli("--help");
  expect(out).not.toContain("Commands:");
  expect(out.match(/(?<=^ {2})[a-z]+/gm).slice(0, 5)).toEqual(["node", "cluster", "cli", "explore", "import"]);
});

test("the prompt's help groups the commands by task", async () => {
  await using database = await open(":memory:");
  const { client } = await database.serve({ client: "127.0.0.1:0" });
  const session = await PromptSession.open(targetList(client), null, false);
  await session.learnNames();
  const { output } = await session.help("");
  session.close();
  expect(output).toMatch(/^Values and counters:\n {2}SET .*\nBuckets:\n[^:]* USE .*\nHashes:\n {2}HSET /s);
  const listed = output.split("\n").flatMap((line) => (line.startsWith("  ") ? line.trim().split(" ") : []));
  expect(listed.sort()).toEqual(
    session
      .complete("")[0]
      .map((name) => name.trim())
      .sort(),
  );
});

test.each([
  [401, /need a login; set ENVELOPEDB_USER/],
  [403, /need a login; set ENVELOPEDB_USER/],
  [500, /no node answers$/],
])("the line about the leaders explains the HTTP status %d", async (code, line) => {
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({}, { status: code }) });
  const describe = async () => status.describeLeaders(await status.shardLeaders([`127.0.0.1:${server.port}`], null));
  await until(async () => line.test(await describe()));
});

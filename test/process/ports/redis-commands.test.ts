/** Compares our tables of Redis 7.0's commands with a real server of that version, if one is installed. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { detailsOf } from "../../../src/server/commands/connection/command.ts";
import { commandTable } from "../../../src/server/commands.ts";
import groups from "../../docs/redis-7.0-commands.json" with { type: "json" };
import { REDIS_SERVER, startRedis } from "../differential/redis-process.ts";
import { PORT_MODULES } from "../../../src/node/port-modules.ts";

const version = REDIS_SERVER === null ? "" : Bun.spawnSync([REDIS_SERVER, "--version"]).stdout.toString();
const isThere = version.includes("v=7.0.");

let server;
let client;

beforeAll(async () => {
  if (!isThere) return;
  server = await startRedis();
  client = new Redis({ host: "127.0.0.1", port: server.port });
});

afterAll(async () => {
  client?.disconnect();
  await server?.stop();
});

test.skipIf(!isThere)("the list of its commands, by group (redis-server 7.0 must be installed)", async () => {
  const names = await client.call("COMMAND", "LIST");
  const docs = await client.call("COMMAND", "DOCS");
  const found = {};
  for (let at = 0; at < docs.length; at += 2) {
    const fields = docs[at + 1];
    const group = fields[fields.indexOf("group") + 1];
    found[group] = [...(found[group] ?? []), ...names.filter((name) => name.split("|")[0] === docs[at])];
  }
  const listed = Object.entries(groups).map(([group, text]) => [group, text.split(" ").sort()]);
  expect(Object.fromEntries(listed)).toEqual(
    Object.fromEntries(Object.entries(found).map(([group, all]) => [group, all.sort()])),
  );
});

test.skipIf(!isThere)("flags, categories and tips of the commands that are here as well", async () => {
  const entries = commandTable(PORT_MODULES).entries.filter(({ name }) =>
    Object.values(groups).some((all) => all.split(" ").includes(name)),
  );
  const told = await client.call("COMMAND", "INFO", ...entries.map(({ name }) => name));
  expect(entries.length).toBeGreaterThan(80);
  for (const [at, entry] of entries.entries()) {
    const [name, , flags, , , , categories, tips, specs] = told[at];
    const own = detailsOf(entry);
    expect({ name, flags: own.flags.toSorted(), categories: own.categories.map((one) => `@${one}`).sort() }).toEqual({
      name,
      // Since 7.2, scripts may call blocking commands and WAIT.
      flags: flags.filter((flag) => flag !== "noscript" || !(flags.includes("blocking") || name === "wait")).toSorted(),
      categories: categories.toSorted(),
    });
    expect({ name, tips: own.tips.toSorted(), specs: own.keySpecs.length }).toEqual({
      name,
      tips: tips.toSorted(),
      specs: specs.length,
    });
  }
});

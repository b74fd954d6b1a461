import { expect, test } from "bun:test";
import { commandTable } from "../../../src/server/commands.ts";
import { serve } from "../../cli/import/served-database.ts";
import { PORT_MODULES } from "../../../src/node/port-modules.ts";

test("HELP lists the commands, and gives the syntax of each that takes arguments", async () => {
  await using server = await serve({ shards: 1 });
  expect((await server.ask("HELP")).join(" ").split(" ")).toContainValues(["SET", "BUCKET", "HELP"]);
  expect((await server.ask("help", "set"))[0]).toStartWith("SET <key> <value> [NX|XX|IFEQ");
  expect(await server.ask("HELP", "bucket", "drop")).toEqual([
    "BUCKET DROP <name> [FORCE] [CONFIRMED]",
    expect.any(String),
  ]);
  expect(await server.ask("HELP", "a\r\nb")).toStartWith("-ERR no such command");
  for (const { name, arity, subcommands } of commandTable(PORT_MODULES).entries) {
    if (subcommands.length > 0 || ["quit", "post", "host:"].includes(name)) continue;
    const words = (await server.ask("HELP", name))[0].split(" ").length;
    const fits = arity > 0 ? words === arity : words >= Math.max(2, -arity);
    expect({ name, fits }).toEqual({ name, fits: true });
  }
});

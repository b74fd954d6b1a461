/**
 * The tables of commands in redis.md: each command and subcommand of Redis 7.4 has one place there, and it is the right one.
 * redis-7.0-commands.json has their names by group, as COMMAND LIST and COMMAND DOCS tell them; test/process/ports/redis-commands.test.ts
 * compares it with a real server. LATER has the commands that 7.2 and 7.4 have added.
 */
import { expect, test } from "bun:test";
import { commandTable } from "../../src/server/commands.ts";
import { detailsOf } from "../../src/server/commands/connection/command.ts";
import { rowsUnder } from "./pages.ts";
import groups from "./redis-7.0-commands.json" with { type: "json" };
import { PORT_MODULES } from "../../src/node/port-modules.ts";

const PAGE = "docs/reference/redis.md";
const LATER = {
  cluster: "cluster|myshardid",
  connection: "client|no-touch client|setinfo",
  generic: "waitaof",
  hash: "hexpire hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl",
};
const redis = [groups, LATER]
  .flatMap(Object.entries)
  .flatMap(([group, names]) => names.split(" ").map((name) => ({ group, name })));
const groupOf = new Map(redis.map(({ group, name }) => [name, group]));
const entries = new Map(commandTable(PORT_MODULES).entries.map((entry) => [entry.name, entry]));

/** "CLIENT (ID, INFO), PING" is client|id, client|info and ping. */
function namesIn(cell) {
  return [...cell.matchAll(/([A-Z][\w-]*)(?: \(([^)]+)\))?/g)].flatMap(([, name, subcommands]) =>
    (subcommands?.split(", ") ?? [""]).map((sub) => `${name}${sub === "" ? "" : `|${sub}`}`.toLowerCase()),
  );
}

const inGroups = rowsUnder(PAGE, "group").flatMap(([group, there, absent]) => [
  ...namesIn(there).map((name) => ({ name, group, state: "there" })),
  ...namesIn(absent).map((name) => ({ name, group, state: "absent" })),
]);
const different = rowsUnder(PAGE, "different");
const listed = [
  ...inGroups,
  ...different.flatMap(([names]) => namesIn(names).map((name) => ({ name, state: "there" }))),
];

function isOnServer(name) {
  const [command, sub] = name.split("|");
  const entry = entries.get(command);
  return entry !== undefined && (sub === undefined || entry.subcommands.some((one) => one.name === sub));
}

test("every command of Redis 7.4 is listed once, with its subcommands, and no others are", () => {
  const names = listed.map(({ name }) => name);
  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
  expect(names.filter((name) => !groupOf.has(name))).toEqual([]);
  expect(inGroups.filter(({ name, group }) => groupOf.get(name) !== group)).toEqual([]);
  // A command without brackets stands for all its subcommands that are not named elsewhere.
  const isListed = (name) => names.includes(name) || names.includes(name.split("|")[0]);
  const isContainer = (name) => redis.some((other) => other.name.startsWith(`${name}|`));
  const missing = redis.filter(({ name }) => !isListed(name) && !isContainer(name) && !name.endsWith("|help"));
  expect(missing).toEqual([]);
  expect(redis.length).toBeGreaterThan(350);
});

test("what is marked as there or different is on the server, what is absent is not", () => {
  const stateOf = new Map(listed.map(({ name, state }) => [name, state]));
  const wrong = redis.filter(({ name }) => {
    const [command, sub] = name.split("|");
    // HELP comes with every command that has subcommands.
    const state =
      sub === "help" ? (entries.has(command) ? "there" : "absent") : (stateOf.get(name) ?? stateOf.get(command));
    return state !== undefined && (state === "there") !== isOnServer(name);
  });
  expect(wrong).toEqual([]);
  expect(different.filter(([, how]) => how === "")).toEqual([]);
});

test("COMMAND DOCS puts every command into Redis's group", () => {
  const wrong = redis.filter(({ name, group }) => {
    const entry = entries.get(name.split("|")[0]);
    return (
      isOnServer(name) &&
      detailsOf(entry.subcommands.find((one) => one.name === name.split("|")[1]) ?? entry).group !== group
    );
  });
  expect(wrong).toEqual([]);
});

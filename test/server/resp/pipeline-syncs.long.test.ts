/** No command on data cuts a pipeline, unless the reference says so. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "bun:test";
import { PORT_MODULES } from "../../../src/node/port-modules.ts";
import type { CommandInfo } from "../../../src/server/command-api/command-info.ts";
import { commandTable } from "../../../src/server/commands.ts";
import { sampleArguments } from "../sample-arguments.ts";
import { CALL, countedNode, times } from "./counted-node.ts";

const PAIRS = 20;
const SYNCS_MAX = 8;
const COMMANDS_PER_TEST = 12;
const SCRIPT = "return(redis.call('get','written'))";
const SHA = new Bun.CryptoHasher("sha1").update(SCRIPT).digest("hex");

const REFERENCE = readFileSync(join(import.meta.dir, "../../../docs/reference/redis.md"), "utf8");
const SECTION = REFERENCE.split("\n## ").find((section) => section.startsWith("Pipelines"))!;
const LISTED = new Set(Array.from(SECTION.matchAll(/`([A-Z._]+)`/g), ([, name]) => name.toLowerCase()));

/** The arguments that do not follow from a command's usage. A hash sign stands for a prefix of keys. */
const ARGUMENTS: Record<string, string> = {
  bitfield: "#a INCRBY u8 0 1",
  bitfield_ro: "#a GET u8 0",
  eval: `${CALL} 0 incr written`,
  eval_ro: `${SCRIPT} 0`,
  evalsha: `${SHA} 1 written`,
  evalsha_ro: `${SHA} 1 written`,
  fcall: "f 1 written",
  fcall_ro: "f 1 written",
  geosearch: "#a FROMLONLAT 1 1 BYRADIUS 1 km",
  geosearchstore: "#a #b FROMLONLAT 1 1 BYRADIUS 1 km",
  msetex: "2 #a 1 #b 2",
  mset: "#a 1 #b 2",
  msetnx: "#a 1 #b 2",
  sort: "#a BY w*",
  xread: "STREAMS #a #b 0 0",
  xreadgroup: "GROUP g c STREAMS #a #b > >",
};

function sampleOf(name: string, usage: string): string {
  const derived = sampleArguments(usage, (index) => `#${index}`);
  return `${name} ${ARGUMENTS[name] ?? derived}`.replaceAll("#", name.replace(" ", "")).replace(/ +/g, " ").trim();
}

function isOnData({ isOnKeys, keys, timedAs, order, name }: CommandInfo): boolean {
  return name !== "exec" && (isOnKeys || keys[0] !== 0 || timedAs !== undefined || order === "message");
}

/** Each sample is one or more commands. */
const SAMPLES: string[][] = [
  ...commandTable(PORT_MODULES)
    .entries.filter((entry) => isOnData(entry) && !LISTED.has(entry.name))
    .flatMap(({ name, usage, subcommands }) =>
      subcommands.length === 0
        ? [[sampleOf(name, usage)]]
        : subcommands.filter(isOnData).map((form) => [sampleOf(`${name} ${form.name}`, form.usage)]),
    ),
  ["SELECT 0"],
  ["USE 0"],
  ["PING"],
  ["MULTI", "SET a 1", "EXEC"],
  ["MULTI", "GET a", "GET written", "EXEC"],
  ["MULTI", "SET a 1", "PUBLISH news a", "EXEC"],
  ["MULTI", "PUBLISH news a", "EXEC"],
  ["MULTI", "SET a 1", `EVAL ${CALL} 0 incr a`, "EXEC"],
];
const PORTIONS = [...Map.groupBy(SAMPLES, (_, i) => Math.floor(i / COMMANDS_PER_TEST)).values()].map(
  (samples) => [samples.map(([first]) => first.split(" ")[0]).join(", "), samples] as const,
);

async function expectSharedSyncs(write: string, samples: readonly string[][]): Promise<void> {
  await using node = await countedNode();
  await node.peer.ask(`SCRIPT LOAD ${SCRIPT}`);
  const registration = "{function_name='f',callback=function(k)return(redis.call('get',k[1]))end,flags={'no-writes'}}";
  expect(await node.peer.ask(`FUNCTION LOAD #!lua\tname=l\nredis.register_function${registration}`)).toBe("l");
  const faults: string[] = [];
  for (const sample of samples) {
    const commands = times(PAIRS, () => [write, ...sample]);
    const { replies, syncCount } = await node.pipeline(commands, node.connect());
    const refusal = replies.find((reply) => /syntax|wrong number|not an? |not valid|invalid|unknown/i.test(reply));
    if (refusal !== undefined) faults.push(`${sample}: ${refusal}`);
    if (syncCount < 1 || syncCount > SYNCS_MAX) faults.push(`${sample}: ${syncCount} syncs`);
  }
  expect(faults).toEqual([]);
}

test.each(PORTIONS)("pairs with SET share their syncs: %s", (_, samples) =>
  expectSharedSyncs("SET written 1", samples),
);

test.each(PORTIONS)("pairs with a script share their syncs: %s", (_, samples) =>
  expectSharedSyncs(`EVAL ${CALL} 0 incr written`, samples),
);

test("the reference excepts none of the commands that applications mix with their writes", () => {
  const mixed = ["eval", "evalsha", "publish", "exec", "sinter", "sunion", "sdiff", "zunion", "mget", "select"];
  expect(mixed.filter((name) => LISTED.has(name))).toEqual([]);
});

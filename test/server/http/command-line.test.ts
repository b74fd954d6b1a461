/** The routes of the console's command line, and its completion. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { complete } from "../../../src/console/completion.ts";
import { PORT_MODULES } from "../../../src/node/port-modules.ts";
import { commandTable } from "../../../src/server/commands.ts";
import { type ServedNode, serveNode } from "../monitor/served-node.ts";

const PATH = "/v1/console/commands";
let node: ServedNode;
beforeEach(async () => {
  node = await serveNode();
  await node.say("BUCKET", "CREATE", "shop");
});
afterEach(() => node[Symbol.asyncDispose]());

function post(line: string, bucket = "0", headers = {}): Promise<Response> {
  const body = JSON.stringify({ bucket, line });
  return node.request(PATH, { method: "POST", body, headers: { "content-type": "application/json", ...headers } });
}

async function run(line: string, bucket?: string, headers?: object): Promise<string> {
  const response = await post(line, bucket, headers);
  return response.ok ? await response.text() : `${response.status} ${(await response.json()).error.message}`;
}

test("a line is split as by redis-cli, and runs in its bucket", async () => {
  expect(await run(String.raw`hset "a b" 'it\'s' "\x41\n"`, "shop")).toBe(":1\r\n");
  expect(await run('HGETALL "a b"', "shop")).toBe("%1\r\n$4\r\nit's\r\n$2\r\nA\n\r\n");
  expect(await run('EXISTS "a b"')).toBe(":0\r\n");
  expect(await run("*1")).toStartWith("-ERR unknown command");
  expect(await run("EVAL 'return 7' 0")).toBe(":7\r\n");
  expect(await run("XREADGROUP GROUP block block STREAMS block >")).toStartWith("-NOGROUP");
  expect((await post("USE shop")).headers.get("envelope-bucket")).toBe("shop");
  expect(await run("READ AT follower EXISTS astray")).toBe(":0\r\n");
  expect(await run("SET astray 1", 'no "such" bucket\r\n')).toStartWith("400");
  expect(await run("SET astray 1", "dropped")).toStartWith("-ERR no such bucket");
  expect(await node.say("BUCKET", "LIST")).not.toContain("dropped");
  expect(await node.say("EXISTS", "astray")).toBe(0);
});

test("a destructive command gets a question that names what is lost, and does not run", async () => {
  await node.say("SET", "kept", "1");
  const ask = async (line: string) => {
    const body = JSON.stringify({ bucket: "0", line, asks: true });
    const response = await node.request(PATH, {
      method: "POST",
      body,
      headers: { "content-type": "application/json" },
    });
    return response.headers.has("envelope-bucket")
      ? null
      : (({ kind, name }) => `${kind} ${name}`)(await response.json());
  };
  for (const [line, subject] of [
    ["flushdb async", "bucket 0"],
    [String.raw`"\x46LUSHALL"`, "command FLUSHALL"],
    ["BUCKET drop 'shop'", "bucket shop"],
    ["BUCKET DROP", null],
    ["FT.DROPINDEX all dD", "index all"],
    ["FT.DROPINDEX dd", null],
    ["BUCKET SCHEMA PURGE shop", "bucket shop"],
    ["BUCKET SCHEMA LIST purge", null],
    ["BUCKET MOVE shop SHARD 0 NOWAIT FORGETPAST", "bucket shop"],
    ["FUNCTION FLUSH", "command FUNCTION FLUSH"],
    ["FUNCTION RESTORE x REPLACE", "command FUNCTION RESTORE"],
    ["TOKEN ROTATE NOW", "command TOKEN ROTATE"],
    ["TOKEN REVOKE USER ann", "user ann"],
    ["DEL other", null],
  ])
    expect([line, await ask(line)]).toEqual([line, subject]);
  expect(await node.say("EXISTS", "kept")).toBe(1);
});

test("every command that changes more than its keys states its loss, or is known to have none", () => {
  const rows = commandTable(PORT_MODULES).entries.flatMap((entry) =>
    entry.subcommands.length === 0
      ? [entry]
      : entry.subcommands.map((inner) => ({ ...inner, name: `${entry.name} ${inner.name}` })),
  );
  const changing = rows.filter(
    ({ audit, isWrite, keys, findKeys }) => audit || (isWrite && keys[0] === 0 && !findKeys),
  );
  // These only read, add, or change settings and connections. A new command needs a `loss`, or a place in this list.
  const lossless = `commit, bucket list, bucket info, bucket hotkeys, bucket create, bucket alter, bucket quota,
    bucket number, bucket help, flush, merge, ft.create, function load, client kill, client pause, client unpause,
    config set, config unset, config resetstat, config rewrite, monitor, debug, member add, member transfer,
    member replicas, member repair, growth start, growth cancel, backup pin, backup origins, user add, user set,
    user unlock, user password, token issue, acl setuser`.split(/,\s+/);
  expect(changing.filter(({ loss }) => loss === undefined).map(({ name }) => name)).toEqual(lossless);
});

test("waiting, state of the connection and huge replies are refused, and no connection stays", async () => {
  await node.say("SET", "large", "x".repeat(300_000));
  for (const [line, refusal] of [
    ["blpop jobs 0", "400 BLPOP may wait"],
    ["XREAD BLOCK 0 STREAMS s $", "400 XREAD may wait"],
    ["XREADGROUP GROUP streams c BLOCK 0 STREAMS s >", "400 XREADGROUP may wait"],
    ["XREADGROUP BLOCK 0 GROUP g c STREAMS s >", "400 XREADGROUP may wait"],
    ['"subscribe" news', "400 SUBSCRIBE needs a connection"],
    ["multi", "400 MULTI needs"],
    ["READ MODE follower", "400 READ MODE needs"],
    ["CLIENT reply off", "400 CLIENT REPLY needs"],
    ["PING\r\nMULTI", "400 a command is one line"],
    ['GET "a', "400 the quotes are unbalanced"],
    [" ", "400 the line has no command"],
    ["GET large", "413 the command has run, but its reply is longer than 256 KiB"],
  ])
    expect(await run(line)).toStartWith(refusal);
  expect((await node.report("figures")).connections.open).toBe(1);
});

test("completion knows the commands and subcommands that can run", async () => {
  const { commands } = await (await node.request(PATH)).json();
  const longer = (line: string) => complete(commands, line).longer;
  expect(["hgeta", " bucket  cr", "conf", "GET k", "blpo", "subscr", "zrangeb", ""].map(longer)).toEqual([
    ...["HGETALL ", "BUCKET CREATE ", "CONFIG "],
    ...[null, null, null, "ZRANGEBY", null],
  ]);
  expect(complete(commands, "bucket drop x").named).toMatchObject({
    name: "BUCKET DROP",
    usage: "<name> [FORCE] [CONFIRMED]",
  });
  expect(complete(commands, "report ").matches.map(({ name }) => name)).toContain("REPORT DAY");
});

test("a command has the rights of the login, and another site cannot send one", async () => {
  await run('HSET "a b" field 1', "shop");
  const foreign = { origin: "http://other.example" };
  expect(await run("SET k 1", "0", foreign)).toStartWith("403");
  await node.say("USER", "ADD", "root", "PASSWORD", "root-password", "ROLES", "admin,cluster");
  await node.say("AUTH", "root", "root-password");
  await node.say("USER", "ADD", "ann", "PASSWORD", "ann-password", "GRANT", "shop", "*", "read");
  expect(await run("PING")).toStartWith("401");
  expect((await node.request("/v1/cluster/day")).status).toBe(401);
  const session = await node.request("/v1/session", {
    ...{ method: "POST", headers: { "content-type": "application/json" } },
    body: JSON.stringify({ user: "ann", password: "ann-password" }),
  });
  const cookie = session.headers.get("set-cookie").split(";")[0];
  const ann = { cookie, "x-csrf-token": (await session.json()).csrfToken };
  expect(await run("PING", "shop", { cookie })).toStartWith("403");
  expect(await run("PING", "shop", { ...ann, ...foreign })).toStartWith("403");
  expect(await run('HLEN "a b"', "shop", ann)).toBe(":1\r\n");
  expect(await run("PING", "1", ann)).toStartWith("403");
  expect(await run("REPORT DAY", "shop", ann)).toContain('"startsMs":[]');
  for (const [line, bucket] of [
    ["SET k 1", "shop"],
    ["GET k", "0"],
    ["USER LIST", "shop"],
  ])
    expect(await run(line, bucket, ann)).toStartWith("-NOPERM");
});

/**
 * Awkward names of buckets, users, clients and indexes pass through every command and route that only reads, and
 * through the tools. A name is refused, or it stays text: each output keeps the structure that it has for a plain name.
 */
import { expect, test } from "bun:test";
import { encodeRequest } from "../../src/cli/resp/request.ts";
import { connect } from "../../src/client.ts";
import { commandTable } from "../../src/server/commands.ts";
import { allRoutes } from "../../src/server/routes.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { cli } from "../cli/import/served-database.ts";
import { atFullScale } from "../scale.ts";
import { serve } from "./http/served.ts";
import { PORT_MODULES } from "../../src/node/port-modules.ts";
import { HTTP_MODULES } from "../../src/node/http-modules.ts";

/** The low bytes of 不上 are CR and LF. */
const NAMES = [
  "不上",
  'x] "FLUSHALL" a=b,c:d\\',
  "a\r\n+OK\x1b[2J",
  ...atFullScale("=}{<b>&%2F?#😀", "a\u2028\u202eb", "__proto__"),
];
const QUOTED = String.raw`"(?:[ !#-\[\]-~]|\\.)*"`;
const MONITOR_LINE = new RegExp(String.raw`^\d+\.\d+ \[[!#-Z\\^-~]+ [\d.:]+\]( ${QUOTED})+$`);
const LABEL = String.raw`\w+="(?:[^"\\\n]|\\["\\n])*"`;
const METRIC_LINE = new RegExp(String.raw`^(?:# [^\n]*|\w+(?:\{${LABEL}(?:,${LABEL})*\})? \S+|)$`);
const TERMINAL_CONTROLS = /(?!\n)[\p{Cc}\u2028\u202e]/u;
/** The lines of these replies have fields. */
const LINES = {
  "CLIENT LIST": /^(?:[a-z-]+=[!-~]*(?: |$))*$/,
  "CLIENT INFO": /^(?:[a-z-]+=[!-~]*(?: |$))*$/,
  "INFO everything": /^(?:# \w+|[\w|.-]+:[ -~]*|)\r?$/,
};
/** These end the connection, change its mode or remove what the others show. */
const LEFT_OUT =
  /^(?:quit|reset|post|host:|shutdown|monitor|multi|begin|hello|auth|debug|\w*subscribe)$|del|drop|kill|flush|reset/;

/** Each command and subcommand without arguments, and with the name as its first. */
function* commandsWith(name) {
  for (const entry of commandTable(PORT_MODULES).entries) {
    const forms = entry.forms ?? entry.subcommands;
    for (const words of forms.length === 0 ? [[entry.name]] : forms.map((form) => [entry.name, form.name])) {
      if (!entry.isWrite && !words.some((word) => LEFT_OUT.test(word))) yield* [words, [...words, name]];
    }
  }
}

/** Gives the name to everything that accepts it, and uses each. Returns whether a bucket has it. */
async function useName(name, ask, served) {
  await ask("CONFIG", "SET", "slowlog-log-slower-than", "0");
  const hasBucket = (await ask("BUCKET", "CREATE", name)) === "OK";
  await ask("USE", name);
  await ask("CLIENT", "SETNAME", name);
  await ask("CLIENT", "SETINFO", "LIB-NAME", name);
  await ask("SET", name, '{"a":"b"}');
  await ask("FT.CREATE", name, "ON", "JSON", "SCHEMA", "$.a", "AS", "a", "TAG");
  await ask("ROLE", "ADD", "some", "GRANT", name, `${name}*`, "read");
  await ask("USER", "ADD", name, "PASSWORD", "long-enough", "DISABLED");
  await served.ask("GET /v1/buckets", undefined, {
    authorization: `Basic ${Buffer.from(`${name}:x`).toString("base64")}`,
  });
  return hasBucket;
}

test.each(NAMES)("%j stays text", async (name) => {
  const served = await serve({}, { shards: 1, logLevel: "silent" });
  await using _database = served.database;
  await using _named = await connect({ nodes: [served.client], clientName: name });
  const port = Number(served.client.split(":")[1]);
  using peer = new RespPeer(port);
  using monitor = new RespPeer(port);
  const ask = async (...words) => {
    peer.socket.write(Buffer.concat([encodeRequest(words), encodeRequest(["ECHO", "next"])]));
    const [reply, next] = await peer.take(2);
    expect([words, next]).toEqual([words, "next"]);
    return reply;
  };
  await monitor.ask("MONITOR");
  const hasBucket = await useName(name, ask, served);
  expect(hasBucket).toBe(!/\p{Cc}/u.test(name));
  expect((await ask("BUCKET", "LIST")).includes(name)).toBe(hasBucket);
  expect((await ask("FT._LIST")).includes(name)).toBe(hasBucket);

  for (const [command, form] of Object.entries(LINES))
    for (const line of (await ask(...command.split(" "))).split("\n")) expect(line).toMatch(form);
  for (const words of commandsWith(name)) await ask(...words);
  await ask("ECHO", "last");
  for (let line = ""; !line.endsWith('"last"'); ) {
    line = await monitor.next();
    expect(line).toMatch(MONITOR_LINE);
  }

  for (const { method, path } of allRoutes(HTTP_MODULES.routes)) {
    if (method !== "GET" || /watch|changes|events/.test(path)) continue;
    const { status, text } = await served.ask(`GET ${path.replace(/\{[^}]*\}/g, encodeURIComponent(name))}`);
    expect([path, status]).not.toEqual([path, 500]);
    if (path === "/metrics") for (const line of text.split("\n")) expect(line).toMatch(METRIC_LINE);
  }

  const target = ["--target", served.client];
  const tools = [
    ["doctor"],
    ["top", "--count", "1", "--interval", "0.1"],
    ["cluster", "status"],
    ["cluster", "shards", "2"],
  ];
  for (const words of [...tools, ["cli", "BUCKET", "LIST"], ["cli", "SLOWLOG", "GET"], ["cli", "FT.INFO", name]]) {
    const { out, err } = await cli(...words, ...target);
    expect(err).not.toMatch(/unknown (command|option)/);
    expect([words, TERMINAL_CONTROLS.exec(out + err)?.input]).toEqual([words, undefined]);
  }
});

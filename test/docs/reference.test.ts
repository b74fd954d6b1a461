/**
 * The reference pages are complete and true, as far as that can be checked: settings, commands, errors and log messages against
 * the code, figures against a node that runs.
 */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { errorOf } from "../../src/client/errors.ts";
import { runProgram } from "../../src/cli/program.ts";
import { ERRORS, type ErrorCode } from "../../src/core/errors.ts";
import { open } from "../../src/embedded.ts";
import { isSetting } from "../../src/core/settings/setting-table.ts";
import { parseSetting, resolveSettings, scopeOf, settingDocs } from "../../src/node/config.ts";
import { commandTable } from "../../src/server/commands.ts";
import { blocksIn, codeIn, PAGES, ROOT, rowsIn, rowsUnder, sectionOf, textOf } from "./pages.ts";
import { PORT_MODULES } from "../../src/node/port-modules.ts";

let database: Awaited<ReturnType<typeof open>>;
let client: string;
let http: string;

beforeAll(async () => {
  database = await open({ path: ":memory:" });
  const ports = await database.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
  client = ports.client;
  http = ports.http ?? "";
});
afterAll(() => database.close());

/** What the node answers to typed commands. */
async function ask(...lines: string[]): Promise<string> {
  const [hostname = "", port = ""] = client.split(":");
  const pieces: Uint8Array[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const socket = await Bun.connect({
    hostname,
    port: Number(port),
    socket: { data: (_, bytes) => void pieces.push(new Uint8Array(bytes)), close: () => resolve() },
  });
  socket.write(`${lines.join("\r\n")}\r\nQUIT\r\n`);
  await promise;
  return Buffer.concat(pieces).toString();
}

const SETTINGS_PAGE = "docs/reference/settings.md";

test("the page on settings names every setting, and the defaults that it gives are true", () => {
  const named = codeIn(textOf(SETTINGS_PAGE)).map((code) => code.split(" = ")[0]);
  expect(settingDocs().filter(({ name }) => !named.includes(name))).toEqual([]);
  const rows = rowsUnder(SETTINGS_PAGE, "setting");
  expect(rows.length).toBeGreaterThan(20);
  for (const [cell = "", shown = ""] of rows) {
    const name = codeIn(cell)[0] ?? "";
    const literal = /^`([^`]+)`$/.exec(shown)?.[1];
    const parsed = literal === undefined ? null : parseSetting(name, literal.replace(/ (?=[KMG]iB)/, ""));
    const fallback = parsed !== null && "value" in parsed ? String(parsed.value) : null;
    expect(settingDocs().find((doc) => doc.name === name)).toMatchObject({ name, fallback });
  }
});

test("the help has the range of every number, and a setting takes nothing beside it", async () => {
  const help = (await printed(["node", "--help"])).replace(/\s+/g, " ");
  const numbers = settingDocs().filter(({ name, range }) => range !== null || /(Bytes|Max|Ms|PerSecond)$/.test(name));
  expect(numbers.length).toBeGreaterThan(50);
  for (const { name, variable } of numbers) {
    const [, low, high] = new RegExp(`\\[${variable}\\] \\(range: (-?\\d+) to (\\d+)\\)`).exec(help)?.map(Number) ?? [];
    const taken = [low - 1, low, high, high + 1].map((value) => "value" in parseSetting(name, String(value)));
    expect({ name, taken }).toEqual({ name, taken: [false, true, true, false] });
  }
});

test("the settings listed as live or shared change while a node runs, and no others", async () => {
  const listed = (kind: string): string[] =>
    codeIn(rowsUnder(SETTINGS_PAGE, "kind").find(([first]) => first === kind)?.[2] ?? "");
  for (const { name } of settingDocs()) {
    const said = await ask(`CONFIG SET ${name} \x01`);
    expect({ name, isLive: !/immutable|Unknown option/.test(said), isShared: scopeOf(name) === "cluster" }).toEqual({
      name,
      isLive: [...listed("live"), ...listed("shared")].includes(name),
      isShared: listed("shared").includes(name),
    });
  }
});

test("the example of a settings file is one", () => {
  const [example = ""] = blocksIn("docs/guide/running.md", "toml");
  const file = { path: "node.toml", text: example };
  expect(resolveSettings({ flags: {}, environment: {}, file, cores: 2 })).toMatchObject({
    id: "n2",
    cluster: "orders",
  });
});

test("typed examples are answered without an error", async () => {
  const lines = PAGES.flatMap((page) => blocksIn(page, "redis")).flatMap((block) => block.trim().split("\n"));
  expect(lines.length).toBeGreaterThan(4);
  for (const line of lines) expect({ line, said: (await ask(line))[0] }).not.toEqual({ line, said: "-" });
});

/** What the program writes to standard output. */
async function printed(words: readonly string[]): Promise<string> {
  const write = spyOn(process.stdout, "write").mockImplementation(() => true);
  await runProgram([...words]);
  const out = write.mock.calls.map(([text]) => String(text)).join("");
  write.mockRestore();
  return out;
}

/** What completion offers behind these words: subcommands, or options if `start` is a dash. */
async function offered(words: readonly string[], start: "" | "-"): Promise<string[]> {
  return (await printed(["complete", "--", ...words, start])).split("\n").filter((word) => word !== "");
}

test("the manual names every subcommand, and the help describes each of its options", async () => {
  const page = textOf("docs/reference/command-line.md");
  const paths = (await offered([], "")).filter((name) => name !== "help").map((name) => [name]);
  expect(paths.length).toBeGreaterThan(10);
  for (const path of paths) {
    const name = path.join(" ");
    expect({ name, isThere: page.includes(`\`${name}`) }).toEqual({ name, isThere: true });
    const help = await printed([...path, "--help"]);
    const isDescribed = (option: string): boolean => new RegExp(`${option}( [<[]\\S+)?  +[^\\s(]`).test(help);
    const missing = (await offered(path, "-")).filter((option) => !isDescribed(option));
    expect({ name, missing }).toEqual({ name, missing: [] });
    if (["cluster", "config", "backup", "audit", "ledger"].includes(name))
      paths.push(...(await offered(path, "")).filter((sub) => sub !== "help").map((sub) => [name, sub]));
  }
});

test("commands in examples have the options that they are given", async () => {
  const known = new Map<string, string[]>();
  const lines = PAGES.flatMap((page) => [
    ...blocksIn(page).flatMap((block) => block.split("\n")),
    ...codeIn(textOf(page)),
  ]);
  const started = lines.flatMap(
    (line) => /^\s*(?:npx )?(?:envelopedb|bunx envelopedb|bun run) ([a-z]+.*)/.exec(line)?.[1] ?? [],
  );
  const names = await offered([], "");
  const own = started.filter(
    (line) => names.includes(line.split(" ")[0] ?? "") && !/^bench (engine|compare|micro|ageing)/.test(line),
  );
  expect(own.length).toBeGreaterThan(20);
  for (const line of own) {
    const [name = "", sub = ""] = line.split(" ");
    const path = ["backup", "cluster", "audit", "ledger"].includes(name) && /^[a-z]+$/.test(sub) ? [name, sub] : [name];
    const options = known.get(path.join(" ")) ?? (await offered(path, "-"));
    known.set(path.join(" "), options);
    const given = line.replace(/#.*/, "").match(/(?<= )--[a-z-]+/g) ?? [];
    expect({ line, unknown: given.filter((option) => ![...options, "--help"].includes(option)) }).toEqual({
      line,
      unknown: [],
    });
  }
});

test("every command of clients is in redis.md or commands.md, with its subcommands", () => {
  // What a browser says first; Redis closes such connections as well.
  const ofHttp = ["post", "host:"];
  const own = new Set(["bucket", "member", "user", "role", "token", "read"]);
  const lines = `${textOf("docs/reference/redis.md")}\n${textOf("docs/reference/commands.md")}`.split("\n");
  const has = (line: string, word: string): boolean => new RegExp(`\\b${word.toUpperCase()}\\b`).test(line);
  const missing = commandTable(PORT_MODULES).entries.flatMap(({ name, subcommands }) => {
    const about = lines.filter((line) => has(line, name));
    if (about.length === 0) return ofHttp.includes(name) ? [] : [name];
    const subs = own.has(name) ? subcommands.filter((sub) => sub.name !== "help") : [];
    return subs.filter((sub) => !about.some((line) => has(line, sub.name))).map((sub) => `${name} ${sub.name}`);
  });
  expect(missing).toEqual([]);
});

test("every error code has its word, its class and whether to repeat", () => {
  const expected = Object.entries(ERRORS).map(([code, { word, retry }]) => [
    code,
    word,
    errorOf(code as ErrorCode, "").constructor.name,
    retry,
  ]);
  const documented = rowsUnder("docs/reference/errors.md", "code").flatMap(
    ([names = "", word = "", classes = "", retry = ""]) =>
      ["safe", "decide", "unknown", "never"].includes(retry)
        ? codeIn(names).map((code, i) => [code as ErrorCode, codeIn(word)[0], codeIn(classes)[i], retry])
        : [],
  );
  expect(documented.sort()).toEqual(expected.sort());
});

test("every error code has its HTTP and gRPC status, and none of unknown outcome invites a repetition", () => {
  const documented = rowsUnder("docs/reference/http.md", "HTTP").flatMap(([status, grpc, codes = ""]) =>
    codeIn(codes).map((code) => [code, [Number(status), grpc]]),
  );
  const rows = Object.entries(ERRORS);
  expect(documented.sort()).toEqual(rows.map(([code, { http, grpc }]) => [code, [http, grpc]]).sort());
  const repeated = rows.filter(([, { http, grpc }]) => http === 503 || grpc === "Unavailable");
  expect(repeated.filter(([, { retry }]) => retry !== "safe")).toEqual([]);
});

/** Level and text of every line that a node may log. */
function logMessages(): string[] {
  const names = readdirSync(join(ROOT, "src"), { recursive: true }) as string[];
  const files = names.filter((name) => name.endsWith(".ts") && !/^(sim|client)\//.test(name));
  const all = files.map((name) => textOf(`src/${name}`)).join("\n");
  const call = /(?<!reply|begin\(\)|client)\.(debug|info|warn|error)\(\s*((?:"[^"]*"|[^",()])+)[,)]/g;
  const repeated = /new RepeatedLine\([^")]*"(\w+)", ("[^"]*")/g;
  return [...all.matchAll(call), ...all.matchAll(repeated)].flatMap(([, level = "", argument = ""]) => {
    const constant = /^[A-Za-z_]+$/.test(argument)
      ? new RegExp(`const ${argument} =\\s*("[^"]*")`).exec(all)?.[1]
      : undefined;
    const texts = (constant ?? argument).replace(/^[^?]*\?/, "").match(/"[^"]*"/g) ?? [];
    return texts.map((text) => `${level} ${text.slice(1, -1)}`);
  });
}

test("every error of the log is explained, and every explained message is an error or a warning", () => {
  const logged = logMessages();
  const documented = rowsUnder("docs/reference/monitoring.md", "message").flatMap(([cell = ""]) => codeIn(cell));
  const errors = logged.flatMap((line) => /^error (.*)/.exec(line)?.[1] ?? []);
  expect(errors.length).toBeGreaterThan(20);
  expect(errors.filter((text) => !documented.includes(text))).toEqual([]);
  expect(documented.filter((text) => !errors.includes(text) && !logged.includes(`warn ${text}`))).toEqual([]);
});

test("INFO has the fields that the manual explains, and every field of a shard or of memory is explained", async () => {
  const said = await ask("SET a 1", "BUCKET CREATE figures CONSISTENCY quorum", "INFO everything keyspace shards");
  const fields = [...said.matchAll(/^(\w+):.*\r$/gm)].map(([, name = ""]) => name);
  const ofShards = (/^shard0:(applied_index=.*)\r$/m.exec(said)?.[1] ?? "")
    .split(",")
    .map((field) => field.replace(/=.*/, ""));
  const page = "docs/reference/monitoring.md";
  const namesIn = (rows: string[][]): string[] => rows.flatMap(([cell = ""]) => codeIn(cell));
  expect(namesIn(rowsIn(sectionOf(page, "INFO shards"))).sort()).toEqual(ofShards.sort());
  const documented = namesIn(rowsUnder(page, "figure", "field")).filter((name) => !ofShards.includes(name));
  expect(documented.filter((name) => name.includes("_") && !fields.includes(name))).toEqual([]);
  expect(fields.filter((name) => name.startsWith("mem_") && !documented.includes(name))).toEqual([
    "mem_clients_normal",
  ]);
});

test("every field of /status is explained, and /health has those of the example", async () => {
  const status = (await (await fetch(`http://${http}/status`)).json()) as Record<string, unknown>;
  const first = (name: string): object => (status[name] as object[])[0] ?? {};
  const nested = ["shards", "members", "features"].flatMap((name) => Object.keys(first(name)));
  const documented = new Set(
    rowsUnder("docs/reference/monitoring.md", "field").flatMap((cells) => codeIn(cells.join(" "))),
  );
  expect([...Object.keys(status), ...nested].filter((name) => !documented.has(name))).toEqual([]);
  const health = (await (await fetch(`http://${http}/health`)).json()) as object;
  const example = JSON.parse(blocksIn("docs/guide/monitoring.md", "json")[0] ?? "") as object;
  expect(Object.keys(health)).toEqual(Object.keys(example));
});

test("settings are named as they are, on every page", () => {
  const units = /^[a-z][A-Za-z]*(Bytes|BytesMax|Ms|PerSecond)$/;
  const unknown = PAGES.filter((page) =>
    /(settings|running|troubleshooting|recovery|guarantees|faq)\.md$/.test(page),
  ).flatMap((page) => codeIn(textOf(page)).filter((name) => units.test(name) && !isSetting(name)));
  expect(unknown).toEqual([]);
});

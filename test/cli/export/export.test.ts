import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { Random } from "../../../src/core/random.ts";
import { temporaryDirectory } from "../run-main.ts";
import { newSeed } from "../../seed.ts";
import { contents, serve, type Served } from "../import/served-database.ts";

const PIECES = [
  ...[
    "",
    " ",
    "=1+1",
    "+",
    "-",
    "-5",
    "@SUM(A1)",
    "\t",
    "\r",
    "\n",
    "'",
    '"',
    ",",
    ";",
    "\\",
    "\\x41",
    "\0",
    "\x1b[2J",
  ],
  ...["\u202e", "\ufeff", "\u2028", "\u0085", "Zoë", "👩‍👧", "<b>", '{"a":"\\n"}', "key", "*3\r\n$3"],
]
  .map((text) => Buffer.from(text))
  .concat(Buffer.of(0xfb, 0xff), Buffer.of(0xed, 0xa0, 0x80));

const directory = temporaryDirectory();
let server: Served;

beforeAll(async () => {
  server = await serve({ shards: 2 });
  const random = new Random(newSeed());
  const mixed = () => Buffer.concat(Array.from({ length: 3 }, () => PIECES[random.below(PIECES.length)]));
  await Promise.all([
    ...Array.from({ length: 300 }, (_, i) => server.ask("SET", mixed(), mixed(), ...(i % 3 ? [] : ["EX", "9999"]))),
    ...PIECES.map((piece) => server.ask("SET", piece, piece)),
    server.ask("SET", "plain:1", '{"a":1}', "PXAT", "4102444800000"),
    server.ask("SET", "late", "x", "PXAT", String(Number.MAX_SAFE_INTEGER)),
  ]);
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

function fileWith(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory.path, name), content);
  return join(directory.path, name);
}

test.each(["a.jsonl", "a.csv", "a.resp", "a.csv.gz", "a.resp.zst"])("%s imports again unchanged", async (name) => {
  const file = join(directory.path, name);
  expect(await server.cli("export", file)).toMatchObject({ code: 0 });
  expect(await server.cli("import", file, "--bucket", name, "--verify")).toMatchObject({ code: 0, err: "" });
  expect(await contents(server.database, name)).toEqual(await contents(server.database, "0"));
});

test("ordinary keys are written plainly", async () => {
  const exported = async (format: string) => (await server.cli("export", "--prefix", "plain:", "--format", format)).out;
  expect(JSON.parse(await exported("jsonl"))).toEqual({ key: "plain:1", value: '{"a":1}', expiresAtMs: 4102444800000 });
  expect(parse(await exported("csv"), { columns: true })).toEqual([
    { key: "plain:1", value: '{"a":1}', expiresAt: "2100-01-01T00:00:00.000Z", encoding: "text" },
  ]);
});

test("no cell is a formula, and no line has control or bidirectional characters", async () => {
  const csv = (await server.cli("export", "--format", "csv")).out;
  const cells: string[] = parse(csv).flat();
  expect(cells.length).toBeGreaterThan(1000);
  expect(cells.filter((cell) => /(^|;)\s*[=+\-@]/.test(cell) && cell !== "-5")).toEqual([]);
  const lines = [...csv.split("\r\n"), ...(await server.cli("export")).out.split("\n")];
  expect(lines.filter((line) => /[\p{Cc}\u202e\u2028\ufeff]/u.test(line))).toEqual([]);
});

test("without concurrent writes --no-snapshot gives the same", async () => {
  expect(await server.cli("export", "--no-snapshot")).toEqual({ ...(await server.cli("export")), code: 0 });
});

test("a failed export leaves the earlier file", async () => {
  const file = fileWith("kept.jsonl", "earlier");
  expect(await server.cli("export", file, "--bucket", "absent")).toMatchObject({
    code: 1,
    err: expect.stringContaining("NO_BUCKET"),
  });
  expect(readFileSync(file, "utf8")).toBe("earlier");
  expect(readdirSync(directory.path).filter((name) => name.endsWith(".part"))).toEqual([]);
});

test("bad rows are reported by line, and other records need --key", async () => {
  const rows = [
    '{"key":"a","value":"1"}',
    '{"key":"b","valueBase64":"?"}',
    '{"key":"c","value":"1","expiresAtMs":60}',
    '{"key":"d","val',
  ];
  const { code, out } = await server.cli("import", fileWith("bad.jsonl", rows.join("\n")), "--bucket", "bad");
  expect(out).toMatch(/1 keys imported, 3 failed\n.*line 2.*base64\n.*line 3.*expiry.*\n.*line 4/);
  expect(code).toBe(1);
  for (const records of ['{"key":"a","value":"1","more":2}', "id,name\n1,Ann\n"]) {
    expect(await server.cli("import", fileWith("records", records))).toMatchObject({
      code: 2,
      err: expect.stringContaining("--key"),
    });
  }
});

test("a table may have another letter case, but no incomplete row", async () => {
  const file = fileWith("cut.csv", "Key;Value;ExpiresAt;Encoding\na;1;2100-01-01T01:00:00+0100;text\nb;2");
  expect((await server.cli("import", file, "--bucket", "table")).out).toContain("line 3: the row is incomplete");
  expect(await contents(server.database, "table")).toEqual(["a=1@4102444800000"]);
});

test("RESP that is cut short is refused by name, and only SET is executed", async () => {
  const set = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$2\r\n12\r\n";
  for (const cut of [1, 3, 8]) {
    const { err } = await server.cli("import", fileWith("cut.resp", set + set.slice(0, -cut)), "--bucket", "cut");
    expect(err).toContain("cut.resp is damaged");
  }
  const { out } = await server.cli(
    "import",
    fileWith("other.resp", `${set}*1\r\n$7\r\nFLUSHDB\r\n`),
    "--bucket",
    "cut",
  );
  expect(out).toContain("command 2: not SET");
  expect(await contents(server.database, "cut")).toEqual(["a=12"]);
});

test("--verify-only finds a changed and a missing key", async () => {
  const file = fileWith("other.csv", "key,value\nplain:1,other\nabsent,1\n");
  const { code, out } = await server.cli("import", file, "--verify-only");
  expect(out).toMatch(/"plain:1": different\n.*"absent": missing/);
  expect(code).toBe(1);
});

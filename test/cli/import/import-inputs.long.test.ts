/** One set of records, saved in the ways that editors, other systems and spreadsheets save it, gives the same keys and values. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { textLines } from "../../../src/cli/import/text-lines.ts";
import { jsonValues } from "../../../src/cli/import/json-values.ts";
import { ProgressLine } from "../../../src/cli/progress.ts";
import { FakeServer } from "../fake-server.ts";
import { temporaryDirectory } from "../run-main.ts";
import { cli } from "./served-database.ts";

const RECORDS = [
  { id: "a1", name: "Zoë", note: 'says "hi", twice' },
  { id: "a2", name: "Łukasz", note: "two\nlines" },
  { id: "9007199254740993", name: "Ann", note: "" },
];
const LINES = RECORDS.map((record) => JSON.stringify(record)).join("\n");

const cell = (text, separator) =>
  /["\n]/.test(text) || text.includes(separator) ? `"${text.replaceAll('"', '""')}"` : text;
const row = (values, separator) => values.map((value) => cell(value, separator)).join(separator);
const table = (separator, rows = RECORDS) =>
  [row(Object.keys(RECORDS[0]), separator), ...rows.map((record) => row(Object.values(record), separator))].join("\n");

const utf8 = (text) => Buffer.from(text, "latin1").toString();
const utf16 = (text) => Buffer.from(`\uFEFF${text}`, "utf16le");
const withCrlf = (text) => text.replaceAll("\n", "\r\n");
const withoutPolish = (text) => text.replaceAll("Łukasz", "Lukas");

async function load(name, content, flags = [], key = "id") {
  await using server = await FakeServer.start();
  using directory = temporaryDirectory();
  const file = join(directory.path, name);
  writeFileSync(file, content);
  const { out, err, code } = await cli("import", file, "--key", key, "--target", server.address, ...flags);
  const values = [...server.values("0")].map(([at, text]) => [utf8(at), utf8(text)]);
  return { code, said: out + err, stored: Object.fromEntries(values) };
}

const expected = (records = RECORDS) =>
  Object.fromEntries(records.map((record) => [record.id, JSON.stringify(record)]));

describe("an input gives the same records", () => {
  test.each([
    ["clean lines", "in.jsonl", LINES],
    ["a byte-order mark", "in.jsonl", `\uFEFF${LINES}`],
    [
      "files joined, each with its mark",
      "in.jsonl",
      LINES.split("\n")
        .map((line) => `\uFEFF${line}\n`)
        .join(""),
    ],
    ["UTF-16", "in.jsonl", utf16(withCrlf(LINES))],
    ["UTF-16 without a mark, big-endian", "in.jsonl", Buffer.from(LINES, "utf16le").swap16()],
    ["lines that end in CR alone", "in.txt", LINES.replaceAll("\n", "\r")],
    ["blank lines", "in.jsonl", `\n${LINES.replaceAll("\n", "\r\n\r\n")}\n\n`],
    ["an array", "in.json", JSON.stringify(RECORDS)],
    ["an indented array", "in.json", withCrlf(JSON.stringify(RECORDS, null, 2))],
    ["indented objects", "in.json", RECORDS.map((record) => JSON.stringify(record, null, 4)).join("\n")],
    ["gzip members", "in.jsonl.gz", Buffer.concat(LINES.split("\n").map((line) => gzipSync(`${line}\n`)))],
    ["zstd", "in.jsonl.zst", Bun.zstdCompressSync(LINES)],
    ["a table", "in.csv", table(",")],
    ["a table without its name", "in", table(",")],
    ["a table with CRLF and a mark", "in.csv", `\uFEFF${withCrlf(table(","))}\r\n`],
    ["semicolons", "in.csv", table(";")],
    [
      "a space behind each separator",
      "in.csv",
      'id, name, note\na1, Zoë, "says ""hi"", twice"\na2, Łukasz, "two\nlines"\n9007199254740993, Ann,',
    ],
    ["the separator in the first line", "in.csv", `sep=;\n${table(";")}`],
    ["tabs in UTF-16", "in.txt", utf16(withCrlf(table("\t")))],
    ["titles above the header", "in.csv", `Customers 2026,,\n,,\n${table(",")}`],
    ["empty rows and a column without a name", "in.csv", `${table(",").replaceAll(/^(id|a\d|9007)/gm, ",$1")}\n,,,\n`],
  ])("%s", async (_, name, content) => {
    const { code, stored, said } = await load(name, content);
    expect({ code, stored, said }).toMatchObject({ code: 0, stored: expected() });
  });

  test("a code page that is named; without it each line is refused with the reason", async () => {
    const bytes = Buffer.from(withoutPolish(LINES), "latin1");
    const records = RECORDS.map((record) => ({ ...record, name: withoutPolish(record.name) }));
    expect((await load("in.jsonl", bytes, ["--encoding", "latin1"])).stored).toEqual(expected(records));
    const refused = await load("in.jsonl", bytes);
    expect(refused).toMatchObject({ code: 1, stored: expected(records.slice(1)) });
    expect(refused.said).toContain("line 1: not UTF-8: name the encoding");
  });
});

describe("keys", () => {
  test("records whose keys differ in the input stay apart", async () => {
    const keys = ["9007199254740992", "9007199254740993", "1", "1.0", '"\\u00e9"', '"e\\u0301"', "true", '"1.00"'];
    const lines = keys.map((key, i) => `{"id":${key},"n":${i}}`).join("\n");
    expect(Object.keys((await load("in.jsonl", lines)).stored)).toHaveLength(keys.length);
  });

  test("half of a character is no key", async () => {
    const { stored, said } = await load("in.jsonl", '{"id":"\\ud83d"}\n{"id":"\\ud83e"}');
    expect(stored).toEqual({});
    expect(said).toContain("line 2: field id holds half of a character");
  });

  test("a field whose name has a dot, and one in another letter case", async () => {
    const line = '{"address.city":"Graz","ID":1}';
    expect(Object.keys((await load("in.jsonl", line, [], "address.city")).stored)).toEqual(["Graz"]);
    expect(Object.keys((await load("in.jsonl", line, [], '["address.city"]')).stored)).toEqual(["Graz"]);
    expect((await load("in.jsonl", line)).said).toContain('no field id; there is "ID"');
  });
});

describe("tables", () => {
  const prices = 'ID;price;sold\n7;"1.234,50";TRUE\n8;12;\n';

  test("cells are text, or what --types says", async () => {
    expect((await load("in.csv", prices)).stored["7"]).toBe('{"id":"7","price":"1.234,50","sold":"TRUE"}');
    const typed = await load("in.csv", prices, ["--types", "price:number,sold:boolean", "--decimal-comma"]);
    expect(typed.stored).toEqual({
      7: '{"id":"7","price":1234.50,"sold":true}',
      8: '{"id":"8","price":12,"sold":null}',
    });
    expect(typed.said).toContain("column ID is read as id");
  });

  test("what is ambiguous or broken is named by line", async () => {
    const { said, stored } = await load("in.csv", 'id,n\na,1\nb,"1,5"\nc,2,3\nd,x\n', ["--types", "n:number"]);
    expect(Object.keys(stored)).toEqual(["a"]);
    expect(said).toContain("line 3: 1,5 may have a decimal comma: say --decimal-comma");
    expect(said).toContain("line 4: column 3 has a value and no name");
    expect(said).toContain('line 5: column n: "x" is no number');
    expect((await load("in.csv", 'id,n\na,1\nb,"open\nc,2\n')).said).toContain("line 3: no row from here on");
    expect((await load("in.csv", "name,n\na,1\n")).said).toContain("no column id in the first 20 rows");
    expect((await load("in.csv", "id,n,n\na,1,2\n")).said).toContain("names n twice");
  });
});

test("packings that are not read are named", async () => {
  const { code, said } = await load("in.csv.xz", new Uint8Array([0xfd, 0x37, 0x7a, 0x58, 0x5a, 0, 0]));
  expect(code).toBe(1);
  expect(said).toContain("is packed with xz: unpack it first");
  expect((await load("book.xlsx", "PK\x03\x04…")).said).toContain("a spreadsheet has to be saved as CSV");
});

test("where chunks end makes no difference", async () => {
  const lines = Buffer.from('{"id":1}\r\n\r\n{"id":"é"}\r{"id":3}\n\n{"id":4}');
  const values = Buffer.from('[ {"id": 1, "t": "a\\"]}"},\r\n\t{"id":\n"é", "n": [1, 2]},{"id": 1 2}\n]\n');
  const read = async (reader, bytes, size) => {
    const found = [];
    const chunks = (async function* () {
      for (let i = 0; i < bytes.length; i += size) yield bytes.subarray(i, i + size);
    })();
    for await (const batch of reader(chunks)) {
      for (const record of batch) found.push(`${record.line} ${Buffer.from(record.bytes)}`);
    }
    return found;
  };
  for (let size = 1; size <= values.length; size++) {
    expect(await read(textLines, lines, size)).toEqual([
      '1 {"id":1}',
      "2 ",
      '3 {"id":"é"}',
      '4 {"id":3}',
      "5 ",
      '6 {"id":4}',
    ]);
    expect(await read(jsonValues, values, size)).toEqual([
      '1 {"id":1,"t":"a\\"]}"}',
      '2 {"id":"é","n":[1,2]}',
      '3 {"id":1 2}',
    ]);
  }
});

describe("keys that may collide are announced", () => {
  test.each([
    ["{a}:{b}", '{"a":"x:y","b":"z"}\n{"a":"x","b":"y:z"}', 'field a contains the separator ":"'],
    ["{a}{b}", '{"a":1,"b":23}\n{"a":12,"b":3}', "field a varies in length"],
    ["a", '{"a":1}\n{"a":"1"}\n{"a":"2"}', "field a occurs with and without quotes"],
  ])("%s", async (key, lines, reason) => {
    const { code, said } = await load("in.jsonl", lines, ["--last-wins"], key);
    expect(code).toBe(0);
    expect(said.match(/^warning: .*/gm)).toEqual([expect.stringContaining(reason)]);
  });

  test("but not those that cannot", async () => {
    const lines = '{"a":"AT","b":1,"c":"x:y"}\n{"a":"DE","b":"none","c":"z"}';
    const { stored, said } = await load("in.jsonl", lines, [], "k:{a}{b}:{c}:");
    expect(Object.keys(stored)).toEqual(["k:AT1:x:y:", "k:DEnone:z:"]);
    expect(said).not.toContain("warning");
  });
});

test("columns of --types are found like those of the key, and a missing one is an error", async () => {
  const { stored } = await load("in.csv", "ID,PRICE\na,1.5", ["--types", "price:number"]);
  expect(stored).toEqual({ a: '{"id":"a","price":1.5}' });
  const misspelt = await load("in.csv", "id,price\na,1.5", ["--types", "prize:number"]);
  expect(misspelt.stored).toEqual({});
  expect(misspelt.said).toContain("no column prize in the first 20 rows: the header seems to be id, price");
});

test("the key of a table is a column with a dot in its name, or a field of a JSON column", async () => {
  const flat = await load("in.csv", "address.city,n\nGraz,1", [], "address.city");
  const nested = await load("in.csv", 'address;n\n{"city":"Linz"};1', ["--types", "address:json"], "address.city");
  expect(Object.keys({ ...flat.stored, ...nested.stored })).toEqual(["Graz", "Linz"]);
});

test.each([
  ["in.jsonl", '\n{"id":"a"}\n{"id":"b","n":"LONG"}\n{"id":"c"}'],
  ["in.csv", "id,n\na,1\nb,LONG\nc,3"],
  ["quoted.csv", 'id,n\na,1\nb,"LONG\nstill,in the cell"\nc,3'],
])("a line of %s that is too long is reported and skipped", async (name, text) => {
  const { stored, said } = await load(name, text.replace("LONG", "x".repeat(65 * 1024 * 1024)));
  expect(Object.keys(stored)).toEqual(["a", "c"]);
  expect(said).toContain("line 3: longer than 64 MiB");
});

test("UTF-32 is named", async () => {
  const bytes = Uint32Array.from(`\uFEFF${LINES}`, (letter) => letter.codePointAt(0));
  expect((await load("in.jsonl", bytes)).said).toContain("the input is UTF-32");
});

test("only a finished command shows 100 %, not one that has read its input", async () => {
  let shown = "";
  const progress = new ProgressLine("import", "records", { isTTY: true, write: (text) => (shown += text) });
  await Bun.sleep(120);
  progress.update(1, 1);
  expect(shown).toContain(" 99% ");
  progress.finish(2);
  expect(shown).toContain(" 100% ");
});

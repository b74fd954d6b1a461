/** Tables and files as people have them: each is stored right, or refused with advice that works. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runImport } from "../../../src/cli/import/import.ts";
import { recordsOf } from "../../../src/cli/import/input-records.ts";
import { keyTemplate } from "../../../src/cli/import/record-key.ts";
import { recordsTask } from "../../../src/cli/import/records-task.ts";
import { ReplacedRecords } from "../../../src/cli/import/replaced-records.ts";
import { importKeys } from "../../../src/cli/import/sources/import-keys.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { Random } from "../../../src/core/random.ts";
import { scaled } from "../../scale.ts";
import { temporaryDirectory } from "../run-main.ts";
import { contents, type Served, serve } from "./served-database.ts";

const directory = temporaryDirectory();
let server: Served;
let loadCount = 0;

beforeAll(async () => {
  server = await serve();
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

function fileWith(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory.path, name), content);
  return join(directory.path, name);
}

/** Imports into a new bucket. `column` gives one field of each record. */
async function load(content: string | Uint8Array, flags = "--key id", name = "in.csv") {
  const bucket = `b${++loadCount}`;
  await server.ask("BUCKET", "CREATE", bucket);
  const words = flags.split(" ").filter(Boolean);
  const { code, out, err } = await server.cli("import", fileWith(name, content), "--bucket", bucket, ...words);
  const pairs = (await contents(server.database, bucket)).map((pair) => pair.split(/=(.*)/s));
  const column = (field: string) => pairs.map(([, value]) => JSON.parse(value)[field]);
  return { code, out, err, keys: pairs.map(([key]) => key), column };
}

const containing = expect.stringContaining;
const oneColumn = (cells: string[]) => ["id;n", ...cells.map((cell, i) => `${10 + i};${cell}`)].join("\n");

describe("quotation marks", () => {
  const stray = 'id\ttitle\tyear\na\t"Odd\t1990\nb\tPlain\t1991\nc\tSingle 12"\t1992\nd\tLast\t1993\n';

  test.each([
    ["between tabs", stray, "lines 2 to 4"],
    ["in the last column", 'id\ttitle\na\t"Odd\nb\t12"\nd\tLast\n', "lines 2 to 3"],
    ["in the header", 'id\t"title\na\tOdd\nb\t12"\nd\tLast\n', "lines 1 to 3"],
    ["that is not doubled", 'id,name,size\na,"Pipe 2"",3\nb,"Tube",4\nd,"Cap",1\n', "lines 2 to 3"],
    ["that joins only cells", 'id,name,size\na,"Pipe 2"","3"\nd,"Cap",1\n', "line 2: a stray"],
    ["after a backslash", 'id,note\na,"a \\"b\\" c"\nd,x\n', "line 2: CSV writes"],
  ])("a stray one %s is refused", async (_, table, place) => {
    expect(await load(table)).toMatchObject({ code: 1, out: containing(place), keys: ["d"] });
  });

  test("both advised options work, and a doubtful case gets a warning", async () => {
    expect((await load(stray, "--key id --quotes none")).column("title")).toEqual([
      '"Odd',
      "Plain",
      'Single 12"',
      "Last",
    ]);
    expect(await load(stray, "--key id --quotes csv")).toMatchObject({ code: 0, keys: ["a", "d"] });
    const valid = [",", ", ", ";"].map((separator) => stray.replaceAll("\t", separator));
    for (const table of [...valid, 'id,n\na,"x\nb,y"\n', 'id\n"a\nb"\n', 'id\tn\tm\na\t"x\nb\ty"\n']) {
      expect(await load(table)).toMatchObject({ code: 0, err: containing("warning: line 2: quotation marks") });
    }
  });

  test("cells of several lines, and marks that join nothing, stay as they are", async () => {
    const cells = [
      '"1 Main St, Apt 4\nSpringfield, IL"',
      '"""Hi"" she said\nand left"',
      '"Odd" Tales',
      '5" pipe',
      '"C:\\"',
    ];
    const { err, column } = await load(["id,text,n", ...cells.map((cell, i) => `${i},${cell},1`)].join("\n"));
    expect(err).toBe("");
    expect(column("text")).toEqual([
      "1 Main St, Apt 4\nSpringfield, IL",
      '"Hi" she said\nand left',
      cells[2],
      cells[3],
      "C:\\",
    ]);
  });

  test("wherever marks fall, no row vanishes without a message (seed 16)", async () => {
    const random = new Random(16);
    for (let round = 0; round < scaled(500); round++) {
      const separator = random.chance(0.5) ? "," : "\t";
      const cell = () => ["x", "x", "x", "", '"x', 'x"', '"x"', '"x""', '""'][random.below(9)];
      const rows = Array.from({ length: 5 }, (_, i) => [i, cell(), cell()].join(separator));
      const table = [["id", "a", "b"].join(separator), ...rows].join("\n");
      const source = (async function* () {
        yield Buffer.from(table);
      })();
      const input = { file: "in.csv", format: null, encoding: null, separator: null, types: null, quotes: null };
      const notes = [];
      const records = (
        await Array.fromAsync(recordsOf(source, input, keyTemplate("id"), (note) => notes.push(note)))
      ).flat();
      const isReported = notes.length > 0 || records.some(({ problem }) => problem !== null);
      if (!isReported) expect([table, records.length]).toEqual([table, 5]);
    }
  });
});

async function recordsIn(text: string, options: object, chunkBytes = 4096) {
  const bytes = Buffer.from(text);
  const source = (async function* () {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  })();
  const input = { file: "-", format: null, encoding: null, separator: null, types: null, quotes: null, ...options };
  return (await Array.fromAsync(recordsOf(source, input, keyTemplate("id"), () => {}))).flat();
}

test("valid CSV with commas or semicolons needs no option (seed 4180)", async () => {
  const random = new Random(4180);
  const pieces = ["x", ",", ";", "\n", '"', "\\", " ", "\t", "|id|a|b", ";id;a;b", '\n{"a":1}'];
  const text = () => Array.from({ length: random.below(6) }, () => random.pick(pieces)).join("");
  for (let round = 0; round < scaled(400); round++) {
    const separator = random.pick([",", ";"]);
    const quoted = (cell) =>
      /["\n]/.test(cell) || cell.includes(separator) ? `"${cell.replaceAll('"', '""')}"` : cell;
    const rows = ["p", "q", "r"].map((id) => ({ id, a: text(), b: text() }));
    const table = [["id", "a", "b"], ...rows.map(Object.values)]
      .map((row) => row.map(quoted).join(separator))
      .join("\n");
    const read = (await recordsIn(table, {})).map(({ problem, bytes }) => problem ?? JSON.parse(Buffer.from(bytes)));
    expect(read, table).toEqual(rows);
  }
});

describe("a table without a header", () => {
  test.each([
    ["1,Zoe\n2,Ann\n", "1"],
    ["a1,Zoe\na2,Ann\n", "Zoe"],
    ["1,Zoe\n2,Ann\n", "id"],
  ])("%j with the key %s gets advice", async (table, key) => {
    expect((await load(table, `--key ${key}`)).err).toContain("--columns");
  });

  test("the line sep= is skipped, and a title gets a warning", async () => {
    const found = await load("sep=;\nReport\n1;Zoe\n", "--key id --columns id,name");
    expect(found).toMatchObject({ keys: ["1", "Report"], err: containing("row 2 is read as a record") });
  });

  test("years are names of columns", async () => {
    expect((await load("id,2030,2031\na,1500,1600\n")).err).toBe("");
  });

  test.each(["1,Zoe\n2,Ann", "1\tZoe\n2\tAnn", "1, Zoe\n2, Ann", "id;name\n1;Zoe\n2;Ann", "```\n1,Zoe\n2,Ann\n```"])(
    "--columns reads %j",
    async (table) => {
      expect((await load(table, "--key id --columns id,name")).column("name")).toEqual(["Zoe", "Ann"]);
    },
  );

  test.each(["id,id", "a,b", "id,,b", "id,a --format json", "id,a --keyed"])(
    "--columns %s is refused",
    async (flags) => {
      expect(await load("1,2\n", `--key id --columns ${flags}`)).toMatchObject({ keys: [], err: containing("--") });
    },
  );
});

describe("an object of records", () => {
  const object = '{\n "a": {"id": 1},\n "b": {"id": 2}\n}';

  test("is imported with --keyed, which the refusals name", async () => {
    expect((await load(object, "", "in.json")).err).toContain("--keyed");
    expect((await load(object, "--key id", "in.json")).out).toContain("--keyed");
    const { code, keys, column } = await load(object, "--keyed --verify", "in.json");
    expect([code, keys, column("id")]).toEqual([0, ["a", "b"], [1, 2]]);
  });

  test.each(['"":1', '"b":', '"b":tru', "b:1", '"b" 1', '"\\ud800":1', '"\\x":1'])(
    "the member %s fails alone",
    async (bad) => {
      expect(await load(`{"a":1,${bad},"c":2}`, "--keyed")).toMatchObject({ code: 1, keys: ["a", "c"] });
    },
  );

  test("an array is refused, and one that is cut between its records fails", async () => {
    expect(await load('[{"id":1}]', "--keyed")).toMatchObject({ keys: [], err: containing("--keyed") });
    expect(await load('[{"id":1},', "--key id", "in.json")).toMatchObject({ code: 1, keys: ["1"] });
  });

  test("any object is read in any chunks, and any cut is reported (seed 7)", async () => {
    const random = new Random(7);
    const values = [12345, null, '}",\\', [1, { a: "]" }], {}, "é"];
    for (let round = 0; round < 200; round++) {
      const members = ['a":', "é}\\", "c ,"].map((name) => [name, random.pick(values)]);
      const json = JSON.stringify(Object.fromEntries(members), null, random.below(2));
      const read = async (text) =>
        (await recordsIn(text, { keyed: true }, 1 + random.below(9))).map(
          ({ key, bytes, problem }) => problem ?? [key, JSON.parse(Buffer.from(bytes))],
        );
      expect(await read(json)).toEqual(members);
      const cut = await read(json.slice(0, 1 + random.below(json.length - 1)));
      expect(cut).toEqual([...members.slice(0, cut.length - 1), containing("ends before")]);
    }
  });
});

describe("types", () => {
  test("markers of missing values get advice, and become null with --null", async () => {
    const table = oneColumn(["31", "\\N", "NULL"]);
    expect((await load(table, "--key id --types n:number")).out).toMatch(/--null '\\N'.*\n.*--null 'NULL'/);
    for (const flags of ["", "--types auto"]) expect((await load(table, `--key id ${flags}`)).err).toContain("--null");
    expect((await load(table, "--key id --types n:number --null \\N --null NULL")).column("n")).toEqual([
      31,
      null,
      null,
    ]);
  });

  test.each([" ", "\u00a0", "\u202f", "'"])("%j between thousands is noted, and read on request", async (mark) => {
    const table = oneColumn([`1${mark}200`, `-1${mark}000${mark}000.5`]);
    expect((await load(table, "--key id --types auto")).err).toMatch(/column n .*--thousands.*n:number/);
    expect((await load(table, "--key id --types n:number --thousands")).column("n")).toEqual([1200, -1000000.5]);
    const french = await load(table.replace(".", ","), "--key id --types n:number --decimal-comma");
    expect(french.column("n")).toEqual([1200, -1000000.5]);
  });

  test("the advice for a comma names each option that fits, with its result", async () => {
    const table = oneColumn(["6,718", "2,480,000.5", "12,34,567", "915"]);
    const { out, err } = await load(table, "--key id --types auto");
    expect(out).toMatch(/line 2: .*--thousands for 6718.*--decimal-comma for 6\.718/);
    expect(err).toMatch(/line 3: .*--thousands for 2480000\.5; or give/);
    expect((await load(table, "--key id --types auto --thousands")).column("n")).toEqual([
      6718, 2480000.5, 1234567, 915,
    ]);
    expect((await load(oneColumn(["0,750"]), "--key id --types auto")).out).not.toContain("--thousands");
    expect(await load(oneColumn(["1,5"]), "--key id --types auto --thousands")).toMatchObject({ code: 1, keys: [] });
    expect((await load(table, "--key id --thousands --decimal-comma")).err).toContain("only one of them");
  });

  test("a comma is no decimal comma in a table with decimal points, nor in a column of pairs", async () => {
    const table = 'id,area,position\na1,652,"33,65"\na2,180.5,"12.5,-69.9"\na3,0.44,"41,200"\n';
    const { code, err, column } = await load(table, "--key id --types auto");
    expect([code, column("area"), column("position")]).toEqual([
      0,
      [652, 180.5, 0.44],
      ["33,65", "12.5,-69.9", "41,200"],
    ]);
    expect(err).toMatch(/^warning: column position stays text [^\n]*\n$/);
    expect(err).not.toContain("--decimal-comma");
    expect((await load(table, "--key id --types auto --decimal-comma")).column("position")[0]).toBe("33,65");
    const prices = 'id,n,m\na,"1,5",1\nb,"6,718",0.5\n';
    const loaded = await load(prices, "--key id --types auto");
    expect([loaded.column("n"), loaded.err]).toEqual([["1,5"], containing("column n stays text")]);
    expect(loaded.out).toMatch(/line 3: column n: .*--thousands for 6718; or give/);
    expect((await load(prices, "--key id --types n:number,m:number")).out).not.toContain("--decimal-comma");
  });

  test("auto keeps numbers, leaves codes as text, and warns of the mixture", async () => {
    const [numbers, codes] = [
      ["1", "-2.5", "1e5", "25e6", "1.5E+10", "1e-07"],
      ["12e456", "314e59", "1e999", "007"],
    ];
    const { err, column } = await load(oneColumn([...numbers, ...codes]), "--key id --types auto");
    expect(column("n")).toEqual([...numbers.map(Number), ...codes]);
    expect(err).toBe(
      "warning: column n has a number in line 2 and text in line 8; --types auto,n:text makes all of it text\n",
    );
    const german = await load(oneColumn(["192.168.100.200", "1.200.000.000"]), "--key id --types auto --decimal-comma");
    expect(german.column("n")).toEqual(["192.168.100.200", 1_200_000_000]);
  });

  test("an empty key cell is called empty", async () => {
    expect((await load("id,n\n,kg\n", "--key id --types auto")).out).toContain("line 2: field id is empty");
  });

  test("booleans of SQL are read where the column is declared", async () => {
    const table = oneColumn(["t", "F", "1", "0"]);
    expect((await load(table, "--key id --types n:boolean")).column("n")).toEqual([true, false, true, false]);
    expect((await load(table, "--key id --types auto")).column("n")).toEqual(["t", "F", 1, 0]);
  });
});

describe("rows and columns that are no data", () => {
  const report = "id,city,sold\na,Lyon,10\nb,Graz,5\nTotal,,15\nNote: provisional,,\n";

  test("a total that adds up is skipped with its footnote; one that does not is only named", async () => {
    expect(await load(report)).toMatchObject({ code: 0, keys: ["a", "b"], err: containing("line 4, line 5: skipped") });
    const keys = ["Note: provisional", "Total", "a", "b"];
    expect(await load(report, "--key id --all-rows")).toMatchObject({ keys, err: "" });
    expect(await load(report.replace("15", "16"))).toMatchObject({ keys, err: containing("line 4, line 5: read as") });
    expect((await load("key,value\na,1\nb,2\ntotal,3\n", "")).keys).toEqual(["a", "b", "total"]);
  });

  test.each([
    ["id,n\na,1\nb,2\nTotal,3\n", ["Total", "a", "b"]],
    ["id,city,n\na,Lyon,1\nb,Graz,2\nsum,0,3\nNote: x,,\n", ["Note: x", "a", "b", "sum"]],
    ["id,remark,n\na,,1\nb,late,2\nTotal,,3\n", ["Total", "a", "b"]],
  ])("a row with all the cells of a record is imported, even if it adds up: %j", async (table, keys) => {
    expect(await load(table)).toMatchObject({ code: 0, keys });
  });

  test.each(["```csv\nid,n\na,1\n```\n", "~~~\nid\na\n~~~"])("the code fence of %j is skipped", async (table) => {
    expect(await load(table)).toMatchObject({ code: 0, keys: ["a"] });
  });

  test.each(["(1 row affected)", "1 row selected.", "Time: 3ms", "\\.", "EOF", "Rows: 1,", "---,---"])(
    "the last line %j gets a note",
    async (line) => {
      expect((await load(`id,n\na,1\n${line}\n`)).err).toContain("line 3: read as a record");
    },
  );

  test("a title that names the key is no header", async () => {
    expect((await load("id, name and age\nid;name;age\na;Ann;3\n")).keys).toEqual(["a"]);
  });

  test("a first row that looks like a record is refused, and --columns settles it either way", async () => {
    const table = "u1,Ann\nu2,Bob\n";
    expect(await load(table, "--key u1")).toMatchObject({ code: 1, keys: [], err: containing("--columns") });
    expect((await load(table, "--key id --columns id,name")).keys).toEqual(["u1", "u2"]);
    expect(await load("q1,name\nq2,Bob\n", "--key q1 --columns q1,name")).toMatchObject({ code: 0, keys: ["q2"] });
    // In a list, a line that equals the name is a record.
    expect((await load("q1\nq2\n", "--key q1")).err).toContain("remove it");
  });

  test("a repeated header is skipped, but not the same word in a list", async () => {
    const joined = await load("Sales\nid,n\na,1\n\uFEFFSales\nid,n\nb,2\n", "--key id --types n:number");
    expect(joined).toMatchObject({
      code: 0,
      keys: ["a", "b"],
      err: containing("line 4, line 5: skipped as a repeated"),
    });
    expect((await load("id\na\nid\n")).keys).toEqual(["a", "id"]);
  });

  test.each([
    ["pandas", ",id,name\n1,a,Ann\n2,b,Bob\n"],
    ["write.csv of R", '"","id","name"\n"1","a","Ann"\n"2","b","Bob"\n'],
    ["write.table of R", '"id","name"\n"1","a","Ann"\n"2","b","Bob"\n'],
    ["write.table of R without quotes", "id\tname\n1\ta\tAnn\n2\tb\tBob\n"],
  ])("the unnamed first column of %s is read, and can be the key", async (_, table) => {
    const { keys, err, column } = await load(table);
    expect([keys, column("name"), err]).toEqual([["a", "b"], ["Ann", "Bob"], containing("read as column1")]);
    expect((await load(table, "--key column1")).keys).toEqual(["1", "2"]);
  });

  test("an unquoted comma in every row does not shift the columns", async () => {
    expect(await load("id,n\n1,1,5\n2,2,5\n")).toMatchObject({ code: 1, keys: [] });
  });
});

describe("other files", () => {
  const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");

  test.each([
    ["(.xls,", hex("d0cf11e0a1b11ae1 0000")],
    ["(.xlsx,", Buffer.concat([hex("504b0304"), Buffer.alloc(26), Buffer.from("[Content_Types].xml")])],
    ["snapshot restore", hex("0000000000000000 0400000000000000 edda0ced 02000000")],
    ["sqlite3 -json", Buffer.from("SQLite format 3\0")],
  ])("a file that cannot be read gets the advice %s", async (advice, content) => {
    for (const flags of ["", "--key id"]) expect((await load(content, flags, "file")).err).toContain(advice);
  });

  test.each([
    ["x.tsv", [], "JSON lines"],
    ["x.csv", ["--format", "jsonl"], "JSON lines"],
    ["x.json", ["--format", "csv"], "CSV"],
    ["x.mdb", [], "JSON lines"],
  ])("an export to %s %j names its format and is read back", async (name, flags, format) => {
    await server.ask("SET", "a", "1\t2");
    const file = join(directory.path, name);
    expect((await server.cli("export", file, ...flags)).err).toContain(`as ${format}\n`);
    expect(await server.cli("import", file, "--bucket", name)).toMatchObject({ code: 0 });
    expect(await contents(server.database, name)).toEqual(["a=1\t2"]);
  });

  test("ids of MongoDB are keys, and other objects and wrapped arrays get advice", async () => {
    const mongo = await load('{"_id":1}\n{"_id":{"$oid":"0a"}}\n{"_id":{"day":1}}', "--key _id", "in.jsonl");
    expect(mongo).toMatchObject({ keys: ["0a", "1"], out: containing("such as _id.day") });
    expect((await load('{"total":1,"data":[{"id":"a"}]}', "--key id", "in.json")).out).toContain("jq -c '.data[]'");
    for (const wrapped of [
      '{"data":[{"id":"a"},\n{"id":"b"}]}',
      '{"data":[\n{"id":"a"}\n]}',
      '{"n":1,\r\n"data":[{"id":1}]}',
    ])
      expect((await load(wrapped, "--key id", "in.json")).out).toContain("jq -c '.data[]'");
    for (const cut of ['{"id":"a","b":[{"c":1},', '{"id":"a",'])
      expect((await load(`${cut}\n{"id":"b"}\n{"id":"c"}\n`, "--key id", "in.txt")).keys).toEqual(["b", "c"]);
  });

  test("the features of GeoJSON are its records, however they are divided into lines", async () => {
    const features = ["a", "b"].map((id) => ({ type: "Feature", id, properties: { features: [1], name: `"]}${id}` } }));
    const whole = { type: "FeatureCollection", name: "features", crs: { features: [2] }, features, bbox: [1, 2] };
    const line = JSON.stringify(whole);
    const sorted = JSON.stringify({ features, type: whole.type });
    for (const text of [
      line,
      sorted,
      line.replace("}},{", "}},\n{"),
      JSON.stringify(whole, null, 2),
      `${line}\n${line}`,
    ]) {
      const loaded = await load(text, "--key id --last-wins", "in.geojson");
      expect(loaded).toMatchObject({ code: 0, keys: ["a", "b"], err: containing("array features") });
      expect(loaded.column("properties")).toEqual(features.map(({ properties }) => properties));
    }
    expect((await load(line, "--key name", "in.geojson")).keys).toEqual(["features"]);
    expect((await load(line, "--key features[0].id", "in.geojson")).keys).toEqual(["a"]);
    expect((await load(`${line.slice(0, -1)},"id":"all"}`, "--key id", "in.geojson")).keys).toEqual(["all"]);
    expect((await load(line.slice(0, -30), "--key id", "in.geojson")).code).toBe(1);
    const unnamed = line.replace("}},{", "}},\n{").replace('"id":"b",', "");
    expect((await load(unnamed, "--key id", "in.geojson")).out).toContain("line 2: no field id");
  });
});

describe("comments above a table", () => {
  const comments = (count, text = 'made, by,"us') => `# ${text}\n`.repeat(count);
  const [header, rows] = ["id\tname\tn\n", "a\tAnn, B, C\t1\nb\tBob\t2\n"];
  const given = "--key id --columns id,name,n";

  test.each([
    ["a header", comments(30) + header + rows, "--key id"],
    ["a header, and name its key", comments(3, "columns: name, id, n, more") + header + rows, "--key id"],
    ["a header that begins with #", `${comments(30)}#n\tid\n1\ta\n2\tb\n`, "--key id"],
    ["rows", `${comments(30, "one, two, three")}\n${rows}`, given],
    ["rows, with open quotes", `${comments(3, 'x\t"y')}${rows}`, given],
    ["rows, and end with their names", `${comments(30)}# ${header}${rows}`, given],
  ])("are skipped if they precede %s", async (_, table, flags) => {
    expect(await load(table, flags, "in.tsv")).toMatchObject({ code: 0, keys: ["a", "b"] });
  });

  test("count as lines", async () => {
    expect((await load(`${comments(30)}${header}\tAnn\t1\n`)).out).toContain("line 32: the key is empty");
  });

  test("are refused if they may be records, or hide the table", async () => {
    const doubtful = `${comments(30, "one, two, three")}a,Ann,1\n`;
    expect(await load(doubtful, given)).toMatchObject({ code: 1, keys: [], err: containing("line 1 begins with #") });
    for (const flags of [given, "--key id"])
      expect(await load(comments(30, "a"), flags)).toMatchObject({ code: 1, err: containing("30 lines begin with #") });
    expect((await load(doubtful, `${given} --all-rows --last-wins`)).keys).toEqual(["# one", "a"]);
  });

  test("records and headers may begin with #", async () => {
    const colours = "#f00,red\n#0f0,green\n";
    expect((await load(colours, "--key id --columns id,name")).keys).toEqual(["#0f0", "#f00"]);
    expect((await load(`${colours}none,x\n`, "--key id --columns id,name")).keys).toEqual(["#0f0", "#f00", "none"]);
    expect((await load(`${colours}a,x,1\nb,y,2\n`, given)).keys).toEqual(["#0f0", "#f00", "a", "b"]);
    expect((await load(`#,id\n${colours}none,x\n`)).keys).toEqual(["green", "red", "x"]);
  });
});

describe("a key that repeats", () => {
  const READING = { format: null, encoding: null, types: null, checkpoint: null, giveUpAfter: 60_000 };

  test.each([
    ["a table", "id,n\na,1\nb,1\na,2\n", "--key id"],
    ["JSON lines", '{"id":"a"}\n{"id":"b"}\n{"id":"a","n":2}\n', "--key id"],
    ["an object", '{"a":1,"b":1,"a":2}', "--keyed"],
    ["an export", "key,value\na,1\nb,1\na,2\n", ""],
  ])("fails the import of %s, unless the last one wins", async (_, input, flags) => {
    const refused = { code: 1, out: containing('key "a"'), err: containing("--last-wins") };
    expect(await load(input, flags, "in")).toMatchObject(refused);
    expect(await load(input, `${flags} --last-wins --verify`, "in")).toMatchObject({ code: 0, keys: ["a", "b"] });
  });

  test("is usual in a log of commands, and a second import repeats nothing", async () => {
    const set = (value) => `*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n${value}\r\n`;
    expect(await load(set(1) + set(2), "--verify", "in.resp")).toMatchObject({ code: 0, keys: ["a"] });
    const again = () => server.cli("import", fileWith("again.csv", "id\na\nb\n"), "--key", "id", "--bucket", "again");
    expect([(await again()).code, (await again()).code]).toEqual([0, 0]);
  });

  test.each([
    ["records", ["--key", "key"]],
    ["an export", []],
  ])("is noticed across the checkpoint of %s, which itself repeats nothing", async (kind, flags) => {
    const lines = (keys) => keys.map((key) => `{"key":"${key}","value":"1"}\n`).join("");
    const resumed = async (first, rest) => {
      const args = ["import", fileWith(`${kind}.jsonl`, lines(first)), "--bucket", `b${++loadCount}`, ...flags];
      const targets = parseTargets(server.address);
      const options = { ...READING, file: args[1], bucket: args[3], targets, keepsCheckpoint: true };
      const { signal } = new AbortController();
      if (flags.length > 0) await runImport(recordsTask(options, "key"), options, signal);
      else await importKeys(options, { prefix: new Uint8Array(), database: null, tls: {} }, signal);
      fileWith(`${kind}.jsonl`, lines([...first, ...rest]));
      const { code, err } = await server.cli(...args, "--resume");
      expect(err).toContain("resuming");
      return code;
    };
    expect(await resumed(["a", "b"], ["c"])).toBe(0);
    expect(await resumed(["a", "b"], ["a"])).toBe(1);
    expect(await resumed(["a", "a"], ["c"])).toBe(1);
  });
});

describe("the summary", () => {
  test("counts the records that later ones replaced, of a table and of an export", async () => {
    const { out } = await load("id,n\na,1\nb,1\na,2\na,3\n", "--key id --verify");
    expect(out.split("\n")[1]).toBe(
      '2 records were replaced by later ones with the same key, first by line 4 (key "a"), line 5 (key "a")',
    );
    expect((await load("id,n\na,1\nb,1\n")).out).not.toContain("replaced");
    expect(await load("key,value\na,1\na,2\n", "--verify")).toMatchObject({ code: 1, out: containing("1 record was") });
  });

  test("counts exactly while its memory grows", () => {
    const replaced = new ReplacedRecords();
    for (let i = 0; i < 30_000; i++) replaced.add(Buffer.from(`${i % 20_000}`), () => `record ${i}`);
    expect(replaced.summary()).toEqual([expect.stringMatching(/^10000 records .* record 20000, .* record 20004$/)]);
  });

  test("warns if there was nothing to import", async () => {
    expect(await load("id,n\n")).toMatchObject({ code: 0, err: containing("has no records") });
    expect(await load("key,value\na,1\n", "--prefix b")).toMatchObject({
      code: 0,
      err: containing("has no keys that"),
    });
  });
});

describe("--verify compares the expiry", () => {
  const FAR = 4_102_444_800_000;

  test.each([
    [FAR, FAR + 1_000, 0],
    [FAR, FAR - 1_001, 1],
    [FAR, null, 1],
    [null, FAR, 1],
  ])("%p in the source and %p stored gives the exit code %d", async (expiresAtMs, stored, code) => {
    await server.ask("SET", "e", "1", ...(stored === null ? [] : ["PXAT", `${stored}`]));
    const file = fileWith("e.jsonl", JSON.stringify({ key: "e", value: "1", expiresAtMs }));
    expect(await server.cli("import", file, "--verify-only")).toMatchObject({ code });
  });

  test("a record has none, and a time to live may have run for a while", async () => {
    await server.ask("SET", "r", '{"id":"r"}', "PXAT", `${FAR}`);
    const { out } = await server.cli("import", fileWith("r.jsonl", '{"id":"r"}'), "--key", "id", "--verify-only");
    expect(out).toContain("its expiry is 2100-01-01T00:00:00.000Z instead of never");
    await server.ask("SET", "t", "1", "EX", "500");
    const file = fileWith("t.resp", "*5\r\n$3\r\nSET\r\n$1\r\nt\r\n$1\r\n1\r\n$2\r\nEX\r\n$3\r\n600\r\n");
    expect(await server.cli("import", file, "--verify-only")).toMatchObject({ code: 0 });
  });
});

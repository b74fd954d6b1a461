/** The JSON commands on bytes agree with JSON.parse and with the same changes made to parsed values. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { jsonProblem } from "../../src/core/bytes/json-text.ts";
import { Random } from "../../src/core/random.ts";
import { NAMED_ROWS } from "../../src/keys/command-table.ts";
import { Workspace } from "../../src/keys/workspace.ts";
import { parsedCall } from "../../src/server/binary/calls.ts";
import { scaled } from "../scale.ts";

const SEED = 29;
const key = utf8("k");
const NAMES = ["a", "b", "ä ,]", 'q"\\', "constructor"];
const pick = (random, items) => items[random.below(items.length)];

/** The answer, and the value afterwards. */
function run(document: string, name: string, ...words: string[]) {
  const value = utf8(document);
  const parsed = parsedCall({ type: "call", key, name, arguments: words.map((word) => utf8(word)) });
  const workspace = new Workspace(0, 1 << 20, () => false);
  workspace.load("b", key, {
    kind: "stamped",
    stampHigh: 0,
    stampLow: 1,
    valueBytes: value.length,
    expiryMs: 0,
    value,
  });
  const write = { kind: "write", key, value: parsed, type: NAMED_ROWS.get(name).number, modifiers: 0, expiryMs: 0 };
  const result = "kind" in parsed ? parsed : "run" in parsed ? parsed.run(value) : workspace.execute("b", write);
  const [written] = workspace.writes();
  const other = result.kind === "reply" ? JSON.stringify(result.reply) : String(result.value ?? result.kind);
  const answer = result.kind === "bytes" ? text(result.bytes) : (result.message ?? other);
  return { answer, after: written === undefined ? document : written.value && text(written.value) };
}

function randomValue(random: Random, depth = 0) {
  const kind = depth === 0 ? random.below(2) : depth > 3 ? 2 : random.below(4);
  if (kind >= 2) return pick(random, [0, -1.5e-7, true, false, null, "", 'x,"}\\', "😀\n"]);
  const items = Array.from({ length: random.below(4) }, () => randomValue(random, depth + 1));
  return kind === 0 ? items : Object.fromEntries(items.map((item) => [pick(random, NAMES), item]));
}

test(`the scanner accepts exactly the UTF-8 texts that JSON.parse accepts (seed ${SEED})`, () => {
  const random = new Random(SEED);
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const alphabet = [...utf8('{}[]",:\\u0e1.-+E t\n'), 0, 0x80, 0xc0, 0xe0, 0xed, 0xa0, 0xf4, 0x90];
  const counts = [0, 0];
  for (let i = 0; i < scaled(20_000); i++) {
    const bytes = [...utf8(JSON.stringify(randomValue(random, random.below(3)), null, random.below(2)))];
    for (let left = random.below(3); left > 0; left--)
      bytes.splice(
        random.below(bytes.length + 1),
        random.below(2),
        ...(random.chance(0.7) ? [pick(random, alphabet)] : []),
      );
    const input = Uint8Array.from(bytes);
    let isJson = true;
    try {
      JSON.parse(decoder.decode(input));
    } catch {
      isJson = false;
    }
    counts[Number(isJson)]++;
    if ((jsonProblem(input) === null) !== isJson) throw new Error(`wrong about ${text(input)}`);
  }
  expect(Math.min(...counts)).toBeGreaterThan(scaled(5000));
});

/** The matches as pairs of parent and member. */
function modelMatches(root, steps) {
  const membersOf = (value) => (typeof value === "object" && value !== null ? Object.keys(value) : []);
  const select = (value, step) => [
    ...membersOf(value)
      .filter((member) => step.name === "*" || member === String(step.name))
      .map((member) => [value, member]),
    ...(step.isDeep ? membersOf(value).flatMap((member) => select(value[member], step)) : []),
  ];
  return steps.reduce((found, step) => found.flatMap(([of, member]) => select(of[member], step)), [[[root], 0]]);
}

test(`get, set and del agree with a model (seed ${SEED})`, () => {
  const random = new Random(SEED);
  let matchCount = 0;
  for (let i = 0; i < scaled(4000); i++) {
    const document = JSON.stringify(randomValue(random), null, random.below(3));
    const steps = Array.from({ length: 1 + random.below(2) }, () => ({
      name: pick(random, [...NAMES, "*", "*", 0, 1]),
      isDeep: random.chance(0.3),
    }));
    const path = `$${steps.map(({ name, isDeep }) => `${isDeep ? ".." : ""}[${name === "*" ? name : JSON.stringify(name)}]`).join("")}`;
    const model = JSON.parse(document);
    const matches = modelMatches(model, steps);
    const values = matches.map(([of, member]) => of[member]);
    expect(run(document, "json.get", "INDENT", "  ", "NEWLINE", "\n", "SPACE", " ", path).answer).toBe(
      JSON.stringify(values, null, 2),
    );
    if (matches.length === 0) continue;
    matchCount++;
    for (const [of, member] of matches) of[member] = "new";
    expect(JSON.parse(run(document, "json.set", path, '"new"').after)).toEqual(model);
    const remove = (_, value) =>
      Array.isArray(value) ? value.filter((one) => one !== "new") : value === "new" ? undefined : value;
    expect(JSON.parse(run(document, "json.del", path).after)).toEqual(JSON.parse(JSON.stringify(model, remove)));
  }
  expect(matchCount).toBeGreaterThan(scaled(500));
});

const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** The algorithm of RFC 7396. */
function merged(target, patch) {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) members.delete(name);
    else members.set(name, merged(members.get(name), value));
  }
  return Object.fromEntries(members);
}

test(`merge agrees with RFC 7396 (seed ${SEED})`, () => {
  const random = new Random(SEED);
  const object = (depth) =>
    depth > 2 || random.chance(0.2)
      ? randomValue(random, 3)
      : Object.fromEntries(NAMES.filter(() => random.chance(0.5)).map((name) => [name, object(depth + 1)]));
  for (let i = 0; i < scaled(4000); i++) {
    const [targets, patch] = [[object(0), object(0)], object(0)];
    const [document, json] = [targets, patch].map((value) => JSON.stringify(value, null, random.below(2)));
    const { answer, after } = run(document, "json.merge", "$[1,0,1]", json);
    expect([answer, JSON.parse(after)]).toEqual(["ok", targets.map((target) => merged(target, patch))]);
  }
});

const latin1 = (value: string) => Buffer.from(value).toString("latin1");
const nearest = (index, { length }) => Math.max(0, index < 0 ? length + index : Math.min(index, length - 1));
const isString = (value) => typeof value === "string";

/** By name: the matches that it concerns, its arguments, and the reply and new value for one match. */
// biome-ignore format: a table
const MODELS = (a: number, b: number) => ({
  arrlen: [Array.isArray, [], (list) => [list.length]],
  objlen: [isObject, [], (object) => [Object.keys(object).length]],
  objkeys: [isObject, [], (object) => [Object.keys(object).map(latin1)]],
  strlen: [isString, [], (string) => [Buffer.byteLength(string)]],
  arrindex: [Array.isArray, ["[ ]", a, b], (list) => [list.findIndex((one, i) =>
    JSON.stringify(one) === "[]" && i >= nearest(a, list) && i < (b > 0 ? b : list.length + b))]],
  toggle: [(value) => typeof value === "boolean", [], (flag) => [Number(!flag), () => !flag]],
  strappend: [isString, [' "\\u00e9" '], (string) => [Buffer.byteLength(string) + 2, () => `${string}é`]],
  arrinsert: [Array.isArray, [0, 1, "[]"], (list) => [list.length + 2, (now) => [1, [], ...now]]],
  arrpop: [Array.isArray, [a], (list) => [list.length === 0 ? null : latin1(JSON.stringify(list[nearest(a, list)])),
    (now) => now.toSpliced(nearest(a, list), 1)]],
  arrtrim: [Array.isArray, [a, b], (list) => [list.slice(a, nearest(b, list) + 1).length,
    (now) => now.slice(a, nearest(b, list) + 1)]],
});

test(`the commands on arrays, objects and strings agree with a model, also for nested matches (seed ${SEED})`, () => {
  const random = new Random(SEED);
  for (let i = 0; i < scaled(20_000); i++) {
    const document = JSON.stringify(randomValue(random), null, random.below(3));
    const [name, [concerns, words, model]] = pick(
      random,
      Object.entries(MODELS(random.below(9) - 4, random.below(9) - 4)),
    );
    const root = JSON.parse(document);
    const matches = modelMatches(root, [{ name: "*", isDeep: true }]);
    const outcomes = matches.map(([of, member]) => (concerns(of[member]) ? model(of[member]) : [null]));
    // Inner matches come later, and are changed first.
    for (const [k, [of, member]] of [...matches.entries()].reverse())
      if (outcomes[k][1] !== undefined) of[member] = outcomes[k][1](of[member]);
    const { answer, after } = run(document, `json.${name}`, "$..*", ...words.map(String));
    expect([JSON.parse(answer), JSON.parse(after)], `${name} ${words} of ${document}`).toEqual([
      outcomes.map(([reply]) => reply),
      root,
    ]);
  }
});

const MIXED = '{"s":"é","t":true,"n":[3.0,3,9007199254740992,9007199254740993,{"a":1,"b":"\\u0078"}],"o":{"n":[]}}';
const ODD = '{ "id": 9007199254740993, "p":1.50,"\\u0061":{} , "l":[0,1,2,3] }';
const DEEP = `${"[".repeat(512)}${"]".repeat(512)}`;

test.each([
  [ODD, "json.set $.p 2.0", "ok", ODD.replace("1.50", "2.0")],
  [ODD, "json.set a.b 1e400", "ok", ODD.replace("{}", '{"b":1e400}')],
  [ODD, "json.set $.__proto__ 1 NX", "ok", ODD.replace("] }", '],"__proto__":1 }')],
  [ODD, "json.set $.p 1 NX", "nil", ODD],
  [ODD, "json.set $.x 1 XX", "nil", ODD],
  [ODD, "json.set $.x.y 1", "nil", ODD],
  [ODD, "json.set $.l[4] 1", "array index out of range", ODD],
  [ODD, "json.set $..x 1", "wrong static path", ODD],
  [ODD, "json.set $.p {", "the new value is not JSON at offset 1", ODD],
  [ODD, `json.set $.p ${DEEP}`, "the value is nested deeper than 512", ODD],
  [ODD, `json.set $.l[*] "${"x".repeat(20_000)}"`, "several matches may lengthen a value by 65536 bytes", ODD],
  [ODD, "json.get .id", "9007199254740993", ODD],
  [ODD, "json.get $.l[-1,0,1:3,::2]", "[3,0,1,2,0,2]", ODD],
  [ODD, "json.get p $['a']", `{"p":[1.50],"$['a']":[{}]}`, ODD],
  [ODD, "json.get p .l[0]", '{"p":1.50,".l[0]":0}', ODD],
  [ODD, "json.get .x", "Path '.x' does not exist", ODD],
  [ODD, "json.get $.l[?(@>1)]", "[2,3]", ODD],
  [ODD, "json.del $.l[?@!=1]", "3", ODD.replace(/\[.*\]/s, (list) => list.replace(/0,\s*|,\s*[23]/g, ""))],
  [ODD, "json.set $.l[?@>9] 1", "wrong static path", ODD],
  [ODD, "json.set $.l[?@>9] 1 XX", "nil", ODD],
  [ODD, "json.get format String $.p", "[1.50]", ODD],
  [ODD, "json.get $.p FORMAT EXPAND", "the only supported FORMAT is STRING", ODD],
  ['{"format":1}', "json.get format", "1", '{"format":1}'],
  [ODD, "json.get $.l.length()", "JSONPath functions such as length() are not supported", ODD],
  [ODD, "json.get $.l[", "invalid JSONPath at offset 3", ODD],
  [ODD, "json.del", "1", null],
  ['{"a":1,"a":2}', "json.get $.a", "[2]", '{"a":1,"a":2}'],
  ['{"a":1,"a":2}', "json.del $.a", "2", "{}"],
  [MIXED, "json.type $.*", '["string","boolean","array","object"]', MIXED],
  [MIXED, "json.type $.n[0:2]", '["number","integer"]', MIXED],
  [MIXED, "json.type", '"object"', MIXED],
  [MIXED, "json.type .x", "nil", MIXED],
  [MIXED, "json.objlen .x", "nil", MIXED],
  [MIXED, "json.objlen .t", "wrong type of path value - expected object but found boolean", MIXED],
  [MIXED, "json.objkeys .t", "Path '.t' does not exist or not an object", MIXED],
  [MIXED, "json.strlen .x", "Path '.x' does not exist", MIXED],
  [MIXED, "json.arrlen ..n", "5", MIXED],
  [MIXED, "json.arrlen $.x", "[]", MIXED],
  [MIXED, "json.arrindex n 3", "1", MIXED],
  [MIXED, "json.arrindex n 30e-1", "0", MIXED],
  [MIXED, "json.arrindex n 9007199254740993", "3", MIXED],
  [MIXED, 'json.arrindex n {"b":"x","a":1}', "4", MIXED],
  [MIXED, 'json.arrindex n {"b":"x","a":"1"}', "-1", MIXED],
  [MIXED, "json.arrindex n x", "the searched value is not JSON at offset 0", MIXED],
  [MIXED, "json.toggle t", '"false"', MIXED.replace("true", "false")],
  [MIXED, "json.toggle s", "Path 's' does not exist or not a bool", MIXED],
  [MIXED, "json.strappend s 1", "the appended value is no JSON string", MIXED],
  [MIXED, "json.arrpop ..n 0", "nil", MIXED.replace("3.0,", "")],
  [MIXED, "json.arrpop n x", "value is not an integer or out of range", MIXED],
  [MIXED, "json.arrinsert $..n 1 7", "index out of bounds", MIXED],
  [MIXED, "json.clear $..*", "2", '{"s":"é","t":true,"n":[],"o":{}}'],
  ["[0,0.0,-2,1e-9,[ ],null]", "json.clear $[*]", "2", "[0,0.0,0,0,[ ],null]"],
  ['"a"', 'json.strappend "b"', "2", '"ab"'],
  [ODD, "json.arrinsert l -1 7 8", "6", ODD.replace("2,3]", "2,7,8,3]")],
  [ODD, "json.arrinsert $.l[*] 0 {", "the new value is not JSON at offset 1", ODD],
  [ODD, "json.arrinsert $['l','l'] 4 7", "[5,5]", ODD.replace("3]", "3,7]")],
  [ODD, "json.arrinsert l -5 7", "index out of bounds", ODD],
  [ODD, `json.arrinsert l 0 ${DEEP.slice(1, -1)}`, "the value is nested deeper than 512", ODD],
  [
    ODD,
    "json.nummultby $['id','p','l'] 2",
    "[18014398509481986,3.0,null]",
    ODD.replace(/9\d+/, "18014398509481986").replace("1.50", "3.0"),
  ],
  [ODD, "json.nummultby p 1.5e308", "result is not a number", ODD],
  [
    ODD,
    'json.merge $ {"p":null,"a":{"b":1.10,"c":null}}',
    "ok",
    ODD.replace('"p":1.50,', "").replace("{}", '{"b":1.10}'),
  ],
  [ODD, "json.merge $.p null", "ok", ODD.replace("1.50", "null")],
  [ODD, "json.merge $.a.b 1", "ok", ODD.replace("{}", '{"b":1}')],
  [ODD, "json.merge $.x.y 1", "nil", ODD],
  ['{"a":{"a":{}}}', 'json.merge $..a {"x":1}', "ok", '{"a":{"a":{"x":1},"x":1}}'],
  ['{"a":1,"b":2,"a":3}', 'json.merge $ {"a":null}', "ok", '{"b":2}'],
  ['{"a":1}', `json.merge $ {"a":2,"b":"${"x".repeat(70_000)}"}`, "ok", `{"a":2,"b":"${"x".repeat(70_000)}"}`],
  [
    '["",""]',
    `json.strappend $[*] "${"x".repeat(40_000)}"`,
    "several matches may lengthen a value by 65536 bytes",
    '["",""]',
  ],
  ["plain", "json.arrpop", "the value is not JSON at offset 0", "plain"],
  ["plain", "json.del $.a", "the value is not JSON at offset 0", "plain"],
  [DEEP, "json.get $..*..*..*", "the path needs too many passes over the document", DEEP],
])("case %#", (document, line, answer, after) => {
  expect(run(document, ...line.split(" "))).toEqual({ answer, after });
});

test("repeated matches cannot multiply an answer without limit", () => {
  const document = `[["${"x".repeat(100_000)}"]]`;
  const { answer, after } = run(document, "json.arrpop", `$[${Array(200).fill(0)}]`);
  expect([answer, after === document]).toEqual(["the answer exceeds the value by 16777216 bytes", true]);
});

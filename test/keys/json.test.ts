/** The JSON commands on bytes agree with JSON.parse and with the same changes made to parsed values. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { NAMED_ROWS } from "../../src/keys/command-table.ts";
import { jsonProblem } from "../../src/core/bytes/json-text.ts";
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
  const answer = result.kind === "bytes" ? text(result.bytes) : (result.message ?? String(result.value ?? result.kind));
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
  [ODD, "json.get $.l[?(@>1)]", "JSONPath filter expressions, [?(...)], are not supported", ODD],
  [ODD, "json.get $.l.length()", "JSONPath functions such as length() are not supported", ODD],
  [ODD, "json.get $.l[", "invalid JSONPath at offset 3", ODD],
  [ODD, "json.del", "1", null],
  ['{"a":1,"a":2}', "json.get $.a", "[2]", '{"a":1,"a":2}'],
  ['{"a":1,"a":2}', "json.del $.a", "2", "{}"],
  ["plain", "json.del $.a", "the value is not JSON at offset 0", "plain"],
  [DEEP, "json.get $..*..*..*", "the path needs too many passes over the document", DEEP],
])("case %#", (document, line, answer, after) => {
  expect(run(document, ...line.split(" "))).toEqual({ answer, after });
});

/** Filters in paths select what RFC 9535 says, and their work has limits. */
import { expect, spyOn, test } from "bun:test";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { pathReader } from "../../src/keys/json/documents.ts";
import { longTest, scaled } from "../scale.ts";
import { FIRST_SEED as SEED } from "../seed.ts";

/** The matches as JSON, or the message of the error. */
function get(document: string, path: string): string {
  const read = pathReader(path);
  const result = typeof read === "function" ? read(utf8(document)) : read;
  return result.kind === "bytes" ? text(result.bytes) : result.message;
}

const MIXED = '[1,2.0,"1","é",true,false,null,[1],{"a":1},{"a":null,"b-c":{"d":[5]}}]';
const nested = (open: string, close: string, depth: number) => `${open.repeat(depth)}@${close.repeat(depth)}`;

// biome-ignore format: a table
test.each([
  [MIXED, "$[?@==2]", "[2.0]"],
  [MIXED, "$[?(0.1e1 <= @)]", "[1,2.0]"],
  [MIXED, "$[?@>'1']", '["é"]'],
  [MIXED, "$[?@>=false]", "[false]"],
  [MIXED, "$[?@.a==null].b-c", '[{"d":[5]}]'],
  [MIXED, "$[?(@.a)].a", "[1,null]"],
  [MIXED, "$[?@.b-c.d[-1]==5].a", "[null]"],
  [MIXED, "$[? @ ['b-c'] .d[?@>4] ].a", "[null]"],
  [MIXED, "$[?@..d].a", "[null]"],
  [MIXED, "$[?@[0]==$[0]]", "[[1]]"],
  [MIXED, "$[?@==1||@==2&&@==3]", "[1]"],
  [MIXED, "$[?@==true,0,?@==null]", "[true,1,null]"],
  [MIXED, "$.[?@==true]", "[true]"],
  [MIXED, "[?@<3]", "1"],
  [MIXED, "$[0][?@==1]", "[]"],
  ['[{"a":1},{"b":1},{}]', "$[?@.a!=1]", '[{"b":1},{}]'],
  ['[{"a":1},{"b":1},{}]', "$[?@.a==@.b]", "[{}]"],
  ['{"x":{"n":1},"y":{"n":2}}', "$[?(@.n==2)]", '[{"n":2}]'],
  ['[{"a":1,"b":[2]},{"b":[2.0],"a":1},{"a":1},[]]', "$[?@==$[0]].a", "[1,1]"],
  ["[9007199254740992,9007199254740993]", "$[?@==9007199254740993]", "[9007199254740993]"],
  ["[999999999999999,9007199254740993,-0]", "$[?@>999999999999998.5&&@<1e15||@==0]", "[999999999999999,-0]"],
  ['[null,"null",[],{},0,"",false]', "$[?@==null||@==$[2]||@==$.none]", "[null,[]]"],
  ['["\\uffff","😀"]', '$[?@>"\\uffff"]', '["😀"]'],
  [String.raw`["a'\")]","\u0062"]`, String.raw`$[?@=='a\'")]'||@=="b"]`, String.raw`["a'\")]","\u0062"]`],
  ["[1]", "$[?(@=~'a')]", "JSONPath regular expressions, =~, are not supported"],
  ["[1]", "$[?match(@,'a')]", "JSONPath functions such as match() are not supported"],
  ["[1]", "$[?(@.length()>1)]", "JSONPath functions such as length() are not supported"],
  ["[1]", "$[(@.length-1)]", "JSONPath script expressions, [(...)], are not supported"],
  ["[1]", "$[?@.*==1]", "a JSONPath filter cannot compare a path that may have several matches"],
  ["[1]", "$[?(@=1)]", "invalid JSONPath at offset 5"],
  ["[1]", "$[?(true)]", "invalid JSONPath at offset 8"],
  ["[1]", "$[?@=='\\x']", "invalid JSONPath at offset 6"],
  ["[1]", `$[?${nested("(", ")", 31)}]`, "[1]"],
  ["[1]", `$[?${nested("(", ")", 32)}]`, "a JSONPath filter is nested at most 32 deep"],
  ["[1]", `$[?${nested("!", "", 32)}]`, "a JSONPath filter is nested at most 32 deep"],
  ["[1]", `$[?${nested("@[?", "]", 32)}]`, "a JSONPath filter is nested at most 32 deep"],
])("in %s, %s gives %s", (document, path, answer) => expect(get(document, path)).toBe(answer));

test("a path from the root is searched once, and not for each element", () => {
  const document = JSON.stringify({ wanted: 7, list: Array.from({ length: 5_000 }, (_, i) => i) });
  expect(get(document, "$.list[?@==$.wanted]")).toBe("[7]");
});

test("a filter decodes each literal once, and a tested value once for all its comparisons", () => {
  const document = JSON.stringify(Array(100).fill("\n"));
  const path = `$[?${Array(10).fill('@=="\\t"').join("||")}]`;
  using parse = spyOn(JSON, "parse");
  expect(get(document, path)).toBe("[]");
  expect(parse.mock.calls.length).toBeLessThan(150);
});

longTest("nested descents and long filters end at the budget of a search", () => {
  const tooMany = "the path needs too many passes over the document";
  expect(get(`${"[".repeat(512)}${"]".repeat(512)}`, `$${"..[?@".repeat(30)}.x${"]".repeat(30)}`)).toBe(tooMany);
  expect(get(JSON.stringify(Array(10_000).fill(0)), `$[?${Array(600).fill("1==2").join("||")}]`)).toBe(tooMany);
});

const NAMES = ["a", "b", "é-1"];
const SCALARS = [0, 1, -1.5, 1e21, "", "a", "ab", "'\")]\\", "é\n", true, false, null];
const isContainer = (value) => typeof value === "object" && value !== null;
const childrenOf = (value) => (isContainer(value) ? Object.values(value) : []);
const withDescendants = (value) => [value, ...childrenOf(value).flatMap(withDescendants)];
const isEqual = (a, b) => Bun.deepEquals(a, b, true);
const isLess = (a, b) => typeof a === typeof b && ["number", "string"].includes(typeof a) && a < b;
const OPERATORS = {
  "==": isEqual,
  "!=": (a, b) => !isEqual(a, b),
  "<": isLess,
  ">": (a, b) => isLess(b, a),
  "<=": (a, b) => isLess(a, b) || isEqual(a, b),
  ">=": (a, b) => isLess(b, a) || isEqual(a, b),
};

function randomValue(random: Random, depth = 0) {
  if (depth > 0 && random.chance(depth / 3)) return random.pick(SCALARS);
  const items = Array.from({ length: random.below(5) }, () => randomValue(random, depth + 1));
  return random.chance(0.5) ? items : Object.fromEntries(items.map((item) => [random.pick(NAMES), item]));
}

/** This and the next function return a text, and its meaning as a function of the tested value and the root. */
function randomPath(random: Random) {
  const start = random.pick(["@", "@", "@", "$"]);
  const steps = Array.from({ length: random.below(3) }, () => random.pick([...NAMES, 0, -1]));
  const texts = steps.map((step) =>
    typeof step === "number" ? `[${step}]` : random.pick([`.${step}`, `['${step}']`]),
  );
  const child = (value, step) =>
    Array.isArray(value)
      ? typeof step === "number"
        ? value.at(step)
        : undefined
      : isContainer(value)
        ? value[step]
        : undefined;
  return [start + texts.join(""), (value, root) => steps.reduce(child, start === "@" ? value : root)];
}

function randomTest(random: Random, depth = 0) {
  const space = random.pick(["", " "]);
  const kind = random.below(depth > 2 ? 3 : 7);
  const [path, find] = randomPath(random);
  if (kind === 0) return [path, (...at) => find(...at) !== undefined];
  if (kind <= 2) {
    const literal = random.pick(SCALARS);
    const json = JSON.stringify(literal);
    const single = json.replaceAll("'", "\\'").replaceAll('\\")', '")').replace(/^"|"$/g, "'");
    const [other, findOther] = random.chance(0.3) ? randomPath(random) : [random.pick([json, single]), () => literal];
    const [operator, holds] = random.pick(Object.entries(OPERATORS));
    if (kind === 1) return [[path, operator, other].join(space), (...at) => holds(find(...at), findOther(...at))];
    return [[other, operator, path].join(space), (...at) => holds(findOther(...at), find(...at))];
  }
  const [[a, isA], [b, isB], [c, isC]] = [0, 1, 2].map(() => randomTest(random, depth + 1));
  if (kind === 3) return [`!${space}(${a})`, (...at) => !isA(...at)];
  if (kind === 4)
    return [`${path}[?${a}]`, (value, root) => childrenOf(find(value, root)).some((one) => isA(one, root))];
  if (kind === 5)
    return [["(", a, "||", b, "&&", c, ")"].join(space), (...at) => isA(...at) || (isB(...at) && isC(...at))];
  return [["((", a, "||", b, ")", "&&", c, ")"].join(space), (...at) => (isA(...at) || isB(...at)) && isC(...at)];
}

test(`random filters select what a model on parsed values selects (seed ${SEED})`, () => {
  const random = new Random(SEED);
  let matchCount = 0;
  for (let i = 0; i < scaled(10_000); i++) {
    const [root, [filter, holds], isDeep] = [randomValue(random), randomTest(random), random.chance(0.5)];
    const path = `$${isDeep ? ".." : ""}[?${filter}]`;
    const expected = (isDeep ? withDescendants(root) : [root]).flatMap(childrenOf).filter((one) => holds(one, root));
    const document = JSON.stringify(root, null, random.below(2));
    expect(get(document, path), `${path} in ${document}`).toBe(JSON.stringify(expected));
    matchCount += expected.length;
  }
  expect(matchCount).toBeGreaterThan(scaled(10_000) / 2);
});

test(`a damaged filter gives matches or the error of a path (seed ${SEED})`, () => {
  const random = new Random(SEED);
  const pieces = [..."[]()?!@$.*,:'\"\\=<>&|~ -0e\n", "..", "null", "\ud800", ""];
  for (let i = 0; i < scaled(10_000); i++) {
    const path = [...`[?${randomTest(random, 2)[0]}]`];
    for (let left = random.between(1, 3); left > 0; left--)
      path.splice(random.between(1, path.length), random.below(2), random.pick(pieces));
    expect(get(JSON.stringify(randomValue(random)), `$${path.join("")}`), path.join("")).toMatch(/^\[|JSONPath/);
  }
});

longTest("the values of one JSON.MGET share the spare part of the budget", () => {
  const read = pathReader(`$[?${Array(600).fill("1==2").join("||")}]`);
  const kindOf = (count: number) => read(utf8(JSON.stringify(Array(count).fill(0)))).kind;
  expect([kindOf(600), kindOf(600), kindOf(0)]).toEqual(["bytes", "error", "bytes"]);
});

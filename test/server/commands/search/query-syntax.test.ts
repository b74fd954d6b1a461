/**
 * The parser of FT.SEARCH's queries: random trees keep their meaning, and damaged queries are refused with an offset.
 */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/core/bytes/bytes.ts";
import { Random } from "../../../../src/core/random.ts";
import { parseDefinition } from "../../../../src/indexing/definition.ts";
import { testOf } from "../../../../src/modules/query/language/filter.ts";
import { documentOf } from "../../../../src/indexing/json-document.ts";
import { planQuery } from "../../../../src/modules/query/plan/planner.ts";
import { parseSearchQuery } from "../../../../src/modules/query/ports/query-syntax.ts";
import { scaled } from "../../../scale.ts";
import { FIRST_SEED } from "../../../seed.ts";

const index = parseDefinition("i", {
  separate: true,
  fields: { tag: "string", n: "number", title: "text", body: "text", v: { type: "vector", dimensions: 2 } },
});
const TAGS = ["a", "ab", "a b", "x-y@z.at", "a|b}*", "ü\\", "$n", " a "];
const WORDS = ["red", "reds", "shoe", "größe"];
const parameters = new Map([
  ["n", utf8("2")],
  ["long", new Uint8Array(100_000)],
  ["v", new Uint8Array(Float32Array.of(1, -2).buffer)],
  ...TAGS.map((tag, at) => [`t${at}`, utf8(tag)]),
]);
const textFields = index.fields.filter(({ type }) => type === "text");
const parse = (query) => parseSearchQuery(query, { fields: index.fields, textFields, parameters });
const filterOf = (query) =>
  planQuery([index], { where: parse(query).where, scan: true }, { readable: [""] }).query.filter;

/** A query that needs no brackets around it, and its meaning. */
function randomTerm(random, depth) {
  const [tag, word, n] = [random.pick(TAGS), random.pick(WORDS), random.below(5) - 2];
  const escaped = tag.replace(/[^a-zü]/g, "\\$&");
  const has = (text, wanted) => text.split(" ").includes(wanted);
  if (depth > 0 && random.chance(0.7)) {
    const [[a, isA], [b, isB], [c, isC]] = [1, 2, 3].map(() => randomTerm(random, depth - 1));
    return random.pick([
      [`-${a}`, (doc) => !isA(doc)],
      [`(${a} ${b})`, (doc) => isA(doc) && isB(doc)],
      [`( ${a} ${b} | ${c} )`, (doc) => (isA(doc) && isB(doc)) || isC(doc)],
      [`(${a}|-${b} ${c})`, (doc) => isA(doc) || (!isB(doc) && isC(doc))],
    ]);
  }
  return random.pick([
    ["*", () => true],
    [`@tag:{${escaped}}`, (doc) => doc.tag === tag],
    [`@tag:{ $t${TAGS.indexOf(tag)} | "a b" }`, (doc) => doc.tag === tag || doc.tag === "a b"],
    [`@tag : { ${escaped}* | a b }`, (doc) => doc.tag?.startsWith(tag) || doc.tag === "a b"],
    ["ismissing(@tag)", (doc) => doc.tag === undefined],
    [`@n:[${n} ($n]`, (doc) => doc.n >= n && doc.n < 2],
    [`@n:[(${n}.0, +INF]`, (doc) => doc.n > n],
    [`@n:[-$n ${n}e0]`, (doc) => doc.n >= -2 && doc.n <= n],
    [`@n:[${n}]`, (doc) => doc.n === n],
    [`@n!=${n}`, (doc) => doc.n !== n],
    ["@n <= .5", (doc) => doc.n <= 0.5],
    [word.replace("r", "R"), (doc) => has(doc.title, word) || has(doc.body, word)],
    ["@title|body:red*", (doc) => `${doc.title} ${doc.body}`.includes("red")],
    [`@title:(${word} -shoe)`, (doc) => has(doc.title, word) && !has(doc.title, "shoe")],
    [`@body:"${word} shoe"`, (doc) => doc.body === `${word} shoe`],
  ]);
}

test(`random queries match the documents that their trees match (seed ${FIRST_SEED})`, () => {
  const random = new Random(FIRST_SEED);
  const words = () => `${random.pick(WORDS)} ${random.pick(WORDS)}`;
  const docs = Array.from({ length: 40 }, () => ({
    tag: random.pick([...TAGS, undefined]),
    n: random.below(7) - 3,
    title: words(),
    body: words(),
  }));
  const documents = docs.map((doc) => documentOf(utf8(JSON.stringify(doc))));
  for (let round = 0; round < scaled(500); round++) {
    const [query, isMatch] = randomTerm(random, 3);
    const filter = filterOf(query);
    expect([query, documents.map(testOf(filter))]).toEqual([query, docs.map((doc) => Boolean(isMatch(doc)))]);
  }
});

test(`a damaged query is understood, or refused with an offset inside it (seed ${FIRST_SEED})`, () => {
  const random = new Random(FIRST_SEED);
  const pieces = [...'(){}[]|-*@:$\\"=>~%;, \0\n😀', "=>", "KNN", "__proto__", "1e999", ""];
  let refusedCount = 0;
  for (let round = 0; round < scaled(5000); round++) {
    let query = randomTerm(random, 2)[0] + random.pick(["", "=>[KNN $n @v $v AS d]=>{$EF_RUNTIME: 9;}"]);
    for (let edits = random.between(1, 3); edits > 0; edits--) {
      const at = random.below(query.length + 1);
      query = query.slice(0, at) + random.pick(pieces) + query.slice(at + random.below(3));
    }
    try {
      filterOf(query);
    } catch (error) {
      const offset = /^Syntax error at offset (\d+) /.exec(error.message)?.[1];
      expect([query, Number(offset) <= Buffer.byteLength(query), error.code]).toEqual([
        query,
        true,
        "INVALID_ARGUMENT",
      ]);
      refusedCount += 1;
    }
  }
  expect(refusedCount).toBeWithin(scaled(2000), scaled(4900));
});

test("KNN takes its options in both forms", () => {
  const knn = { field: "v", vector: Float32Array.of(1, -2), k: 2, efSearch: 9, distanceName: "d" };
  expect(parse("*=>[KNN $n @v $v EF_RUNTIME 9 AS d]")).toEqual({ where: {}, knn, named: expect.any(Set) });
  expect(parse("(*) => [knn 2 @v $v]=>{$EF_RUNTIME: 9; $YIELD_DISTANCE_AS: d}").knn).toEqual(knn);
});

test.each([
  ["", "0 near the end: a word, a field or a bracket is expected"],
  ["größe @nope:{a}", '9 near "nope:{a}": the index has no field "nope"'],
  ["red @n:{a}", '4 near "@n:{a}": "n" is a NUMERIC field, and this needs a TAG field'],
  ["@n:[1 two]", '6 near "two]": a number is expected'],
  ["@tag:{$none}", 'there is no parameter "none"'],
  ["(red", "4 near the end: ) is expected"],
  ["%red%", "fuzzy matching is not supported"],
  ["*red", "a star may only end a word"],
  ["@v:[VECTOR_RANGE -1 $v]", "the radius is a number from 0 on"],
  ["@v:[VECTOR_RANGE 1 $v] | a", "VECTOR_RANGE cannot be one side of |"],
  ["-(a @v:[VECTOR_RANGE 1 $v])", "VECTOR_RANGE cannot be negated"],
  ["@v:[VECTOR_RANGE 1 $v] @v:[VECTOR_RANGE 2 $v]", "at most one VECTOR_RANGE"],
  ["@v:[VECTOR_RANGE 1 $v]=>[KNN 1 @v $v]", "KNN cannot be combined with VECTOR_RANGE"],
  ["@v:[VECTOR_RANGE 1 $v]=>{$EPSILON: x}", "EPSILON is a number from 0 on"],
  ["*=>[KNN 1 @v $n]", "the vector has 1 bytes, and 2 numbers of FLOAT32 have 8"],
  ["(".repeat(100_000), "nested deeper than 64"],
  [`@tag:{${"a*|".repeat(300)}a}`, "more than 256 conditions"],
  ["@tag:{$long|$long|$long}", "the parameters exceed"],
  ["a ".repeat(100_000), "more than 256 conditions"],
])("a refusal names its place and cause: %#", (query, message) => {
  expect(() => parse(query)).toThrow(message);
});

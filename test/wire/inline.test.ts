import { expect, test } from "bun:test";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { splitInline } from "../../src/wire/inline.ts";
import { RequestArguments } from "../../src/wire/request-arguments.ts";

function split(line: string): string[] | null {
  const bytes = utf8(line);
  const request = new RequestArguments();
  if (!splitInline(bytes, 0, bytes.length, request)) return null;
  return Array.from({ length: request.count }, (_, i) => request.text(i));
}

test("blanks separate, quotes join", () => {
  expect(split("  SET  key\tvalue ")).toEqual(["SET", "key", "value"]);
  expect(split("SET \"a b\" 'c d'")).toEqual(["SET", "a b", "c d"]);
  expect(split('SET "" x')).toEqual(["SET", "", "x"]);
});

test("escapes are Redis's", () => {
  expect(split('"\\x41\\n\\r\\t\\b\\a\\"\\\\\\q"')).toEqual(['A\n\r\t\b\x07"\\q']);
  expect(split("'it\\'s \\n'")).toEqual(["it's \\n"]);
  expect(split('"\\xZZ"')).toEqual(["xZZ"]);
});

test("a closing quote ends its argument", () => {
  expect(split('"a"b')).toBeNull();
  expect(split("'a'b")).toBeNull();
  expect(split('"a')).toBeNull();
});

test("a last argument of JSON is taken byte for byte", () => {
  expect(split('SET user:1 {"name": "Alice", "score": 100}')).toEqual([
    "SET",
    "user:1",
    '{"name": "Alice", "score": 100}',
  ]);
  expect(split('SET k [1,  "a b", {"x": "}"}]  ')).toEqual(["SET", "k", '[1,  "a b", {"x": "}"}]  ']);
  expect(split('SET k {"never": "closed')).toEqual(["SET", "k", '{"never": "closed']);
});

test("a bracket that closes before the end leaves Redis's rules in force", () => {
  expect(split("SET {tag}key value")).toEqual(["SET", "{tag}key", "value"]);
  expect(split("DEL {a}1 {b}2 {c}")).toEqual(["DEL", "{a}1", "{b}2", "{c}"]);
});

test.each([
  ['{"name": "Alice", "score": 100}'],
  ['{"a":"it\'s }", "b": ["\\"]"]}'],
  ['{ "a" : 1 }'],
  ["[1, 2, 3]"],
  ['[ "a" ]'],
])("the value %s may be followed by options", (json) => {
  expect(split(`SET user:1 ${json} EX 600`)).toEqual(["SET", "user:1", json, "EX", "600"]);
  expect(split(`set {tag}k ${json}\tnx `)).toEqual(["set", "{tag}k", json, "nx"]);
});

test("JSON may stand anywhere in a line that Redis's rules refuse", () => {
  expect(split('HSET {t}h a {"x": 1} b [1, 2] "c d" 3')).toEqual([
    "HSET",
    "{t}h",
    "a",
    '{"x": 1}',
    "b",
    "[1, 2]",
    "c d",
    "3",
  ]);
  expect(split('MSET a {"x": 1} b "open')).toBeNull();
  expect(split('SET a {"x": 1}y EX 1')).toBeNull();
});

test("brackets do not join the words of a line that works by Redis's rules", () => {
  expect(split("RPUSH k [1, 2] x")).toEqual(["RPUSH", "k", "[1,", "2]", "x"]);
  expect(split("ZRANGEBYLEX k [a b] LIMIT")).toEqual(["ZRANGEBYLEX", "k", "[a", "b]", "LIMIT"]);
  expect(split('SET k ["a" NX GET] x')).toEqual(["SET", "k", "[a", "NX", "GET]", "x"]);
});

test("a line of many brackets is split in linear time", () => {
  const line = utf8(`DEL k ${"[ ".repeat(200)}${"] ".repeat(200)}x`);
  let readCount = 0;
  const counted = new Proxy(line, {
    get(bytes, name) {
      readCount += 1;
      return typeof bytes[name] === "function" ? bytes[name].bind(bytes) : bytes[name];
    },
  });
  expect(splitInline(counted, 0, line.length, new RequestArguments())).toBe(true);
  expect(readCount).toBeLessThan(20 * line.length);
});

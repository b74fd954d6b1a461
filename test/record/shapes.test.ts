/** Shapes of decoded MessagePack: what they accept, and what they do with fields of older and newer builds. */
import { expect, test } from "bun:test";
import { anyText, arrayOf, ignoringNil, mapOf, orElse, verbatim, whole } from "../../src/record/shapes.ts";

const MEMBER = mapOf({ id: whole(1, 9), rack: orElse(anyText, "none") }, { peers: arrayOf(whole(), 2) });

test("a map gets the order of its table and the defaults, and loses unknown fields", () => {
  const member = MEMBER({ later: true, peers: [0], id: 9 });
  expect(JSON.stringify(member)).toBe('{"id":9,"rack":"none","peers":[0]}');
  expect(ignoringNil(MEMBER)({ id: 1, rack: null, peers: null })).toStrictEqual({ id: 1, rack: "none" });
});

test("one invalid field makes the map invalid, also if the field is optional", () => {
  const faults = [
    { id: 0 },
    { id: 10 },
    { id: 1.5 },
    { rack: null },
    { rack: 1 },
    { peers: [-1] },
    { peers: [1, 2, 3] },
  ];
  for (const fault of faults) expect(MEMBER({ id: 1, ...fault })).toBeUndefined();
  for (const value of [null, 1, "id", []]) expect(MEMBER(value)).toBeUndefined();
});

test("a value that is passed on keeps the fields of later builds", () => {
  const member = { later: true, id: 1 };
  expect<unknown>(verbatim(MEMBER)(member)).toBe(member);
  expect(verbatim(MEMBER)({ later: true })).toBeUndefined();
});

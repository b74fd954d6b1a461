/** A reader that remembers the last name reads what one without a memory reads. */
import { expect, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { PackReader } from "../../src/wire/message-pack.ts";

test("a name does not depend on the one before it", () => {
  const names = ["", "a", "ab", "ac", "é", "Ã©", "x".repeat(31), "x".repeat(32)];
  const reader = new PackReader();
  for (const name of names.flatMap((first) => names.flatMap((second) => [first, second]))) {
    expect([reader.over(encode(name)).name(255), reader.remaining]).toEqual([name, 0]);
  }
  reader.over(encode("ab")).name(255);
  expect(() => reader.over(encode("ab").subarray(0, 2)).name(255)).toThrow();
  expect(() => reader.over(encode("ab")).name(1)).toThrow();
});

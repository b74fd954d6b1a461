/** The index finds what a comparison with every prefix finds. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { PrefixIndex } from "../../src/core/prefix-index.ts";
import { Random } from "../../src/core/random.ts";
import { newSeed } from "../seed.ts";

const seed = newSeed();

test(`after any additions and removals (seed ${seed})`, () => {
  const random = new Random(seed);
  const word = () => Array.from({ length: random.below(4) }, () => random.below(2)).join("");
  const index = new PrefixIndex();
  const items = [];
  for (let id = 0; id < 1000; id++) {
    const [name, key] = [word(), word()];
    if (random.below(30) < items.length) index.delete(items.splice(random.below(items.length), 1)[0]);
    else {
      items.push({ id, name, prefix: utf8(name) });
      index.add(items.at(-1));
    }
    const found = [];
    index.visitMatches(utf8(`0${key}0`), 1, 1 + key.length, (item) => found.push(item));
    expect(found.sort((a, b) => a.id - b.id)).toEqual(items.filter((item) => key.startsWith(item.name)));
  }
});

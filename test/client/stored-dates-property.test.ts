/**
 * A stored string becomes a Date exactly where the schema asks for a date, and would not have kept the string. Each
 * generated schema comes with values whose dates are in those places. A read must give what the schema makes of them.
 */
import { expect, test } from "bun:test";
import * as v from "valibot";
import { z } from "zod";
import { Values } from "../../src/client/values.ts";
import { Random } from "../../src/core/random.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const LIBRARIES = {
  zod: {
    s: z,
    mapped: (schema, map) => schema.transform(map),
    checked: (schema, check) => schema.refine(check),
    fallback: (schema, value) => schema.catch(value),
    coercedText: () => z.coerce.string(),
    instance: () => z.instanceof(Date),
    tagged: (branches) => z.discriminatedUnion("kind", branches),
  },
  valibot: {
    s: v,
    mapped: (schema, map) => v.pipe(schema, v.transform(map)),
    checked: (schema, check) => v.pipe(schema, v.check(check)),
    fallback: (schema, value) => v.fallback(schema, value),
    coercedText: () => v.pipe(v.unknown(), v.transform(String)),
    instance: () => v.instance(Date),
    tagged: (branches) => v.variant("kind", branches),
  },
};

/** Returns a schema, its description, and a function that makes values for it. */
function generate(library, random: Random, depth: number) {
  const { s, mapped, checked, fallback, coercedText, instance, tagged } = library;
  const pick = (items) => items[random.below(items.length)];
  const some = (max, make) => Array.from({ length: random.below(max + 1) }, (_, i) => make(i));
  // There are few times, so that equal strings meet.
  const date = () => new Date(1.8e12 + 86_400_001 * random.below(4));
  const text = () => date().toJSON();
  const leaves = {
    date: () => [s.date(), date],
    instance: () => [instance(), date],
    dateAsNumber: () => [mapped(s.date(), (at) => at.getTime()), date],
    dateAsText: () => [mapped(s.date(), (at) => at.toJSON()), date],
    dateWithFallback: () => [fallback(s.date(), new Date(0)), date],
    dateOrNumber: () => [s.union([s.number(), s.date()]), () => pick([date(), 7])],
    text: () => [s.string(), text],
    checkedText: () => [checked(s.string(), (given) => given.endsWith("Z")), text],
    textAsLength: () => [mapped(s.string(), (given) => given.length), text],
    coercedText: () => [coercedText(), text],
    dateOrText: () => [s.union([s.date(), s.string()]), text],
    unknown: () => [s.unknown(), () => pick([text(), { at: text() }])],
    number: () => [s.number(), () => 1],
  };
  const parts = [];
  const part = () => parts[parts.push(generate(library, random, depth - 1)) - 1];
  const objectOf = (kind) => {
    const fields = ["a", "b", "c"].slice(random.below(3)).map((name) => [name, part()]);
    const each = (take) => Object.fromEntries(fields.map(([name, field]) => [name, take(field)]));
    const schema = s.object({ kind: s.literal(kind), ...each((field) => field.schema) });
    return [schema, () => ({ kind, ...each((field) => field.make()) })];
  };
  const unionOf = (join) => {
    const branches = [objectOf("x"), objectOf("y")];
    return [join(branches.map(([schema]) => schema)), () => pick(branches)[1]()];
  };
  const containers = {
    object: () => objectOf("x"),
    nullable: ({ schema, make } = part()) => [s.nullable(schema), () => pick([make(), make(), null])],
    array: ({ schema, make } = part()) => [s.array(schema), () => some(3, make)],
    record: ({ schema, make } = part()) => [
      s.record(s.string(), schema),
      () => Object.fromEntries(some(2, (i) => [`k${i}`, make()])),
    ],
    tuple: (a = part(), b = part()) => [s.tuple([a.schema, b.schema]), () => [a.make(), b.make()]],
    union: () => unionOf(s.union),
    taggedUnion: () => unionOf(tagged),
    unionWithRest: () => unionOf((branches) => s.union([...branches, s.object({ kind: s.string() })])),
  };
  const [name, build] = pick(Object.entries(depth === 0 || random.below(5) === 0 ? leaves : containers));
  const [schema, make] = build();
  return { schema, make, shown: parts.length === 0 ? name : `${name}(${parts.map(({ shown }) => shown).join(", ")})` };
}

test.each(Object.keys(LIBRARIES))("a read gives a generated schema of %s the dates that it asks for", (name) => {
  const first = newSeed();
  for (let seed = first; seed < first + scaled(6000); seed++) {
    const { schema, make, shown } = generate(LIBRARIES[name], new Random(seed), 1 + (seed % 3));
    const value = make();
    const stored = new Values({}).encode(value);
    const wanted = schema["~standard"].validate(value).value;
    let output;
    try {
      output = new Values({ schema }).decode(stored, "key");
    } catch (cause) {
      output = cause.message;
    }
    expect({ seed, shown, output }).toEqual({ seed, shown, output: wanted });
  }
});

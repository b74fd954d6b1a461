/**
 * The keywords of JSON Schema 2020-12, one row each. A row checks the keyword's argument and returns its check, or null
 * if it has none of its own. A keyword about one type accepts the values of all other types. Any thread.
 */
import type { Pattern } from "./pattern.ts";
import { type Check, isObject, type Rule, CheckRun, type SchemaNode } from "./run.ts";

/** The keywords of these drafts do not collide, so one table serves them all. */
const DIALECTS = /^https?:\/\/json-schema\.org\/(?:draft\/2020-12|draft\/2019-09|draft-0[67])\/schema#?$/;
const SHOWN_LENGTH_MAX = 120;

/** A keyword at its place in a schema. */
export interface Site {
  readonly keyword: string;
  readonly argument: unknown;
  /** The site of another keyword of the same schema; null if it is absent. */
  sibling(keyword: string): Site | null;
  /** Compiles the argument, or its member `step`, as a schema. */
  child(step?: string | number): SchemaNode;
  /** As `child`, for a schema that applies to the same value. */
  inPlace(step?: string | number): SchemaNode;
  /** The schema that the argument refers to. It has its checks when all references are resolved. */
  target(reference: string): SchemaNode;
  pattern(source: string): Pattern;
  rule(message: string): Rule;
  /** Throws INVALID_ARGUMENT with the place. */
  refuse(reason: string): never;
}

type Keyword = (site: Site) => Check | null;

const isText = (value: unknown): value is string => typeof value === "string";
const isNumber = (value: unknown): value is number => typeof value === "number";
const isList = (value: unknown): value is readonly unknown[] => Array.isArray(value);
const isBoolean = (value: unknown): value is boolean => typeof value === "boolean";
const isCount = (value: unknown): value is number => Number.isInteger(value) && Number(value) >= 0;
const isTexts = (value: unknown): value is readonly string[] => isList(value) && value.every(isText);

// biome-ignore format: a list
const TYPES = new Map<unknown, (value: unknown) => boolean>(Object.entries({
  null: (value: unknown) => value === null, boolean: isBoolean, object: isObject, array: isList, number: isNumber,
  string: isText, integer: Number.isInteger,
}));

function argumentOf<Value>(site: Site, test: (value: unknown) => value is Value, what: string): Value {
  return test(site.argument) ? site.argument : site.refuse(`${site.keyword} takes ${what}`);
}

const textOf = (site: Site): string => argumentOf(site, isText, "a string");
const countOf = (site: Site): number => argumentOf(site, isCount, "a whole number from 0 on");
const namesOf = (site: Site): string[] => Object.keys(argumentOf(site, isObject, "an object"));

function placesOf(site: Site): number[] {
  return [...argumentOf(site, isList, "an array").keys()];
}

function shown(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX).toWellFormed()}...` : text;
}

function demand(site: Site, message: string, holds: Check): Check {
  const rule = site.rule(message);
  return (value, run) => holds(value, run) || run.fail(rule);
}

function bound(words: string, holds: (value: number, limit: number) => boolean): Keyword {
  return (site) => {
    const limit = argumentOf(site, (value): value is number => Number.isFinite(value), "a number");
    if (holds === isMultiple && limit <= 0) site.refuse("multipleOf takes a number above 0");
    // Exact division is slower than the other comparisons.
    const stepCount = holds === isMultiple ? 32 : 0;
    return demand(site, `must be ${words} ${limit}`, (value, run) => {
      run.spend(stepCount);
      return !isNumber(value) || holds(value, limit);
    });
  };
}

/** Divides the shortest decimal forms, because 0.07 / 0.01 is no integer in binary. */
function isMultiple(value: number, divisor: number): boolean {
  if (Number.isSafeInteger(divisor) && Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value % divisor === 0;
  if (!Number.isFinite(value)) return false;
  const decimalOf = (number: number) => {
    const [digits = "", exponent] = number.toExponential().split("e");
    return {
      digits: BigInt(digits.replace(".", "")),
      exponent: Number(exponent) - (digits.split(".")[1]?.length ?? 0),
    };
  };
  const [a, b] = [decimalOf(value), decimalOf(divisor)];
  const scale = 10n ** BigInt(Math.abs(a.exponent - b.exponent));
  return (a.exponent >= b.exponent ? (a.digits * scale) % b.digits : a.digits % (b.digits * scale)) === 0n;
}

/** `measure` returns null for a value of another type. */
function size(unit: string, measure: (value: unknown, run: CheckRun) => number | null): Keyword {
  return (site) => {
    const [limit, isLeast] = [countOf(site), site.keyword.startsWith("min")];
    return demand(site, `must have at ${isLeast ? "least" : "most"} ${limit} ${unit}`, (value, run) => {
      const count = measure(value, run) ?? limit;
      return isLeast ? count >= limit : count <= limit;
    });
  };
}

const LENGTH = size("characters", (value, run) => {
  if (!isText(value)) return null;
  run.spend(value.length >> 4);
  let count = 0;
  for (let at = 0; at < value.length; at += value.codePointAt(at)! > 0xffff ? 2 : 1) count++;
  return count;
});
const ITEM_COUNT = size("items", (value) => (isList(value) ? value.length : null));
const PROPERTY_COUNT = size("properties", (value, run) => (isObject(value) ? run.keysOf(value).length : null));

function type(site: Site): Check {
  const names = new Set(isList(site.argument) ? site.argument : [site.argument]);
  const tests = [...names].map((name) => TYPES.get(name) ?? site.refuse(`there is no type ${shown(name)}`));
  if (tests.length === 0) site.refuse("type takes at least one name");
  const [only] = tests;
  const holds = tests.length === 1 ? only! : (value: unknown) => tests.some((test) => test(value));
  return demand(site, `must be of type ${[...names].join(" or ")}`, holds);
}

function among(site: Site, values: readonly unknown[], message: string): Check {
  const compiling = new CheckRun(Number.POSITIVE_INFINITY);
  const isNested = (value: unknown): boolean => typeof value === "object" && value !== null;
  const plain = new Set(values.filter((value) => !isNested(value)));
  const nested = new Set(values.filter(isNested).map((value) => compiling.canonical(value)));
  return demand(site, message, (value, run) =>
    isNested(value) ? nested.size > 0 && nested.has(run.canonical(value)) : plain.has(value),
  );
}

function uniqueItems(site: Site): Check | null {
  if (!argumentOf(site, isBoolean, "true or false")) return null;
  const rule = site.rule("must not repeat an earlier item");
  return (value, run) => {
    if (!isList(value)) return true;
    const seen = new Set<string>();
    return value.every((item, at) => seen.add(run.canonical(item)).size > at || run.fail(rule, at));
  };
}

/** Earlier drafts and TypeBox write a tuple as an array in `items`, and its rest in `additionalItems`. */
function items(site: Site): Check {
  return isList(site.argument) ? prefixItems(site) : itemsAfter(site, site.sibling("prefixItems"));
}

function additionalItems(site: Site): Check | null {
  const tuple = site.sibling("items");
  if (tuple === null && site.sibling("prefixItems") !== null)
    site.refuse("the rest after prefixItems belongs in items");
  return isList(tuple?.argument) ? itemsAfter(site, tuple) : null;
}

function itemsAfter(site: Site, prefix: Site | null): Check {
  const node = site.child();
  const first = prefix === null ? 0 : placesOf(prefix).length;
  return (value, run) => !isList(value) || value.every((item, at) => at < first || run.acceptsAt(node, at, item));
}

function prefixItems(site: Site): Check {
  const nodes = placesOf(site).map((at) => site.child(at));
  return (value, run) =>
    !isList(value) || value.slice(0, nodes.length).every((item, at) => run.acceptsAt(nodes[at]!, at, item));
}

function contains(site: Site): Check {
  const node = site.child();
  const [least, most] = [site.sibling("minContains"), site.sibling("maxContains")];
  const [min, max] = [least ? countOf(least) : 1, most ? countOf(most) : Number.POSITIVE_INFINITY];
  const tooFew = (least ?? site).rule(`must have at least ${min} items that fit the schema in contains`);
  const tooMany = (most ?? site).rule(`must have at most ${max} items that fit the schema in contains`);
  return (value, run) => {
    if (!isList(value)) return true;
    const count = value.filter((item) => run.accepts(node, item)).length;
    return (count >= min && count <= max) || run.fail(count < min ? tooFew : tooMany);
  };
}

function requiring(names: readonly string[], rule: Rule): Check {
  return (value, run) => {
    if (!isObject(value)) return true;
    run.spend(names.length);
    for (const name of names) if (!Object.hasOwn(value, name)) return run.fail(rule, name);
    return true;
  };
}

/** Applies the check of each name in the argument to an object that has this name. */
function ifPresent(site: Site, checkOf: (name: string) => Check): Check {
  const checks = namesOf(site).map((name) => ({ name, check: checkOf(name) }));
  return (value, run) => {
    if (!isObject(value)) return true;
    run.spend(checks.length);
    for (const { name, check } of checks) if (Object.hasOwn(value, name) && !check(value, run)) return false;
    return true;
  };
}

function properties(site: Site): Check {
  return ifPresent(site, (name) => {
    const node = site.child(name);
    return (value, run) => run.acceptsAt(node, name, (value as Record<string, unknown>)[name]);
  });
}

function dependentRequired(site: Site): Check {
  return ifPresent(site, (name) => {
    const names = argumentOf(site, isObject, "an object")[name];
    if (!isTexts(names)) return site.refuse("dependentRequired takes an array of strings for each name");
    return requiring(names, site.rule(`must be present beside ${shown(name)}`));
  });
}

function eachProperty(holds: (name: string, part: unknown, run: CheckRun) => boolean): Check {
  return (value, run) => !isObject(value) || run.keysOf(value).every((name) => holds(name, value[name], run));
}

function patternProperties(site: Site): Check {
  const rules = namesOf(site).map((source) => ({ pattern: site.pattern(source), node: site.child(source) }));
  return eachProperty((name, part, run) =>
    rules.every(({ pattern, node }) => !pattern.test(name, run) || run.acceptsAt(node, name, part)),
  );
}

function additionalProperties(site: Site): Check {
  const node = site.child();
  const [named, matched] = [site.sibling("properties"), site.sibling("patternProperties")];
  const names = new Set(named === null ? [] : namesOf(named));
  const patterns = matched === null ? [] : namesOf(matched).map((source) => matched.pattern(source));
  return eachProperty(
    (name, part, run) =>
      names.has(name) || patterns.some((pattern) => pattern.test(name, run)) || run.acceptsAt(node, name, part),
  );
}

function propertyNames(site: Site): Check {
  const node = site.child();
  const rule = site.rule("must have a name that fits the schema in propertyNames");
  return eachProperty((name, _, run) => run.accepts(node, name) || run.fail(rule, name));
}

/** If one alternative has got further into the value than all others, its failure is the one that helps. */
function alternatives(site: Site): Check {
  const nodes = placesOf(site).map((at) => site.inPlace(at));
  const isExclusive = site.keyword === "oneOf";
  const rule = site.rule(`must fit ${isExclusive ? "exactly" : "at least"} one of the alternatives`);
  return (value, run) => {
    let count = 0;
    let deepest: Pick<CheckRun, "rule" | "path"> = { rule: null, path: [] };
    for (const node of nodes) {
      if (run.accepts(node, value)) {
        if (!isExclusive || ++count > 1) return !isExclusive || run.fail(rule);
      } else if (run.path.length > deepest.path.length) deepest = { rule: run.rule, path: run.path };
      else if (run.path.length === deepest.path.length) deepest.rule = null;
    }
    if (count === 0 && deepest.rule === null) return run.fail(rule);
    if (count === 0) Object.assign(run, deepest);
    return count === 1;
  };
}

function conditional(site: Site): Check {
  const condition = site.inPlace();
  const [met, unmet] = [site.sibling("then")?.inPlace(), site.sibling("else")?.inPlace()];
  return (value, run) => {
    const node = run.accepts(condition, value) ? met : unmet;
    return node === undefined || run.accepts(node, value);
  };
}

function applying(node: SchemaNode): Check {
  return (value, run) => run.accepts(node, value);
}

/** A keyword that is only validated here. Another keyword uses it, or it is an annotation. */
function inert(validate: (site: Site) => unknown): Keyword {
  return (site) => {
    validate(site);
    return null;
  };
}

const unsupported = (what: string): Keyword => inert((site) => site.refuse(`${what} are not supported`));
const all = (names: string, keyword: Keyword) => Object.fromEntries(names.split(" ").map((name) => [name, keyword]));

/** The checks of a schema run in this order, so that the simplest failure is the one that is reported. */
export const KEYWORDS: ReadonlyMap<string, Keyword> = new Map(
  Object.entries<Keyword>({
    $schema: inert(
      (site) =>
        DIALECTS.test(textOf(site)) || site.refuse("the only dialects are 2020-12, 2019-09, draft-07 and draft-06"),
    ),
    ...all("$dynamicRef $dynamicAnchor $recursiveRef $recursiveAnchor", unsupported("dynamic references")),
    ...all("unevaluatedItems unevaluatedProperties", unsupported("the unevaluated... keywords")),
    $vocabulary: unsupported("vocabularies"),
    ...all("$id $anchor $comment title description format contentEncoding contentMediaType", inert(textOf)),
    ...all("default example examples discriminator deprecated readOnly writeOnly contentSchema", () => null),
    ...all(
      "$defs definitions",
      inert((site) => namesOf(site).map((name) => site.child(name))),
    ),
    ...all(
      "then else",
      inert((site) => site.child()),
    ),
    ...all("minContains maxContains", inert(countOf)),
    type,
    const: (site) => among(site, [site.argument], `must be ${shown(site.argument)}`),
    enum: (site) => among(site, argumentOf(site, isList, "an array"), `must be one of ${shown(site.argument)}`),
    // pydantic uses the short names for the bounds of a union, and of a field with a validator.
    ...all(
      "minimum ge",
      bound("at least", (value, limit) => value >= limit),
    ),
    ...all(
      "maximum le",
      bound("at most", (value, limit) => value <= limit),
    ),
    ...all(
      "exclusiveMinimum gt",
      bound("above", (value, limit) => value > limit),
    ),
    ...all(
      "exclusiveMaximum lt",
      bound("below", (value, limit) => value < limit),
    ),
    ...all("multipleOf multiple_of", bound("a multiple of", isMultiple)),
    ...all("minLength maxLength", LENGTH),
    ...all("minItems maxItems", ITEM_COUNT),
    ...all("minProperties maxProperties", PROPERTY_COUNT),
    pattern(site) {
      const pattern = site.pattern(textOf(site));
      const holds: Check = (value, run) => !isText(value) || pattern.test(value, run);
      return demand(site, `must match the pattern ${shown(site.argument)}`, holds);
    },
    required: (site) => requiring(argumentOf(site, isTexts, "an array of strings"), site.rule("must be present")),
    dependentRequired,
    properties,
    patternProperties,
    additionalProperties,
    propertyNames,
    prefixItems,
    items,
    additionalItems,
    contains,
    uniqueItems,
    $ref: (site) => applying(site.target(textOf(site))),
    dependentSchemas: (site) => ifPresent(site, (name) => applying(site.inPlace(name))),
    allOf(site) {
      const nodes = placesOf(site).map((at) => site.inPlace(at));
      return (value, run) => nodes.every((node) => run.accepts(node, value));
    },
    ...all("anyOf oneOf", alternatives),
    not(site) {
      const node = site.inPlace();
      return demand(site, "must not fit the schema in not", (value, run) => !run.accepts(node, value));
    },
    if: conditional,
  }),
);

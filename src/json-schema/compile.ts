/**
 * Turns a JSON Schema into a graph of checks (keywords.ts), and resolves its references. It generates no code and
 * fetches nothing. An unknown keyword is refused, because it is usually a misspelled rule. Any thread.
 */
import { invalidArgument } from "../core/errors.ts";
import { visibleJson } from "../core/text/visible-text.ts";
import { KEYWORDS, type Site } from "./keywords.ts";
import { compilePattern, INSTRUCTIONS_MAX, type Pattern, TOO_MANY_INSTRUCTIONS } from "./pattern.ts";
import { isObject, type SchemaNode } from "./run.ts";

const SCHEMA_DEPTH_MAX = 128;
/** Relative references need a base. Nothing is ever fetched from it. */
const ROOT_URI = "https://schema.invalid/root";

/** Throws INVALID_ARGUMENT, which names the place. */
export function compile(schema: unknown): SchemaNode {
  checkDepth(schema, "#", 0);
  return new SchemaCompiler().whole(schema);
}

function refuse(location: string, reason: string): never {
  throw invalidArgument(`invalid schema at ${visibleJson(JSON.stringify(location))}: ${reason}`);
}

function below(location: string, step: string | number): string {
  return `${location}/${String(step).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

function checkDepth(value: unknown, location: string, depth: number): void {
  if (typeof value !== "object" || value === null) return;
  if (depth === SCHEMA_DEPTH_MAX) refuse(location, `it is nested deeper than ${SCHEMA_DEPTH_MAX}`);
  for (const [step, member] of Object.entries(value)) checkDepth(member, below(location, step), depth + 1);
}

class SchemaCompiler {
  readonly #nodes = new Map<string, SchemaNode>();
  /** The locations of the schemas with an `$id` or an `$anchor`, by their URI. */
  readonly #named = new Map([[ROOT_URI, "#"]]);
  readonly #schemas = new Map<string, unknown>();
  readonly #patterns = new Map<string, Pattern>();
  readonly #references: (() => void)[] = [];
  #instructionCount = 0;

  whole(schema: unknown): SchemaNode {
    const root = this.#node(schema, "#", ROOT_URI);
    for (const resolve of this.#references) resolve();
    const states = new Map<SchemaNode, "open" | "done">();
    const visit = (node: SchemaNode): void => {
      if (states.get(node) === "open") refuse(node.location, "its references form a loop that never ends");
      if (states.has(node)) return;
      states.set(node, "open");
      node.inPlace.forEach(visit);
      states.set(node, "done");
    };
    for (const node of this.#nodes.values()) visit(node);
    return root;
  }

  /** `keyword` names the rule of a schema that is `false`. */
  #node(schema: unknown, location: string, outerBase: string, keyword = "false"): SchemaNode {
    const known = this.#nodes.get(location);
    if (known !== undefined) return known;
    const node: SchemaNode = { location, checks: [], inPlace: [] };
    this.#nodes.set(location, node);
    this.#schemas.set(location, schema);
    const rule = { keyword, location, message: "is not allowed" };
    if (schema === false) node.checks.push((_, run) => run.fail(rule));
    if (typeof schema === "boolean") return node;
    if (!isObject(schema)) refuse(location, "a schema is an object, true or false");
    const unknown = Object.keys(schema).find((name) => !KEYWORDS.has(name) && !name.startsWith("x-"));
    if (unknown !== undefined) refuse(below(location, unknown), "unknown keyword; own annotations begin with x-");
    const { $id, $anchor } = schema;
    const base = typeof $id === "string" ? this.#name(location, $id.replace(/#$/, ""), outerBase) : outerBase;
    if (typeof $anchor === "string") this.#name(location, `#${$anchor}`, base);
    for (const [name, row] of KEYWORDS) {
      const check = Object.hasOwn(schema, name) ? row(this.#site(node, schema, name, base)) : null;
      if (check !== null) node.checks.push(check);
    }
    return node;
  }

  #name(location: string, name: string, base: string): string {
    const uri = URL.parse(name, base)?.href ?? refuse(location, "its $id is no URI");
    const first = this.#named.getOrInsert(uri, location);
    // TypeBox repeats a named type wherever it is used.
    if (!Bun.deepEquals(this.#schemas.get(first), this.#schemas.get(location)))
      refuse(location, "another schema has the same $id or $anchor");
    return uri;
  }

  #site(node: SchemaNode, schema: Readonly<Record<string, unknown>>, keyword: string, base: string): Site {
    const argument = schema[keyword];
    const location = below(node.location, keyword);
    const child: Site["child"] = (step) =>
      step === undefined
        ? this.#node(argument, location, base, keyword)
        : this.#node(Reflect.get(argument as object, step), below(location, step), base, keyword);
    const inPlace = (other: SchemaNode): SchemaNode => node.inPlace[node.inPlace.push(other) - 1]!;
    return {
      keyword,
      argument,
      sibling: (other) => (Object.hasOwn(schema, other) ? this.#site(node, schema, other, base) : null),
      child,
      inPlace: (step) => inPlace(child(step)),
      target: (reference) => inPlace(this.#link(reference, base, location)),
      pattern: (source) => this.#pattern(source, location),
      rule: (message) => ({ keyword, location, message }),
      refuse: (reason) => refuse(location, reason),
    };
  }

  /** A node that applies the target, which may come later in the schema. */
  #link(reference: string, base: string, location: string): SchemaNode {
    const link: SchemaNode = { location, checks: [], inPlace: [] };
    this.#references.push(() => {
      const uri = URL.parse(reference, base)?.href ?? refuse(location, "the reference is no URI");
      const [resource = "", fragment = ""] = uri.split("#");
      const start = this.#named.get(resource) ?? refuse(location, "remote references are not supported");
      const place = /^\/|^$/.test(fragment) ? start + unescaped(fragment) : this.#named.get(uri);
      const target = this.#nodes.get(place ?? "") ?? refuse(location, "the reference points to no schema");
      link.inPlace.push(target);
      link.checks.push((value, run) => run.accepts(target, value));
    });
    return link;
  }

  #pattern(source: string, location: string): Pattern {
    const known = this.#patterns.get(source);
    if (known !== undefined) return known;
    const pattern = compilePattern(source);
    if (typeof pattern === "string") refuse(location, pattern);
    this.#instructionCount += pattern.instructionCount;
    if (this.#instructionCount > INSTRUCTIONS_MAX) refuse(location, TOO_MANY_INSTRUCTIONS);
    this.#patterns.set(source, pattern);
    return pattern;
  }
}

/** A percent sign that begins no escape stands for itself. */
function unescaped(fragment: string): string {
  try {
    return decodeURIComponent(fragment);
  } catch (cause) {
    if (cause instanceof URIError) return fragment;
    throw cause;
  }
}

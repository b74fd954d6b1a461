/**
 * The state of one check of a value: its budget of steps, and the rule that has failed. Schemas and values both come
 * from clients, so every loop of a keyword spends steps. Any thread.
 */

/** Bounds the recursion, through subschemas and through values that are compared. */
const DEPTH_MAX = 1024;

/** One keyword of a schema. */
export interface Rule {
  readonly keyword: string;
  /** The keyword's place in the schema, as a JSON pointer. */
  readonly location: string;
  readonly message: string;
}

/** Returns false after it has called `CheckRun.fail`. */
export type Check = (value: unknown, run: CheckRun) => boolean;

/** A compiled schema or subschema. References may point to it before it has its checks. */
export interface SchemaNode {
  readonly location: string;
  readonly checks: Check[];
  /** The subschemas that apply to the same value. They must not lead back to this one. */
  readonly inPlace: SchemaNode[];
}

/** Ends a check without a verdict. Unlike a failed rule, `not` cannot turn it into a success. */
export class Exhausted extends Error {}

export class CheckRun {
  rule: Rule | null = null;
  /** The way from the failing part up to the value that is being checked. */
  path: (string | number)[] = [];
  stepsLeft: number;
  #depth = 0;

  constructor(stepCount: number) {
    this.stepsLeft = stepCount;
  }

  spend(stepCount: number): void {
    this.stepsLeft -= stepCount;
    if (this.stepsLeft < 0) throw new Exhausted("takes too many steps to check");
  }

  accepts({ checks }: SchemaNode, value: unknown): boolean {
    this.#enter(1 + checks.length);
    let at = 0;
    while (at < checks.length && checks[at]!(value, this)) at++;
    this.#depth -= 1;
    return at === checks.length;
  }

  /** Like `accepts`, for a property or an item of the value. */
  acceptsAt(node: SchemaNode, step: string | number, part: unknown): boolean {
    if (this.accepts(node, part)) return true;
    this.path.push(step);
    return false;
  }

  /** `step` names the property or item at fault. */
  fail(rule: Rule, step?: string | number): false {
    this.rule = rule;
    this.path = step === undefined ? [] : [step];
    return false;
  }

  keysOf(object: object): string[] {
    const keys = Object.keys(object);
    this.spend(keys.length);
    return keys;
  }

  /** A text that two values share if JSON Schema calls them equal. */
  canonical(value: unknown): string {
    if (typeof value !== "object" || value === null) {
      const text = typeof value === "string" ? JSON.stringify(value) : String(value);
      this.spend(2 + (text.length >> 4));
      return text;
    }
    this.#enter(4);
    const member = (name: string): string => `${this.canonical(name)}:${this.canonical(Reflect.get(value, name))}`;
    const text = Array.isArray(value)
      ? `[${value.map((item) => this.canonical(item)).join()}]`
      : `{${this.keysOf(value).sort().map(member).join()}}`;
    this.spend(text.length >> 4);
    this.#depth -= 1;
    return text;
  }

  #enter(stepCount: number): void {
    this.spend(stepCount);
    if (++this.#depth > DEPTH_MAX) throw new Exhausted("is nested too deeply to check");
  }
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A JSON Schema that checks stored bytes, within limits of size and of steps. Any thread. */
import { noteAllocated } from "../core/bytes/allocation.ts";
import { utf8 } from "../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../core/errors.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import { compile } from "./compile.ts";
import { Exhausted, CheckRun, type SchemaNode } from "./run.ts";

/** The catalog writes a new schema twice in one command, and the smallest memtable must take that. */
const SCHEMA_BYTES_MAX = 24 * 1024;
const CHECKED_BYTES_MAX = 1024 * 1024;
/** The budget of a check grows with the value, so that a short write cannot cause long work. */
const STEPS_MIN = 50_000;
const STEPS_PER_BYTE = 128;
const STEPS_MAX = 3_000_000;
/** The memory that is allocated for a byte of parsed JSON, at most, and for a step. */
const PARSED_BYTES_PER_BYTE = 24;
const BYTES_PER_STEP = 16;
const SHOWN_STEPS_MAX = 32;
const SHOWN_NAME_LENGTH_MAX = 64;

const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The first reason why a schema refuses a value. */
export interface Violation {
  /** The part of the value, such as `$.tags[0]`. */
  readonly path: string;
  /** The keyword, or `json`, `size` or `budget` if the value could not be checked. */
  readonly rule: string;
  /** The keyword's place in the schema, such as `#/properties/tags/items/type`. */
  readonly schemaPath: string;
  /** Completes a sentence that begins with the path. */
  readonly message: string;
}

export class Schema {
  /** The schema without white space. */
  readonly text: string;
  /** The steps of all checks so far. */
  stepCount = 0;
  readonly #root: SchemaNode;

  /** Throws INVALID_ARGUMENT or TOO_LARGE. */
  constructor(given: string) {
    const tooLong = new EnvelopeError(
      "TOO_LARGE",
      `a schema has at most ${SCHEMA_BYTES_MAX} bytes without white space`,
    );
    if (given.length > 8 * SCHEMA_BYTES_MAX) throw tooLong;
    this.text = given.replace(/("[^"\\]*(?:\\.[^"\\]*)*"?)|[ \t\r\n]+/gs, "$1");
    if (utf8(this.text).length > SCHEMA_BYTES_MAX) throw tooLong;
    const parsed = parseIfJson(given);
    if (parsed === undefined) throw invalidArgument("the schema is not JSON");
    this.#root = compile(parsed);
  }

  /** Null if the value fits. */
  check(bytes: Uint8Array): Violation | null {
    if (bytes.length > CHECKED_BYTES_MAX) return unchecked("size", `must have at most ${CHECKED_BYTES_MAX} bytes`);
    const stepCount = Math.min(STEPS_MAX, STEPS_MIN + STEPS_PER_BYTE * bytes.length);
    const run = new CheckRun(stepCount);
    try {
      const value = parsed(bytes);
      if (value === undefined) return unchecked("json", "must be JSON");
      if (run.accepts(this.#root, value)) return null;
      const { keyword, location, message } = run.rule!;
      return { path: pathText(run.path.reverse()), rule: keyword, schemaPath: location, message };
    } catch (cause) {
      if (cause instanceof Exhausted) return unchecked("budget", cause.message);
      throw cause;
    } finally {
      const spentCount = stepCount - Math.max(0, run.stepsLeft);
      this.stepCount += spentCount;
      noteAllocated(bytes.length * PARSED_BYTES_PER_BYTE + spentCount * BYTES_PER_STEP);
    }
  }
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(DECODER.decode(bytes));
  } catch (cause) {
    if (cause instanceof TypeError || cause instanceof SyntaxError) return undefined;
    throw cause;
  }
}

function unchecked(rule: string, message: string): Violation {
  return { path: "$", rule, schemaPath: "#", message };
}

function pathText(steps: readonly (string | number)[]): string {
  const shown = steps.slice(0, SHOWN_STEPS_MAX).map((step) => {
    const name = typeof step === "string" ? step.slice(0, SHOWN_NAME_LENGTH_MAX) : step;
    return typeof name === "string" && /^[A-Za-z_]\w*$/.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
  });
  return `$${shown.join("")}${steps.length > SHOWN_STEPS_MAX ? "..." : ""}`;
}

/**
 * Converts the values of one bucket through its schema and codec to bytes, and back. A result is a promise only if the
 * schema validates asynchronously.
 */
import { bytes, type Codec, checkedBytes, json } from "./codec.ts";
import type { BucketOptions } from "./database.ts";
import { InvalidArgumentError, SchemaError } from "./errors.ts";
import { checkOptions } from "./known-options.ts";
import type { SchemaIssue, StandardSchema } from "./standard-schema.ts";

const ISSUES_SHOWN_MAX = 3;

export class Values<T> {
  readonly #codec: Codec<T>;
  readonly #schema: StandardSchema<T> | null;

  /** Throws INVALID_ARGUMENT for invalid options. */
  constructor(options: BucketOptions<T>) {
    checkOptions("bucket", options);
    const codec: Codec<T> = options.codec ?? json<T>();
    if (typeof codec.encode !== "function" || typeof codec.decode !== "function") {
      throw new InvalidArgumentError("a codec has the functions encode and decode");
    }
    if (options.schema !== undefined && typeof options.schema?.["~standard"]?.validate !== "function") {
      throw new InvalidArgumentError("the schema does not follow Standard Schema");
    }
    this.#codec = codec;
    this.#schema = options.schema ?? null;
  }

  /** Stores the output of the schema, which may have added defaults. */
  encode(value: T): Uint8Array | Promise<Uint8Array> {
    if (this.#schema === null) return this.encodeUnchecked(value);
    const valid = validated(this.#schema, value, "the value to be written");
    return valid instanceof Promise
      ? valid.then((output) => this.encodeUnchecked(output))
      : this.encodeUnchecked(valid);
  }

  /** Encodes a value for a condition, which compares bytes, without the schema. */
  encodeUnchecked(value: T): Uint8Array {
    return checkedBytes(this.#codec.encode(value));
  }

  /** `isOwned`: `stored` is a copy made for this call, so the codec `bytes` need not make another. */
  decode(stored: Uint8Array, isOwned = false): T | Promise<T> {
    const value = isOwned && this.#codec === (bytes as Codec<unknown>) ? (stored as T) : this.#codec.decode(stored);
    return this.#schema === null ? value : validated(this.#schema, value, "the stored value");
  }

  decodeSync(owned: Uint8Array): T {
    const value = this.decode(owned, true);
    if (!(value instanceof Promise)) return value;
    // The error below replaces the schema's verdict, which must not become an unhandled rejection.
    value.catch(() => undefined);
    throw new InvalidArgumentError("the schema validates asynchronously; use `get` or `scan`");
  }
}

function validated<T>(schema: StandardSchema<T>, value: unknown, what: string): T | Promise<T> {
  const result = schema["~standard"].validate(value) ?? { value: value as T };
  const outputOf = (verdict: Awaited<typeof result>): T => {
    if (verdict.issues === undefined) return verdict.value;
    const shown = verdict.issues.slice(0, ISSUES_SHOWN_MAX).map(issueText).join("; ");
    throw new SchemaError(`${what} does not fit the schema: ${shown}`, verdict.issues);
  };
  return "then" in result ? Promise.resolve(result).then(outputOf) : outputOf(result);
}

function issueText({ message, path }: SchemaIssue): string {
  const steps = (path ?? []).map((step) => String(typeof step === "object" ? step.key : step));
  return steps.length === 0 ? message : `${steps.join(".")}: ${message}`;
}

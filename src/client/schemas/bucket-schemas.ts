/** Implements `Schemas` (schema-types.ts). */
import { captured } from "../captured.ts";
import { text } from "../../core/bytes/bytes.ts";
import { json } from "../codec.ts";
import type {
  CallOptions,
  JsonSchema,
  SchemaCheckOptions,
  Schemas,
  SchemaVersion,
  SchemaViolation,
} from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import { ask, type KeyCalls } from "../key-calls.ts";
import { checkOptions } from "../known-options.ts";
import { plainCall } from "../transport/retrying-caller.ts";
import type { Values } from "../values.ts";

export class BucketSchemas<T> implements Schemas {
  readonly #calls: KeyCalls;
  readonly #values: Values<T>;

  constructor(calls: KeyCalls, values: Values<T>) {
    this.#calls = calls;
    this.#values = values;
  }

  async add(schema: JsonSchema, options: CallOptions = {}): Promise<number> {
    const { bucket, caller } = this.#calls;
    const { value } = await ask(
      caller,
      "admin",
      { type: "addSchema", bucket, json: textOf(schema) },
      options,
      "integer",
    );
    return Number(value);
  }

  list(options: CallOptions = {}): Promise<SchemaVersion[]> {
    return this.#list(null, options);
  }

  async get(version?: number, options: CallOptions = {}): Promise<SchemaVersion | undefined> {
    return (await this.#list(wireVersion(version), options))[0];
  }

  async disable(options: CallOptions = {}): Promise<void> {
    const { bucket, caller } = this.#calls;
    await ask(caller, "admin", { type: "disableSchema", bucket }, options, "done");
  }

  check(options: SchemaCheckOptions = {}): AsyncGenerator<SchemaViolation, void, undefined> {
    return this.#check(captured(options));
  }

  async *#check(options: SchemaCheckOptions): AsyncGenerator<SchemaViolation, void, undefined> {
    checkOptions("schemas.check", options);
    const { bucket, caller } = this.#calls;
    const { version, schema } = options;
    if (version !== undefined && schema !== undefined)
      throw new InvalidArgumentError("schemas.check takes a version or a schema, but not both");
    const wanted = { version: wireVersion(version), json: schema === undefined ? null : textOf(schema) };
    let cursor = "";
    do {
      const call = plainCall("read", { type: "checkSchema", bucket, ...wanted, cursor });
      const page = await caller.perform(call, options, ["violations"]);
      for (const one of page.violations) yield { ...one, key: this.#values.keyOf(one.key), keyBytes: one.key.slice() };
      cursor = page.cursor;
    } while (cursor !== "");
  }

  async #list(version: number | null, options: CallOptions): Promise<SchemaVersion[]> {
    const { bucket, caller } = this.#calls;
    const { versions } = await ask(caller, "read", { type: "listSchemas", bucket, version }, options, "schemas");
    return versions.map((one) => ({ version: one.version, schema: JSON.parse(one.json), enforced: one.isEnforced }));
  }
}

function textOf(schema: JsonSchema): string {
  if (typeof Reflect.get(Object(schema), "safeParse") === "function")
    throw new InvalidArgumentError("the server needs a JSON Schema: convert this one, as with zod's toJSONSchema");
  return text(json<JsonSchema>().encode(schema));
}

function wireVersion(version: number | undefined): number {
  if (version === undefined || (Number.isSafeInteger(version) && version > 0)) return version ?? 0;
  throw new InvalidArgumentError("a version is a whole number from 1 on");
}

/**
 * Keeps values that their bucket's schema refuses out of the log. Applying never asks a schema, so a later build that
 * judges a value differently cannot make replicas differ, or lose a write when it replays the log.
 *
 *   write                          is judged by
 *   a put, alone or among others   the leader of its shard, before it proposes the command
 *   a two-phase commit             its coordinator, after the evaluation. The leader refuses the lock of a coordinator
 *                                  that knows only an older schema
 *   a command that computes        the same: the router makes it a two-phase commit, and the leader refuses it from a
 *                                  node that does not know the schema yet
 *
 * A leader enforces a schema from the moment it proposes the settings that contain it. So no value that the schema
 * refuses is admitted behind them, and a scan that begins after they are applied sees all others. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { quotedKey } from "../../core/text/shown-bytes.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { plainCommands } from "../../keys/command-keys.ts";
import { writeRow } from "../../keys/command-table.ts";
import { bytesIn, type Command, CommandType } from "../../record/command-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { SET_BUCKET, settingsIn } from "../../record/system/bucket-settings-format.ts";
import { FENCE_PREFIX } from "../../record/system/catalog-format.ts";
import type { LockedKey } from "../../record/system/commit-lists-format.ts";
import type { BucketSchema } from "../../record/system/schema-format.ts";
import type { Schema } from "../../json-schema/schema.ts";

const RECENT_SCHEMAS_MAX = 16;

const OLDER_SCHEMA = errorResult(
  "UNAVAILABLE",
  "the node that was asked does not know the bucket's new schema yet; it is safe to retry",
);

const UNEXPLAINED = errorResult(
  "SCHEMA_VIOLATION",
  "the schema refuses a resulting value; only a user who may read its key learns why; nothing was done",
);

/**
 * The path and the rule in a refusal tell what the value contains. `mayRead` says whether the user may read all keys
 * whose new values may come from stored ones.
 */
export function shownToWriter(result: Result, mayRead: () => boolean): Result {
  return result.kind === "error" && result.code === "SCHEMA_VIOLATION" && !mayRead() ? UNEXPLAINED : result;
}

/** Every shard has its own copy of a schema, and they share the compiled one. */
const RECENT = new Map<string, Schema>();
const COMPILED = new WeakMap<BucketSchema, Schema | EnvelopeError>();

/** Throws INVALID_ARGUMENT or TOO_LARGE. */
export function compiledSchema(json: string): Schema {
  // Most databases have no schema, and open sooner without the compiler.
  const compiler = require("../../json-schema/schema.ts") as typeof import("../../json-schema/schema.ts");
  const schema = RECENT.get(json) ?? new compiler.Schema(json);
  RECENT.set(json, schema);
  if (RECENT.size > RECENT_SCHEMAS_MAX) RECENT.delete(RECENT.keys().next().value!);
  return schema;
}

/** The origin of the value that a command leaves in its key. `none`: it leaves the old value, or no key. */
export function valueOrigin(type: number): "none" | "given" | "computed" {
  const row = writeRow(type);
  if (row === undefined) return "computed";
  // A restore loads records as they were saved.
  if (type === CommandType.restoreRecord || row.expiry === "changed") return "none";
  if (row.growth === "none" && row.copied === 0) return "none";
  return row.copied === "given" && row.expiry === "given" ? "given" : "computed";
}

export class SchemaGate {
  refusalCount = 0;
  /** By the id of the bucket. */
  readonly #schemas = new Map<number, BucketSchema>();

  learn({ key, value }: SystemChange): void {
    const settings = settingsIn(key, value);
    if (settings !== null) this.#take(settings.bucket, settings.more.schema);
    else if (this.#schemas.size > 0 && text(key).startsWith(FENCE_PREFIX))
      this.#schemas.delete(Number(text(key).slice(FENCE_PREFIX.length)));
  }

  /** Returns the error that refuses a write, or null. */
  admit(write: Command): Result | null {
    if (write.type === CommandType.setBucket) {
      // The catalog has committed these settings, so they are true even if this proposal is lost.
      const settings = decodeWhole(SET_BUCKET, bytesIn(write.value));
      if (settings !== null) this.#take(settings.bucket, settings.more.schema);
    }
    const schema = this.#schemas.size === 0 ? undefined : this.#schemas.get(write.bucket);
    return schema === undefined ? null : this.judgeAll(schema, write);
  }

  /** Returns the error that refuses a command or a transaction within one shard, or null. */
  judgeAll(schema: BucketSchema, write: Command): Result | null {
    if (schema.text === null) return null;
    for (const { type, key, value } of plainCommands(write)) {
      const origin = valueOrigin(type);
      if (origin === "computed") return OLDER_SCHEMA;
      const refusal = origin === "given" ? this.judge(schema, bytesIn(key), bytesIn(value)) : null;
      if (refusal !== null) return refusal;
    }
    return null;
  }

  lockRefusal({ bucket, isExclusive, schemaRevision = 0 }: LockedKey): Result | null {
    return isExclusive && schemaRevision < (this.#schemas.get(bucket)?.revision ?? 0) ? OLDER_SCHEMA : null;
  }

  /** Returns the error that refuses a value, or null. */
  judge(schema: BucketSchema, key: Uint8Array, value: Uint8Array): Result | null {
    const { version, text: json } = schema;
    if (json === null) return null;
    let compiled = COMPILED.get(schema);
    if (compiled === undefined) {
      compiled = caught(() => compiledSchema(json));
      COMPILED.set(schema, compiled);
    }
    if (compiled instanceof EnvelopeError)
      return errorResult("NEWER_FORMAT", `this node cannot use version ${version} of the schema: ${compiled.message}`);
    const violation = compiled.check(value);
    if (violation === null) return null;
    this.refusalCount += 1;
    const { path, message, rule, schemaPath } = violation;
    const place = `rule ${rule} at ${JSON.stringify(schemaPath)}`;
    return errorResult(
      "SCHEMA_VIOLATION",
      `version ${version} of the schema refuses the value of ${quotedKey(key)}: ${path} ${message} (${place}); nothing was done`,
    );
  }

  #take(bucket: number, schema: BucketSchema | undefined): void {
    if (schema !== undefined && schema.revision > (this.#schemas.get(bucket)?.revision ?? 0))
      this.#schemas.set(bucket, schema);
  }
}

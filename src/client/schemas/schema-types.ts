/** The interface of schemas and migrations. Types only. */
import type { CallOptions, PrefixFor } from "../entry-types.ts";
import type { Where } from "../find/find-types.ts";

/** A JSON Schema of draft 2020-12, such as the result of zod's `toJSONSchema`. */
export type JsonSchema = object | boolean;

export interface SchemaVersion {
  readonly version: number;
  readonly schema: JsonSchema;
  /** True for the newest version, unless it is disabled. */
  readonly enforced: boolean;
}

/** The first reason why a schema refuses a stored value. */
export interface SchemaViolation<K = string> {
  readonly key: K;
  readonly keyBytes: Uint8Array;
  /** The part of the value, such as `$.tags[0]`. */
  readonly path: string;
  /** The keyword, or `json`, `size` or `budget` if the value could not be checked. */
  readonly rule: string;
  /** The keyword's place in the schema, such as `#/properties/tags/items/type`. */
  readonly schemaPath: string;
  readonly message: string;
}

/** Without `version` and `schema`, the newest version is used. `timeoutMs` applies to each page. */
export interface SchemaCheckOptions extends CallOptions {
  readonly version?: number | undefined;
  /** A schema to try before it is added. */
  readonly schema?: JsonSchema | undefined;
}

/** The JSON Schema that the server enforces for every writer of a bucket. */
export interface Schemas<K = string> {
  /**
   * Adds the next version and returns its number. From then on, a write that it refuses rejects with
   * SchemaViolationError. Stored values are not checked. Adding the enforced schema again changes nothing,
   * but an earlier one is enforced again.
   */
  add(schema: JsonSchema, options?: CallOptions): Promise<number>;
  /** Returns the newest 100 versions, oldest first. */
  list(options?: CallOptions): Promise<SchemaVersion[]>;
  /** Returns one version, by default the newest. */
  get(version?: number, options?: CallOptions): Promise<SchemaVersion | undefined>;
  /** Lets the bucket accept any value again, until the next `add`. */
  disable(options?: CallOptions): Promise<void>;
  /** Yields the stored values that a schema would refuse, in no particular order. */
  check(options?: SchemaCheckOptions): AsyncIterableIterator<SchemaViolation<K>>;
}

/**
 * Returns the new value of a key, or undefined to leave it. It may be called again for a key, also with a value that it
 * has returned. The old value has passed the bucket's codec, but not its option `schema`.
 */
export type Migration<T, Old = unknown, K = string> = (value: Old, key: K) => T | undefined | Promise<T | undefined>;

export interface MigrationProgress {
  /** With `where`, only the matches count. */
  readonly scanned: number;
  readonly changed: number;
  /**
   * The changed values that have left a unique index, because a field is gone or has another type now. Other keys may
   * take their values. Absent if the bucket has no unique index.
   */
  readonly leftUniqueIndex?: number;
  /** Pass it as `after` to continue from here. Null at the end. */
  readonly cursor: string | null;
}

/** `timeoutMs` applies to each request. */
export interface MigrateOptions<Old = unknown, K = string> extends CallOptions {
  /** Changes only the values that match, as in `find`. It needs no index. */
  readonly where?: Where<Old>;
  readonly prefix?: PrefixFor<K>;
  readonly after?: string | null | undefined;
  /** Called after each page, when all keys up to the cursor are done. */
  readonly onProgress?: (progress: MigrationProgress) => unknown;
}

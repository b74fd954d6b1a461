/** The schemas of buckets, as functions that all ports call. Main thread only. */
import { inOneLayout, resultOf } from "../../../cluster/api/request.ts";
import { SchemaAdmin, type SchemaVersion } from "../node.ts";
import { compiledSchema } from "../../../cluster/writes/schema-gate.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import { type ErrorResult, orThrow, type Result } from "../../../record/result.ts";
import { SchemaChange } from "../../../record/system/schema-format.ts";
import type { Schema, Violation } from "../../../json-schema/schema.ts";
import { type Actor, NotFound, query } from "../../../server/admin/actor.ts";
import { bucketAct, describeBucket, onBucket } from "../../../server/admin/buckets.ts";
import { untilShare } from "../../../server/scan/key-walk.ts";

const SCAN = { prefix: EMPTY_BYTES, upper: null, isReverse: false, keysOnly: false };
/** The values that are checked before other clients get a turn. */
const PORTION = { entriesMax: 128, bytesMax: 128 * 1024 };
const PORTION_STEPS = 100_000;
/** A page ends after the portion that reaches one of these. */
const PAGE_PORTIONS_MAX = 128;
const PAGE_VIOLATIONS = 100;
const STEPS_PER_MICRO = 20;
const BYTES_PER_MICRO = 100;
/** The cost of compiling a schema, for each of its characters. */
const COMPILE_MICROS = 1;
const VERSION_MAX = 0xffff_ffff;

export interface CheckRequest {
  /** 0 stands for the newest. */
  readonly version: number;
  /** A schema to try instead of a stored version. */
  readonly json: string | null;
  /** Empty for the first page. */
  readonly cursor: string;
}

export interface CheckPage {
  readonly violations: readonly (Violation & { readonly key: Uint8Array })[];
  /** The number of values that this page has checked. */
  readonly checked: number;
  /** Empty after the last page. */
  readonly cursor: string;
}

/** Returns the number of the version. A restore chooses it, and all others pass 0. */
export function addSchema(actor: Actor, name: string, json: string, version: number): Waiting<number> {
  return onBucket(actor, name, bucketAct("bucket|schema|add", name), function* () {
    const schema = compiled(actor, json);
    if (version > VERSION_MAX) throw invalidArgument(`a version is at most ${VERSION_MAX}`);
    return yield* actor.coordinator
      .partOf(SchemaAdmin)
      .change(name, { kind: SchemaChange.add, version, text: schema.text });
  });
}

/** The bucket accepts any value again. `purges` also removes the versions, so that their numbers begin at 1 again. */
export function disableSchema(actor: Actor, name: string, purges: boolean): Waiting {
  const change = { kind: purges ? SchemaChange.purge : SchemaChange.disable, version: 0, text: "" };
  return onBucket(actor, name, bucketAct(`bucket|schema|${purges ? "purge" : "disable"}`, name), function* () {
    yield* actor.coordinator.partOf(SchemaAdmin).change(name, change);
  });
}

/** Lists one version, the newest one for 0, or all for null. */
export function listSchemas(actor: Actor, name: string, version: number | null): Waiting<SchemaVersion[]> {
  const task = query("bucket|schema|list", name);
  return onBucket(actor, name, task, () =>
    actor.coordinator.partOf(SchemaAdmin).versions(name, version === null ? "all" : version || "newest"),
  );
}

/** As `listSchemas`, for one version that must exist. */
export function* getSchema(actor: Actor, name: string, version: number): Waiting<SchemaVersion> {
  const [found] = yield* listSchemas(actor, name, version);
  if (found !== undefined) return found;
  throw new NotFound(`the bucket has no ${version === 0 ? "" : `version ${version} of a `}schema`);
}

/** One page of the stored values that a schema would refuse, shard by shard. It changes nothing. */
export function checkValues(actor: Actor, name: string, { json, version, cursor }: CheckRequest): Waiting<CheckPage> {
  return onBucket(actor, name, query("bucket|schema|check", name), function* () {
    if (json !== null && version !== 0) throw invalidArgument("give a version or a schema, not both");
    if (json !== null) yield* describeBucket(actor, name);
    const schema = compiled(actor, json ?? (yield* getSchema(actor, name, version)).json);
    return yield* inOneLayout(actor.coordinator.buckets.ref(name), () => checking(actor, name, schema, cursor));
  });
}

function compiled({ pace }: Actor, json: string): Schema {
  pace?.shares.charge(pace.tenant, json.length * COMPILE_MICROS);
  return compiledSchema(json);
}

/**
 * A cursor is the shard. Within a shard, a dot and the last checked key as hex follow. For a moved bucket it ends with
 * a dash and the count of moves, and the check begins anew if that has changed.
 */
function* checking(actor: Actor, name: string, schema: Schema, cursor: string): Waiting<CheckPage> {
  const { coordinator, pace } = actor;
  const bucket = coordinator.buckets.ref(name);
  const end = (bucket.shard ?? 0) + bucket.width;
  const [isCursor, shardText, hex, given = ""] =
    /^(\d{1,5})(?:\.((?:[0-9a-f]{2})*))?(-\d{1,10})?$/.exec(cursor || "0") ?? [];
  if (isCursor === undefined) throw invalidArgument("this is no cursor of a check");
  const moves = bucket.moveCount === 0 ? "" : `-${bucket.moveCount}`;
  let shard = Math.max(given === moves ? Number(shardText) : 0, bucket.shard ?? 0);
  let after: Uint8Array | null = hex === undefined || given !== moves ? null : Uint8Array.fromHex(hex);
  const violations: CheckPage["violations"][number][] = [];
  let checked = 0;
  const take = (result: Result): ErrorResult | null => {
    if (result.kind === "error") return result;
    const entries = result.kind === "entries" ? result.entries : [];
    const before = schema.stepCount;
    let [count, byteCount] = [0, 0];
    for (; count < entries.length && schema.stepCount - before < PORTION_STEPS; count++) {
      const { key, value } = entries[count]!;
      const violation = schema.check(value);
      if (violation !== null) violations.push({ key: key.slice(), ...violation });
      byteCount += value.length;
    }
    pace?.shares.charge(pace.tenant, (schema.stepCount - before) / STEPS_PER_MICRO + byteCount / BYTES_PER_MICRO);
    checked += count;
    if (count < entries.length || (result.kind === "entries" && result.isCut))
      after = entries[count - 1]?.key.slice() ?? after;
    else [shard, after] = [shard + 1, null];
    return null;
  };
  for (let count = 0; shard < end && count < PAGE_PORTIONS_MAX && violations.length < PAGE_VIOLATIONS; count++) {
    yield* untilShare(pace);
    const scan = { ...SCAN, ...PORTION, lower: after && { key: after, isInclusive: false } };
    orThrow(yield* resultOf((waiter, tag) => coordinator.keysOf(bucket).scan(bucket, shard, scan, waiter, tag), take));
  }
  const position = after === null ? `${shard}` : `${shard}.${after.toHex()}`;
  return { violations, checked, cursor: shard >= end ? "" : position + moves };
}

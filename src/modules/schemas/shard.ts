/** Applies the changes of a bucket's schema to the catalog (record/system/schema-format.ts). Shard thread. */
import { kindRefusal } from "../../core/bucket-kinds.ts";
import { encode } from "@msgpack/msgpack";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { errorResult, integerResult, type Result } from "../../record/result.ts";
import { bucketKey, decodeBucketEntry } from "../../record/system/catalog-format.ts";
import { CHANGE_SCHEMA, keptVersions, SchemaChange, schemaKey } from "../../record/system/schema-format.ts";
import type { CommandContext } from "../../shard/command-context.ts";
import { noBucket, noCatalog, SCHEMA_KEY_BYTES } from "../../shard/apply/apply-catalog.ts";
import { CAUSED } from "../../record/error-cause-format.ts";
import type { ShardModule } from "../../shard/shard-module.ts";

/** The smallest memtable takes this much in one command. */
const WRITTEN_BYTES_MAX = 58 * 1024;
const VERSION_MAX = 0xffff_ffff;

export const SCHEMAS_IN_SHARD = {
  open: ({ context }) => ({ commands: { changeSchema: () => applyChangeSchema(context) } }),
} satisfies ShardModule;

function applyChangeSchema(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const name = text(context.command.key());
  const known = decodeBucketEntry(name, context.systemValue(bucketKey(name)));
  const change = decodeWhole(CHANGE_SCHEMA, context.command.value());
  if (change === null) return errorResult("INVALID_ARGUMENT", "this is no change of a schema");
  if (known === null || known.profile.isHidden === true) return noBucket(name);
  const { id, seed, profile } = known;
  if (profile.isArriving === true) return CAUSED.switching;
  const refusal = kindRefusal(profile, "schemas");
  if (refusal !== null) return errorResult("INVALID_ARGUMENT", refusal);
  const { version: newest = 0, text: enforced = null } = profile.schema ?? {};
  const added = change.kind === SchemaChange.add ? change.text : null;
  const asked = change.kind === SchemaChange.purge ? 0 : change.version || newest;
  // A program may add its schema at each start, and a client may repeat a request.
  if (added === enforced && asked === newest) return integerResult(newest);
  const version = added === null ? asked : change.version || newest + 1;
  if (added !== null && (version <= newest || version > VERSION_MAX))
    return errorResult("CONFLICT", `the bucket has version ${newest} of its schema already`);
  const revision = known.revision + 1;
  const schema = { version, text: added, revision };
  const entry = encode({ id, seed, profile: { ...profile, schema }, revision });
  const stored = utf8(added ?? "");
  const removed = keptVersions(profile.schema).filter((old) => !keptVersions(schema).includes(old));
  const byteCount = entry.length + stored.length + 3 * name.length + (removed.length + 2) * SCHEMA_KEY_BYTES;
  if (byteCount + removed.length * 8 * SCHEMA_KEY_BYTES > WRITTEN_BYTES_MAX)
    return errorResult("TOO_LARGE", "the schema and the other settings of the bucket are too long together");
  if (!context.hasRoom(byteCount, removed.length + 2)) return null;
  context.setSystem(bucketKey(name), entry);
  if (added !== null) context.setSystem(schemaKey(seed, version), stored);
  for (const old of removed) context.setSystem(schemaKey(seed, old), null);
  return integerResult(version);
}

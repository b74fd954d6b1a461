/** Compares the entries of indexes with the values, in the tables of a shard that is not in use. */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { companionId, COMPANIONS, pageSpaceOf } from "../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { MAX_STAMP, stampMs, stampOf } from "../../core/stamp.ts";
import { keyLabel } from "../../core/text/shown-bytes.ts";
import { type AuditAnswer, auditStep } from "../../indexing/audit.ts";
import { type IndexDefinition, quoted } from "../../indexing/definition.ts";
import type { HashFields, Range, Rows, Space, Version } from "../../indexing/rows.ts";
import { bucketOfKey, decodeIndexes } from "../../indexing/upkeep-format.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { isVisible } from "../../record/version.ts";
import { storedHash } from "../../record/collections/stored-hash.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import type { Check } from "./check.ts";

const CUT_BY_FLUSH = "the tables may end inside a write; start the node, run FLUSH, stop it and verify again";

/** `isComplete`: the log has no entry that the tables lack. */
export function verifyIndexes(check: Check, directory: string, tree: Tree, isComplete: boolean): void {
  const records: { readonly bucket: number; readonly value: Uint8Array }[] = [];
  new TreeRows(tree, SYSTEM_BUCKET).walk("values", { low: "", high: "" }, false, (key, version) => {
    const bucket = bucketOfKey(key);
    if (bucket !== null) records.push({ bucket, value: version!.value.slice() });
    return true;
  });
  for (const { bucket, value } of records) {
    for (const { definition } of decodeIndexes(value).indexes.filter(({ state }) => state === "ready")) {
      const { isSound, what } = audit(new TreeRows(tree, bucket), definition);
      const finding = `index ${quoted(definition.name)} of bucket ${bucket}: ${what}`;
      if (isSound || !isComplete) check.note(directory, isSound ? finding : `${finding}; ${CUT_BY_FLUSH}`);
      else check.damage(directory, finding);
    }
  }
}

function audit(rows: Rows, index: IndexDefinition): { readonly isSound: boolean; readonly what: string } {
  const pass = (pass: "values" | "entries"): AuditAnswer =>
    auditStep(rows, index, { pass, from: null, visitsMax: Number.POSITIVE_INFINITY });
  const [values, entries] = [pass("values"), pass("entries")];
  const key = values.faultyKey ?? entries.faultyKey;
  if (key === null) return { isSound: true, what: `${entries.counts.entries} entries match the values` };
  const { missing, duplicates } = values.counts;
  const counts = `${missing} entries are missing, ${entries.counts.stale} are stale, ${duplicates} keys are duplicates`;
  return { isSound: false, what: `${counts} (first key: ${keyLabel(bytesOfString(key))})` };
}

/** The rows at the end of the tables. It walks only forward. */
class TreeRows implements Rows {
  readonly #tree: Tree;
  readonly #ids: Record<Space | "pages", number>;
  readonly #nowMs: number;

  constructor(tree: Tree, bucket: number) {
    this.#tree = tree;
    this.#ids = {
      values: bucket,
      entries: companionId(COMPANIONS.index, bucket),
      pages: pageSpaceOf(bucket),
    };
    this.#nowMs = stampMs(stampOf(tree.flushed));
  }

  /** A check of files compares entries with the stored fields. */
  hasExpiredFields(): boolean {
    return false;
  }

  hashOf({ kind, value }: Version): HashFields | null {
    return storedHash(kind, value, (id, number) => this.get("pages", pageKey(id, number), 0)?.value.slice() ?? null);
  }

  get(space: Space | "pages", key: Uint8Array, start: number): Version | null {
    const bucket = this.#ids[space];
    const found = this.#tree.find(bucket, key, start, key.length, murmur3(key, start, key.length, bucket), MAX_STAMP);
    if (found === null || !isVisible(found.kind, found.expiryMs, this.#nowMs)) return null;
    const { kind, expiryMs, stampHigh, stampLow } = found;
    return { kind, value: found.valueBytes.subarray(found.valueStart, found.valueEnd), expiryMs, stampHigh, stampLow };
  }

  walk(space: Space, { low, high }: Range, _isReverse: boolean, visit: Parameters<Rows["walk"]>[3]): boolean {
    const bucket = this.#ids[space];
    using cursor = this.#tree.cursor([], null);
    let last: string | null = null;
    for (cursor.seek(bucket, bytesOfString(low)); cursor.valid && cursor.bucket === bucket; cursor.next()) {
      const key = byteString(cursor.key);
      if (high !== "" && key >= high) break;
      if (key !== last && isVisible(cursor.kind, cursor.expiryMs, this.#nowMs) && !visit(cursor.key, cursor))
        return false;
      last = key;
    }
    return true;
  }
}

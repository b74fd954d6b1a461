/** Compares the entries of indexes with the values, in the tables of a shard that is not in use. */
import { bytesOfString } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId, pageSpaceOf } from "../../core/companions.ts";
import { quoted } from "../../core/given-options.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { MAX_STAMP, stampMs, stampOf } from "../../core/stamp.ts";
import { keyLabel } from "../../core/text/shown-bytes.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import { type AuditAnswer, auditStep } from "../../indexing/audit.ts";
import type { IndexDefinition } from "../../indexing/definition.ts";
import {
  detached,
  type HashFields,
  keyOf,
  type Range,
  type Rows,
  type Space,
  storedValue,
  type Version,
} from "../../indexing/rows.ts";
import { bucketOfKey, decodeIndexes } from "../../indexing/upkeep-format.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { storedHash } from "../../record/collections/stored-hash.ts";
import { isVisible } from "../../record/version.ts";
import type { Check } from "./check.ts";

const CUT_BY_FLUSH = "the tables may end inside a write; start the node, run FLUSH, stop it and verify again";

/** `isComplete`: the log has no entry that the tables lack. */
export function verifyIndexes(check: Check, directory: string, tree: Tree, isComplete: boolean): void {
  const records: { readonly bucket: number; readonly value: Uint8Array }[] = [];
  new TreeRows(tree, SYSTEM_BUCKET).walk("values", { low: "", high: "" }, false, (row) => {
    const bucket = bucketOfKey(bytesOfString(keyOf(row)));
    if (bucket !== null) records.push({ bucket, value: detached(row).bytes });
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

/** The rows at the end of the tables. */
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

  hashOf(version: Version): HashFields | null {
    return storedHash(version.kind, storedValue(version), (id, number) => {
      const page = this.get("pages", pageKey(id, number), 0);
      return page && detached(page).bytes;
    });
  }

  get(space: Space | "pages", key: Uint8Array, start: number): Version | null {
    const bucket = this.#ids[space];
    const found = this.#tree.find(bucket, key, start, key.length, murmur3(key, start, key.length, bucket), MAX_STAMP);
    if (found === null || !isVisible(found.kind, found.expiryMs, this.#nowMs)) return null;
    const { kind, expiryMs, stampHigh, stampLow } = found;
    return {
      kind,
      bytes: found.valueBytes,
      start: found.valueStart,
      end: found.valueEnd,
      expiryMs,
      stampHigh,
      stampLow,
    };
  }

  walk(space: Space, { low, high }: Range, isReverse: boolean, visit: Parameters<Rows["walk"]>[3]): boolean {
    using cursor = this.#tree.cursor([], null);
    const range = { low: bytesOfString(low), high: high === "" ? null : bytesOfString(high) };
    for (const row = cursor.newestIn(this.#ids[space], range, isReverse); row.valid; row.next()) {
      if (!isVisible(row.kind, row.expiryMs, this.#nowMs)) continue;
      row.locate();
      if (!visit(row, true)) return false;
    }
    return true;
  }
}

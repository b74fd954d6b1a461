/** A unique index has no entry for a value of another type, and so would miss its duplicates. Any thread. */
import { bytesOfString } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { quoted } from "../core/given-options.ts";
import type { Violation } from "./audit.ts";
import { covers, type Field, type IndexDefinition, pathText } from "./definition.ts";
import { ENTRIES_MAX, type KeyedDocument, tagOf } from "./entry-format.ts";
import { type Document, documentOf } from "./json-document.ts";
import { type Rows, storedValue } from "./rows.ts";

/**
 * The first write that brings such a value. It may keep one that its key has already, and may use the type of another
 * unique index on the same field, which a change of the type needs. Throws CORRUPTION.
 */
export function wrongTypeIn(
  rows: Rows,
  unique: readonly IndexDefinition[],
  writes: readonly KeyedDocument[],
): Violation | null {
  for (const { key, document } of writes) {
    const covering = unique.filter(({ prefixes }) => covers(prefixes, key));
    for (const { name, fields } of covering) {
      for (const field of fields) {
        const others = valuesOf(document, field).filter((value) => value[0] !== tagOf(field));
        if (others.length === 0) continue;
        const path = pathText(field.path);
        const tags = covering.flatMap((index) => index.fields.filter((one) => pathText(one.path) === path).map(tagOf));
        const stored = rows.get("values", bytesOfString(key), 0);
        const kept = valuesOf(stored && documentOf(storedValue(stored)), field);
        if (others.every((value) => tags.includes(value[0]!) || kept.includes(value))) continue;
        const advice = "convert the value, or first create a unique index with its type";
        const message = `the unique index ${quoted(name)} takes only a ${field.type} or null in ${path}; ${advice}`;
        return { error: new EnvelopeError("INVALID_ARGUMENT", message), keys: [key] };
      }
    }
  }
  return null;
}

/** The values of every type. A document with too many has none here, because `violationIn` refuses it. */
function valuesOf(document: Document | null, { path }: Field): readonly string[] {
  return document?.fewValuesOf({ path, type: "any" }, ENTRIES_MAX) ?? [];
}

/**
 * Keeps the entries of indexes equal to the values of their bucket (indexing/entry-format.ts). The entries are written
 * ahead of their keys. A command that runs again after a crash finds the same old values, and writes the same entries.
 *
 * An entry has the stamp of its value, not that of the command. A two-phase commit brings an older stamp than the
 * commands before it, and could not remove an entry that a build had written with theirs. Shard thread.
 */
import { byteString, EMPTY_BYTES, equalBytes } from "../../../core/bytes/bytes.ts";
import { COMPANIONS } from "../../../core/companions.ts";
import { covers, type IndexDefinition } from "../../../indexing/definition.ts";
import {
  ENTRY_BOUNDS,
  type Entry,
  entriesOf,
  HAS_STALE,
  HAS_WIDE,
  isWide,
  type IndexPart,
  keyStartOf,
  partsOf,
  VECTOR,
  type WordEntries,
} from "../../../indexing/entry-format.ts";
import { HashDocument } from "../../../indexing/hash-document.ts";
import { type Document, documentOf, JsonDocument } from "../../../indexing/json-document.ts";
import type { HashFields } from "../../../indexing/rows.ts";
import type { ShardIndex } from "../../../indexing/upkeep-format.ts";
import { pageKey } from "../../../record/collections/page-format.ts";
import { VersionKind } from "../../../record/version.ts";
import { storedPage } from "../../../shard/collection-versions.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import { isAbove, stampOf } from "../../../core/stamp.ts";
import type { Companion, CompanionSteps, CompanionWrites } from "../../../shard/companion-writes.ts";
import type { ShardVersion } from "../../../shard/store/open-versions.ts";
import { storedHash } from "../../../record/collections/stored-hash.ts";
import { ABSENT, type EntryChange, EntryPortion, type Stamped, UNKNOWN } from "./entry-portion.ts";

/** The document of a key before a command and after it. */
interface Documents {
  readonly before: Document | null;
  readonly after: Document | null;
  /** The expiry of `before`; ABSENT if that is null. */
  readonly oldExpiryMs: number;
  /** Whether some of the old value could not be read so far. */
  isBeforeUnknown(): boolean;
}

/** The versions of the pages that the command writes, by their keys. */
type NewPages = ReadonlyMap<string, readonly ShardVersion[]>;
const NO_PAGES: NewPages = new Map();

export class EntryWriter implements Companion {
  readonly kind = COMPANIONS.index;
  readonly bounds = ENTRY_BOUNDS;
  /** The live indexes of each bucket that has any. */
  readonly buckets = new Map<number, readonly ShardIndex[]>();
  /** The entries that are being written. A shard applies one command at a time, so builds use it too. */
  readonly portion = new EntryPortion();
  readonly #context: CommandContext;
  readonly #writes: CompanionWrites;
  readonly #onFreed: (bucket: number, start: string) => void;

  /** `onFreed` gets the beginning of each entry that is removed from a unique index. */
  constructor(context: CommandContext, writes: CompanionWrites, onFreed: (bucket: number, start: string) => void) {
    this.#onFreed = onFreed;
    this.#context = context;
    this.#writes = writes;
  }

  *follow(bucket: number, versions: readonly ShardVersion[], pages: readonly ShardVersion[]): CompanionSteps {
    const indexes = this.buckets.get(bucket)!;
    const newPages = pages.length === 0 ? NO_PAGES : Map.groupBy(pages, (page) => byteString(page.keyBytes));
    const earlier = this.#writes.earlierVersions(versions);
    const { store, nowMs } = this.#context;
    for (const version of versions) {
      const portion = this.portion.begin(bucket, nowMs);
      const key = byteString(version.keyBytes);
      let read: Partial<Record<IndexDefinition["on"], Documents>> = {};
      for (const index of indexes) {
        const { on, prefixes } = index.definition;
        if (!covers(prefixes, key)) continue;
        for (const part of partsOf(index.definition)) {
          read[on] ??=
            on === "json"
              ? this.#jsonDocuments(version, earlier.get(version))
              : this.#hashDocuments(version, earlier.get(version), newPages);
          this.#addChanges(index, part, key, version, read[on]);
          while (portion.isFull && !portion.writeTo(store)) {
            // The old value may lie in a memtable that is about to be freed.
            read = {};
            yield;
          }
        }
      }
      while (!portion.writeTo(store)) yield;
    }
  }

  forget(): void {
    // Nothing of the space is kept in memory.
  }

  #addChanges(
    { definition, state }: ShardIndex,
    part: IndexPart,
    key: string,
    version: ShardVersion,
    { before, after, oldExpiryMs, isBeforeUnknown }: Documents,
  ): void {
    const changes = this.portion;
    // During a build, the old value may have no entries yet.
    const mayKeep = oldExpiryMs === version.expiryMs && state !== "building";
    if (mayKeep && hasSameValues(part, before, after)) return;
    // Without an old value there is nothing to compare, so the words go straight into the portion.
    const takeWords = before === null ? (words: WordEntries) => changes.pushWords(words, version) : undefined;
    const added = entriesOf(part, { key, document: after }, takeWords);
    const known = entriesOf(part, { key, document: before });
    // The entry of a vector does not depend on the old value, so it is never left behind.
    const isBlind = isBeforeUnknown() && part.fields[0]!.type === "vector";
    const old = isBlind ? [{ key: part.head + VECTOR + key, value: EMPTY_BYTES }] : known;
    if (definition.marksStale && isBeforeUnknown() && !isBlind) changes.push(markOf(part.head + HAS_STALE, version));
    // Otherwise the stored entries may differ from `old`. Counts believe no index that has the mark of stale ones.
    const isCertain = state === "ready" && definition.marksStale === true && !isBeforeUnknown();
    for (const { key, value } of without(old, added)) {
      changes.push({ key, value: null, of: version, oldExpiryMs: isCertain ? oldExpiryMs : UNKNOWN });
      if (definition.isUnique) this.#onFreed(version.bucket, key.slice(0, keyStartOf(value)));
    }
    // No remembered count includes a document with several entries.
    const replaced = isCertain && added.length === 1 ? replacedExpiry(added[0]!, old, oldExpiryMs) : UNKNOWN;
    for (const entry of without(added, mayKeep ? old : [], equalBytes))
      addEntry(part, entry, version, changes, replaced);
  }

  #jsonDocuments(version: ShardVersion, earlier: ShardVersion | undefined): Documents {
    const { old: before, isDamaged } =
      earlier === undefined ? this.#previous(version, documentOf) : { old: documentIn(earlier), isDamaged: false };
    const oldExpiryMs = before === null ? ABSENT : (earlier ?? this.#context.store).expiryMs;
    return { before, after: documentIn(version), oldExpiryMs, isBeforeUnknown: () => isDamaged };
  }

  /** A new hash has the pages of the command, up to its stamp, over those of the store. A damaged page is missing. */
  #hashDocuments(version: ShardVersion, earlier: ShardVersion | undefined, pages: NewPages): Documents {
    const { store } = this.#context;
    const { bucket } = version;
    const stored = (id: string, number: number): Uint8Array | null =>
      this.#unlessDamaged(bucket, () => storedPage(store, bucket, id, number));
    const newHash = (head: ShardVersion): HashFields | null =>
      storedHash(head.kind, head.valueBytes, (id, number) => {
        const page = pages
          .get(byteString(pageKey(id, number)))
          ?.findLast((one) => !isAbove(stampOf(one), stampOf(head)));
        return page === undefined ? stored(id, number) : page.kind === VersionKind.tombstone ? null : page.valueBytes;
      });
    const { old: before, isDamaged } =
      earlier === undefined
        ? this.#previous(version, (head) => storedHash(store.kind, head, stored))
        : { old: newHash(earlier), isDamaged: false };
    const after = newHash(version);
    const documentFor = (hash: HashFields | null): Document | null => hash && new HashDocument(hash);
    return {
      before: documentFor(before),
      after: documentFor(after),
      oldExpiryMs: before === null ? ABSENT : (earlier ?? store).expiryMs,
      isBeforeUnknown: () => isDamaged || before?.isIncomplete === true,
    };
  }

  /** Reads the old value. The entries of an expired one have expired too. */
  #previous<Value>(
    { bucket, keyBytes }: ShardVersion,
    read: (bytes: Uint8Array) => Value | null,
  ): { readonly old: Value | null; readonly isDamaged: boolean } {
    const { store } = this.#context;
    const found = this.#unlessDamaged(bucket, () => {
      const isPresent = this.#context.isPresentAt(keyBytes, bucket);
      return { old: isPresent ? read(store.valueBytes.subarray(store.valueStart, store.valueEnd)) : null };
    });
    return { old: found?.old ?? null, isDamaged: found === null };
  }

  /** Damage leaves stale entries, which queries pass over. */
  #unlessDamaged<Value>(bucket: number, read: () => Value): Value | null {
    try {
      return read();
    } catch (cause) {
      this.#writes.damaged(bucket, cause);
      return null;
    }
  }
}

export function documentIn({ kind, valueBytes }: ShardVersion): Document | null {
  return kind === VersionKind.tombstone ? null : documentOf(valueBytes);
}

export function addEntry(
  { head }: IndexPart,
  entry: Entry,
  of: Stamped,
  changes: EntryPortion,
  oldExpiryMs = UNKNOWN,
): void {
  changes.push({ key: entry.key, value: entry.value, of, oldExpiryMs });
  if (isWide(entry)) changes.push(markOf(head + HAS_WIDE, of));
}

/** Whether the documents are known to have the same entries. Those of a plain part are as cheap as this test. */
function hasSameValues({ isPlain, fields }: IndexPart, before: Document | null, after: Document | null): boolean {
  if (isPlain || !(before instanceof JsonDocument && after instanceof JsonDocument)) return false;
  return fields.every(({ path, laterPaths = [] }) => [path, ...laterPaths].every((one) => before.isSameAt(one, after)));
}

function replacedExpiry({ key }: Entry, old: readonly Entry[], oldExpiryMs: number): number {
  for (const entry of old) if (entry.key === key) return oldExpiryMs;
  return ABSENT;
}

function markOf(key: string, { stampHigh, stampLow }: Stamped): EntryChange {
  return { key, value: EMPTY_BYTES, of: { stampHigh, stampLow, expiryMs: 0 } };
}

/** The entries whose key is not among the others, or is there with a value that fails `isSame`. */
function without(
  entries: readonly Entry[],
  others: readonly Entry[],
  isSame: (one: Uint8Array, other: Uint8Array) => boolean = () => true,
): readonly Entry[] {
  if (entries.length === 0 || others.length === 0) return entries;
  const byKey = others.length === 1 ? null : new Map(others.map((other) => [other.key, other]));
  return entries.filter(({ key, value }) => {
    const other = byKey === null ? others[0] : byKey.get(key);
    return other?.key !== key || !isSame(value, other.value);
  });
}

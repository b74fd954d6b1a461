/**
 * Keeps the entries of indexes equal to the values of their bucket (indexing/entry-format.ts). The entries are written
 * ahead of their keys. A command that runs again after a crash finds the same old values, and writes the same entries.
 *
 * An entry has the stamp of its value, not that of the command. A two-phase commit brings an older stamp than the
 * commands before it, and could not remove an entry that a build had written with theirs. Shard thread.
 */
import { NewVersion } from "../../bridge/memtable/new-version.ts";
import { bytesOfString, byteString, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { covers } from "../../indexing/definition.ts";
import {
  ENTRY_BOUNDS,
  type Entry,
  entriesOf,
  HAS_WIDE,
  isWide,
  type Part,
  partsOf,
  VECTOR,
} from "../../indexing/entry-format.ts";
import { type Document, documentOf } from "../../indexing/json-document.ts";
import type { Version } from "../../indexing/rows.ts";
import type { ShardIndex } from "../../indexing/upkeep-format.ts";
import { FOREIGN_ORIGIN, VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import type { Companion, CompanionSteps, CompanionWrites } from "../companion-writes.ts";
import type { ShardVersion } from "../store/open-versions.ts";

type Stamped = Omit<Version, "value">;

/** A null value removes the entry. */
export interface EntryChange {
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly of: Stamped;
}

export class EntryWriter implements Companion {
  readonly kind = COMPANIONS.index;
  readonly bounds = ENTRY_BOUNDS;
  /** The live indexes of each bucket that has any. */
  readonly buckets = new Map<number, readonly ShardIndex[]>();
  readonly #context: CommandContext;
  readonly #writes: CompanionWrites;
  readonly #version: ShardVersion = new NewVersion();

  constructor(context: CommandContext, writes: CompanionWrites) {
    this.#context = context;
    this.#writes = writes;
  }

  *follow(bucket: number, versions: readonly ShardVersion[]): CompanionSteps {
    const indexes = this.buckets.get(bucket)!;
    for (const version of versions) {
      for (const change of this.#changesOf(indexes, version)) while (!this.write(bucket, change)) yield;
    }
  }

  forget(): void {
    // Nothing of the space is kept in memory.
  }

  /** False if the memtable is full. */
  write(bucket: number, { key, value, of }: EntryChange): boolean {
    const space = companionId(this.kind, bucket);
    const bytes = bytesOfString(key);
    const version = this.#version.setKey(space, bytes, 0, bytes.length, murmur3(bytes, 0, bytes.length, space));
    version.setStamp(of.stampHigh, of.stampLow, FOREIGN_ORIGIN);
    const { store } = this.#context;
    return store.write(value === null ? version.setTombstone() : version.setValue(value, 0, value.length, of.expiryMs));
  }

  #changesOf(indexes: readonly ShardIndex[], version: ShardVersion): readonly EntryChange[] {
    const changes: EntryChange[] = [];
    const key = byteString(version.keyBytes);
    if (!indexes.some(({ definition }) => covers(definition.prefixes, key))) return changes;
    const previous = this.#previous(version);
    const before = { key, document: previous === "damaged" ? null : previous };
    const hasSameExpiry = before.document !== null && this.#context.store.expiryMs === version.expiryMs;
    const after = { key, document: documentIn(version) };
    for (const { definition, state } of indexes) {
      for (const part of partsOf(definition)) {
        const added = entriesOf(part, after);
        // The entry of a vector does not depend on the old value, so it is never left behind.
        const isBlind = previous === "damaged" && part.fields[0]!.type === "vector";
        const old = isBlind ? [{ key: part.head + VECTOR + key, value: EMPTY_BYTES }] : entriesOf(part, before);
        // During a build, the old value may have no entries yet.
        const kept = hasSameExpiry && state !== "building" ? old : [];
        for (const { key } of old)
          if (!added.some((entry) => entry.key === key)) changes.push({ key, value: null, of: version });
        for (const entry of added) if (!kept.some((one) => isSame(one, entry))) addEntry(part, entry, version, changes);
      }
    }
    return changes;
  }

  /** The entries of an expired value have expired too. Damage leaves stale entries, which queries pass over. */
  #previous({ bucket, keyBytes }: ShardVersion): Document | null | "damaged" {
    const { store } = this.#context;
    try {
      if (!this.#context.isPresentAt(keyBytes, bucket)) return null;
      return documentOf(store.valueBytes.subarray(store.valueStart, store.valueEnd));
    } catch (cause) {
      this.#writes.damaged(bucket, cause);
      return "damaged";
    }
  }
}

export function documentIn({ kind, valueBytes }: ShardVersion): Document | null {
  return kind === VersionKind.tombstone ? null : documentOf(valueBytes);
}

export function addEntry({ head }: Part, entry: Entry, of: Stamped, changes: EntryChange[]): void {
  changes.push({ key: entry.key, value: entry.value, of });
  if (!isWide(entry)) return;
  changes.push({
    key: head + HAS_WIDE,
    value: EMPTY_BYTES,
    of: { stampHigh: of.stampHigh, stampLow: of.stampLow, expiryMs: 0 },
  });
}

function isSame(one: Entry, other: Entry): boolean {
  return one.key === other.key && equalBytes(one.value, other.value);
}

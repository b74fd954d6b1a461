/**
 * Reads one database of an LMDB file without changing it. A position is the last key.
 *
 * All keys are walked, also with a prefix, because a database may have its own order of keys. The lock file is not
 * written, so a running program does not know of this reader and may reuse its pages. A batch therefore counts only if
 * no transaction was committed while it was read. Otherwise the walk continues after the last key in the new state.
 */
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { equalBytes, plainBytes, text } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import { type KeyEntry, shownKey } from "../../export/key-entry.ts";
import {
  BATCH_BYTES,
  BATCH_KEYS,
  type KeyBatch,
  type KeySource,
  type SourceOptions,
  whyTooLong,
} from "./key-source.ts";
import { type Leaf, leavesOf, orderOf, readSnapshot, type Snapshot, type Tree } from "./lmdb-format.ts";
import { type SourceFile, sourceFile } from "./source-file.ts";

const ATTEMPTS_MAX = 1_000;
const NAMES_SHOWN = 20;

interface Walk {
  readonly snapshot: Snapshot;
  readonly tree: Tree;
  readonly leaves: Iterator<Leaf>;
}

export class LmdbSource implements KeySource {
  readonly name: string;
  readonly #file: SourceFile;
  readonly #options: SourceOptions;
  #walk: Walk | null = null;
  /** The last key of the last batch. */
  #last: Uint8Array | null = null;
  /** Whether the keys so far were in the order that the tree's flags name. Only then a key can be searched. */
  #isOrdered = true;
  #hasChanged = false;

  constructor(path: string, options: SourceOptions) {
    this.name = `${resolve(path)}${options.database === null ? "" : `#${options.database}`}`;
    this.#file = sourceFile(statSync(path).isFile() ? path : join(path, "data.mdb"));
    this.#options = options;
  }

  async whyStale(position: string): Promise<string | null> {
    const key = plainBytes(Buffer.from(position, "base64"));
    const snapshot = this.#latest();
    try {
      const [next] = leavesOf(snapshot, this.#treeIn(snapshot), key);
      let previous: Uint8Array | null = null;
      // The search is right if a walk from the start arrives at the same place.
      for (const leaf of leavesOf(snapshot, this.#treeIn(snapshot))) {
        if (next !== undefined && equalBytes(leaf.key, next.key)) break;
        previous = leaf.key;
      }
      if (previous !== null && equalBytes(previous, key)) return null;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || this.#isLatest(snapshot)) throw cause;
    }
    return "the last imported key cannot be found again";
  }

  async *batches(position: string | null): AsyncGenerator<KeyBatch> {
    this.#last = position === null ? null : plainBytes(Buffer.from(position, "base64"));
    for (let batch = this.#stableBatch(); batch !== null; batch = this.#stableBatch()) yield batch;
    if (!this.#hasChanged) return;
    const advice = "for the keys of one moment, stop it or import a copy made by mdb_copy";
    this.#options.note(`warning: a program writes to ${this.#file.path}, and some writes may be missed; ${advice}`);
  }

  fraction(keyCount: number): number | null {
    if (this.#walk === null || this.#options.prefix.length > 0) return null;
    return keyCount / Math.max(1, this.#walk.tree.entryCount);
  }

  close(): void {}

  /** Null at the end. Each attempt reads half as many keys, so that it fits between two commits. */
  #stableBatch(): KeyBatch | null {
    for (let attempt = 0; attempt < ATTEMPTS_MAX && (attempt === 0 || this.#isOrdered); attempt++) {
      const snapshot = this.#walk?.snapshot ?? this.#latest();
      try {
        const batch = this.#batch(snapshot, Math.ceil(BATCH_KEYS / 2 ** attempt));
        if (this.#isLatest(snapshot)) {
          this.#last = batch?.last ?? null;
          this.#isOrdered &&= batch?.isOrdered ?? true;
          return batch;
        }
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || this.#isLatest(snapshot)) throw cause;
      }
      this.#walk = null;
      this.#hasChanged = true;
    }
    throw new EnvelopeError("IO", `${this.#file.path} changes while it is read; stop the program that writes to it`);
  }

  #batch(snapshot: Snapshot, keysMax: number): (KeyBatch & { last: Uint8Array; isOrdered: boolean }) | null {
    if (this.#walk === null) {
      const tree = this.#treeIn(snapshot);
      this.#walk = { snapshot, tree, leaves: leavesOf(snapshot, tree, this.#last) };
    }
    const { leaves, tree } = this.#walk;
    const order = orderOf(tree);
    const entries: KeyEntry[] = [];
    const problems: string[] = [];
    let last = this.#last;
    let isOrdered = true;
    for (let keyCount = 0, byteCount = 0; keyCount < keysMax && byteCount < BATCH_BYTES; keyCount++) {
      const { done, value: leaf } = leaves.next();
      if (done === true) break;
      const { key, valueCount } = leaf;
      isOrdered &&= last === null || order(last, key) < 0;
      last = key;
      if (!hasPrefix(key, this.#options.prefix)) continue;
      const problem = leaf.database === null ? whyTooLong(leaf.byteCount) : databaseAdvice(leaf);
      if (problem === null) entries.push({ key, value: leaf.value(), expiryMs: 0 });
      else problems.push(`${shownKey(key)}: ${problem}`);
      if (valueCount > 1) problems.push(`${shownKey(key)}: only the first of its ${valueCount} values is imported`);
      byteCount += leaf.byteCount;
    }
    if (last === null || last === this.#last) return null;
    return { entries, problems, position: last.toBase64(), last, isOrdered };
  }

  #treeIn(snapshot: Snapshot): Tree {
    const { database } = this.#options;
    if (database === null) return snapshot.main;
    const names: string[] = [];
    for (const leaf of leavesOf(snapshot, snapshot.main)) {
      if (leaf.database === null) continue;
      if (nameOf(leaf) === database) return leaf.database;
      if (names.length < NAMES_SHOWN) names.push(nameOf(leaf));
    }
    const others = names.length === 0 ? "" : `; it has ${names.join(", ")}`;
    throw new EnvelopeError("INVALID_ARGUMENT", `${this.#file.path} has no database ${database}${others}`);
  }

  #isLatest({ transaction }: Snapshot): boolean {
    return this.#latest().transaction === transaction;
  }

  /** Commits between the reads of the two first pages look like damage, but not several times in a row. */
  #latest(attemptsLeft = 10): Snapshot {
    try {
      return readSnapshot(this.#file);
    } catch (cause) {
      if (attemptsLeft === 0) throw cause;
      return this.#latest(attemptsLeft - 1);
    }
  }
}

function databaseAdvice(leaf: Leaf): string {
  return `a named database; import it with --source-database ${nameOf(leaf)} and a --bucket of its own`;
}

/** The npm package ends a name with a zero byte. */
function nameOf({ key }: Leaf): string {
  return text(key).replace(/\0$/, "");
}

/**
 * Reads one database of an LMDB file without changing it. A position is the last key, in one transaction.
 *
 * All keys are walked, also with a prefix, because a database may have its own order of keys. The lock file is not
 * written, so a running program does not know of this reader and may reuse its pages. A batch therefore counts only if
 * no transaction has been committed since the source was opened.
 */
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { text } from "../../../core/bytes/bytes.ts";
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
import { type Leaf, leavesOf, readSnapshot, type Snapshot, type Tree } from "./lmdb-format.ts";
import { changedWhileRead, keyAt, positionAfter, type SourceFile, sourceFile } from "./source-file.ts";

const NAMES_SHOWN = 20;

export class LmdbSource implements KeySource {
  readonly name: string;
  readonly #file: SourceFile;
  readonly #options: SourceOptions;
  readonly #snapshot: Snapshot;
  #keyCount = 0;

  constructor(path: string, options: SourceOptions) {
    this.name = `${resolve(path)}${options.database === null ? "" : `#${options.database}`}`;
    this.#file = sourceFile(statSync(path).isFile() ? path : join(path, "data.mdb"));
    this.#options = options;
    this.#snapshot = this.#latest();
  }

  async whyStale(position: string): Promise<string | null> {
    return keyAt(position, this.#snapshot.transaction) === null ? "the database has changed" : null;
  }

  async *batches(position: string | null): AsyncGenerator<KeyBatch> {
    const snapshot = this.#snapshot;
    const after = position === null ? null : keyAt(position, snapshot.transaction);
    try {
      const tree = this.#treeIn(snapshot);
      this.#keyCount = tree.entryCount;
      const leaves = leavesOf(snapshot, tree, after);
      for (let batch = this.#batch(leaves); batch !== null; batch = this.#batch(leaves)) {
        this.#refuseChange();
        yield batch;
      }
    } catch (cause) {
      if (cause instanceof EnvelopeError) this.#refuseChange();
      throw cause;
    }
    this.#refuseChange();
  }

  fraction(keyCount: number): number | null {
    return this.#keyCount === 0 || this.#options.prefix.length > 0 ? null : keyCount / this.#keyCount;
  }

  close(): void {}

  /** Null at the end. */
  #batch(leaves: Iterator<Leaf>): KeyBatch | null {
    const entries: KeyEntry[] = [];
    const problems: string[] = [];
    let last: Uint8Array | null = null;
    for (let keyCount = 0, byteCount = 0; keyCount < BATCH_KEYS && byteCount < BATCH_BYTES; keyCount++) {
      const { done, value: leaf } = leaves.next();
      if (done === true) break;
      const { key, valueCount } = leaf;
      last = key;
      if (!hasPrefix(key, this.#options.prefix)) continue;
      const problem = leaf.database === null ? whyTooLong(leaf.byteCount) : databaseAdvice(leaf);
      if (problem === null) entries.push({ key, value: leaf.value(), expiryMs: 0 });
      else problems.push(`${shownKey(key)}: ${problem}`);
      if (valueCount > 1) problems.push(`${shownKey(key)}: only the first of its ${valueCount} values is imported`);
      byteCount += leaf.byteCount;
    }
    return last && { entries, problems, position: positionAfter(last, this.#snapshot.transaction) };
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

  #refuseChange(): void {
    if (this.#latest().transaction !== this.#snapshot.transaction) throw changedWhileRead(this.#file.path);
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

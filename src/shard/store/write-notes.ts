/**
 * The keys of a counted bucket that were written since its last count (stretches.ts). A put does not know the version
 * that it replaces, and a look-up would make it half as slow again. So it only appends a note to flat memory, and the
 * next count does the look-ups. Shard thread.
 */
import { byteString, copyBytes, copyWithRoom, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import { VersionKind } from "../../record/version.ts";

/** The numbers of a note. OLD is the expiry of the old version, or one of the marks below. */
const [KEY_END, OLD, FLUSH, HASH, NUMBER_COUNT] = [0, 1, 2, 3, 4];
const [DELETED, IN_TABLES] = [-1, -2];
/** The numbers of a note, and its share of the keys that were taken. */
const NOTE_BYTES = 64;

export type Visibility = Pick<NewVersion, "kind" | "expiryMs">;

export interface Note {
  readonly key: Uint8Array;
  /** The version before the write; null if no memtable had it. The tables then have it until the next flush. */
  readonly old: Visibility | null;
  /** The sequence number of the last flush before the write. */
  readonly flush: number;
  /** The key may have been written again. */
  readonly isRepeated: boolean;
}

export class WriteNotes {
  #keys: Uint8Array = EMPTY_BYTES;
  #keysEnd = 0;
  readonly #numbers: number[] = [];
  #takenCount = 0;
  #hashedCount = 0;
  /** For each key that was taken, the number of notes at that time. Its notes below that number are outdated. */
  readonly #taken = new Map<string, number>();
  /** For each hash of a key, its last note among the first `#hashedCount`. */
  readonly #lastOfHash = new Map<number, number>();

  /** It includes the notes that were taken. */
  get count(): number {
    return this.#numbers.length / NUMBER_COUNT;
  }

  get byteCount(): number {
    return this.#keys.length + this.count * NOTE_BYTES;
  }

  add({ keyBytes, keyStart, keyEnd, keyHash }: NewVersion, old: Visibility | null, flush: number): void {
    const end = this.#keysEnd + keyEnd - keyStart;
    if (end > this.#keys.length) this.#keys = copyWithRoom(this.#keys, 2 * end);
    copyBytes(keyBytes, keyStart, keyEnd, this.#keys, this.#keysEnd);
    this.#keysEnd = end;
    this.#numbers.push(
      end,
      old === null ? IN_TABLES : old.kind === VersionKind.tombstone ? DELETED : old.expiryMs,
      flush,
      keyHash | 0,
    );
  }

  /** The oldest note of a key that was written since it was last taken; null at the end. */
  take(): Note | null {
    for (; this.#hashedCount < this.count; this.#hashedCount++)
      this.#lastOfHash.set(this.#numbers[this.#hashedCount * NUMBER_COUNT + HASH]!, this.#hashedCount);
    while (this.#takenCount < this.count) {
      const at = this.#takenCount++;
      const key = this.#keys.subarray(this.#keyStart(at), this.#keyStart(at + 1));
      const name = byteString(key);
      if (at < (this.#taken.get(name) ?? 0)) continue;
      this.#taken.set(name, this.count);
      const expiryMs = this.#numbers[at * NUMBER_COUNT + OLD]!;
      const kind = expiryMs === DELETED ? VersionKind.tombstone : VersionKind.value;
      return {
        key,
        old: expiryMs === IN_TABLES ? null : { kind, expiryMs },
        flush: this.#numbers[at * NUMBER_COUNT + FLUSH]!,
        isRepeated: this.#lastOfHash.get(this.#numbers[at * NUMBER_COUNT + HASH]!) !== at,
      };
    }
    return null;
  }

  /** Visits the keys of the notes that were not taken, and allocates nothing. */
  visitKeys(visit: (bytes: Uint8Array, start: number, end: number) => void): void {
    for (let at = this.#takenCount; at < this.count; at++)
      visit(this.#keys, this.#keyStart(at), this.#keyStart(at + 1));
  }

  #keyStart(at: number): number {
    return at === 0 ? 0 : this.#numbers[(at - 1) * NUMBER_COUNT + KEY_END]!;
  }
}

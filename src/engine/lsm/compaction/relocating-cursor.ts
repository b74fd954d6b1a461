/**
 * Iterates over a table whose values are being moved: returns the same versions, with pointers to the new places of the
 * moved values. The new places are given in the order of the iteration. Pointers after the last of them stay unchanged,
 * for another collection. One job, one thread.
 */
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { ValueFileId } from "../../../core/ids.ts";
import { type VersionCursor, VersionKind } from "../../../record/version.ts";
import { PassingCursor } from "../cursors/passing-cursor.ts";
import { POINTER_BYTES, ValuePointer } from "../../value-log/value-pointer-format.ts";

export class RelocatingCursor extends PassingCursor {
  readonly #collected: ReadonlySet<ValueFileId>;
  readonly #target: ValueFileId;
  readonly #offsets: readonly number[];
  readonly #pointer = new ValuePointer();
  readonly #encoded = new Uint8Array(POINTER_BYTES);
  readonly #view = new DataView(this.#encoded.buffer);
  #nextOffset = 0;
  #value: Uint8Array = EMPTY_BYTES;

  /** `offsets`: those of the moved commands in `target`. */
  constructor(
    source: VersionCursor,
    collected: ReadonlySet<ValueFileId>,
    target: ValueFileId,
    offsets: readonly number[],
  ) {
    super(source);
    this.#collected = collected;
    this.#target = target;
    this.#offsets = offsets;
  }

  override get value(): Uint8Array {
    return this.#value;
  }

  /** Must seek to the start of the table, where the list of moved values begins. */
  override seek(bucket: number, key: Uint8Array): void {
    this.#nextOffset = 0;
    super.seek(bucket, key);
  }

  protected override moved(): void {
    const source = this.source;
    if (!source.valid) return;
    this.#value = source.value;
    if (source.kind !== VersionKind.pointer) return;
    const offset = this.#offsets[this.#nextOffset];
    if (offset === undefined || !this.#collected.has(this.#pointer.read(this.#value, 0).file)) return;
    this.#nextOffset += 1;
    this.#pointer.file = this.#target;
    this.#pointer.commandOffset = offset;
    this.#pointer.write(this.#view);
    this.#value = this.#encoded;
  }
}

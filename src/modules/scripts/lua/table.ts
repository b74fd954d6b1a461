/**
 * A Lua table: an array for the keys 1 to n, and the other entries in the order of their insertion. A removed entry
 * keeps its place until a new key is added, so that `next` continues behind it. The key n + 1 is never among the
 * entries.
 */
import { LuaError } from "./errors.ts";
import { allocate, OBJECT_BYTES, SLOT_BYTES, spend, spendOnBytes } from "./meter.ts";
import { LuaObject, type Value } from "./values.ts";

/** Up to this many keys are searched without an index. */
const UNINDEXED_MAX = 8;
const INDEX_ENTRY_BYTES = 64;
/** Shared by all tables without entries, and never changed. */
const NONE: Value[] = [];

export class LuaTable extends LuaObject {
  /** May contain nil. */
  readonly array: Value[];
  metatable: LuaTable | undefined = undefined;
  isReadOnly = false;
  #keys = NONE;
  #values = NONE;
  #index: Map<Value, number> | null = null;
  #removedCount = 0;

  constructor(array: Value[] = []) {
    super();
    allocate(OBJECT_BYTES + array.length * SLOT_BYTES);
    this.array = array;
  }

  static with(key: string, value: Value): LuaTable {
    const table = new LuaTable();
    table.set(key, value);
    return table;
  }

  get type(): string {
    return "table";
  }

  get ownBytes(): number {
    return OBJECT_BYTES + this.#keys.length * INDEX_ENTRY_BYTES;
  }

  references(): readonly (readonly Value[])[] {
    return [this.array, this.#keys, this.#values, [this.metatable]];
  }

  /** False: it has nothing besides its array. */
  get hasEntries(): boolean {
    return this.#keys !== NONE;
  }

  /** A border: an index with a value whose successor has none. */
  get length(): number {
    const { array } = this;
    let high = array.length;
    if (high === 0 || array[high - 1] !== undefined) return high;
    let low = 0;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (array[middle - 1] === undefined) high = middle;
      else low = middle;
    }
    return low;
  }

  get(key: Value): Value {
    if (isIndex(key, this.array.length)) return this.array[(key as number) - 1];
    const place = this.#placeOf(key);
    return place < 0 ? undefined : this.#values[place];
  }

  /** As `get`, for an instruction that remembers where it found its key last time. */
  getAt(key: Value, memo: { place: number }): Value {
    if (typeof key !== "string") return this.get(key);
    spendOnBytes(key.length);
    if (memo.place >= this.#keys.length || this.#keys[memo.place] !== key) {
      const place = this.#placeOf(key);
      if (place < 0) return undefined;
      memo.place = place;
    }
    return this.#values[memo.place];
  }

  set(key: Value, value: Value): void {
    this.checkWritable();
    const { array } = this;
    if (isIndex(key, array.length)) array[(key as number) - 1] = value;
    else if (key === array.length + 1 && value !== undefined) this.#append(value);
    else this.#setEntry(key, value);
  }

  /** Sets the items of a constructor from the index `first` on. Nil takes a place too, as `#{1, nil, 3}` shows. */
  setItems(first: number, items: readonly Value[]): void {
    for (let i = 0; i < items.length; i++) {
      if (first + i > this.array.length) this.#append(items[i]);
      else this.array[first + i - 1] = items[i];
    }
  }

  checkWritable(level = 0): void {
    if (this.isReadOnly) throw new LuaError("Attempt to modify a readonly table", level);
  }

  /** The entry behind this key, or the first one for nil; null at the end. */
  next(key: Value): [Value, Value] | null {
    const { array } = this;
    let place = 0;
    if (key === undefined || isIndex(key, array.length)) {
      for (let i = (key as number | undefined) ?? 0; i < array.length; i++, spend(1)) {
        if (array[i] !== undefined) return [i + 1, array[i]];
      }
    } else {
      place = this.#placeOf(key) + 1;
      if (place === 0) throw new LuaError("invalid key to 'next'", 0);
    }
    for (; place < this.#keys.length; place++, spend(1)) {
      if (this.#values[place] !== undefined) return [this.#keys[place], this.#values[place]];
    }
    return null;
  }

  *entries(): Generator<[Value, Value]> {
    for (let entry = this.next(undefined); entry !== null; entry = this.next(entry[0])) yield entry;
  }

  #placeOf(key: Value): number {
    if (typeof key === "string") spendOnBytes(key.length);
    return this.#index === null ? this.#keys.indexOf(key) : (this.#index.get(key) ?? -1);
  }

  #append(value: Value): void {
    for (let item = value; ; ) {
      allocate(SLOT_BYTES);
      const following = this.array.push(item) + 1;
      item = this.#keys === NONE ? undefined : this.get(following);
      if (item === undefined) return;
      spend(1);
      this.#setEntry(following, undefined);
    }
  }

  #setEntry(key: Value, value: Value): void {
    const place = this.#placeOf(key);
    if (place >= 0) {
      this.#removedCount += Number(value === undefined) - Number(this.#values[place] === undefined);
      this.#values[place] = value;
      return;
    }
    if (key === undefined) throw new LuaError("table index is nil");
    if (Number.isNaN(key)) throw new LuaError("table index is NaN");
    if (value !== undefined) this.#add(key, value);
  }

  #add(key: Value, value: Value): void {
    allocate(2 * SLOT_BYTES + INDEX_ENTRY_BYTES);
    if (this.#keys === NONE) {
      this.#keys = [key];
      this.#values = [value];
      return;
    }
    if (this.#removedCount * 2 > this.#keys.length) this.#compact();
    this.#values.push(value);
    const count = this.#keys.push(key);
    if (this.#index !== null) this.#index.set(key, count - 1);
    else if (count > UNINDEXED_MAX) this.#index = new Map(this.#keys.map((one, place) => [one, place]));
  }

  #compact(): void {
    spend(this.#keys.length);
    this.#keys = this.#keys.filter((_, place) => this.#values[place] !== undefined);
    this.#values = this.#values.filter((value) => value !== undefined);
    this.#index = null;
    this.#removedCount = 0;
  }
}

function isIndex(key: Value, length: number): boolean {
  return typeof key === "number" && (key | 0) === key && key >= 1 && key <= length;
}

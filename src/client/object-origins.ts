/**
 * Gives each object in the result of an update the stored fields that the schema has left out of it.
 *
 * An object that the function has got is known by its identity, wherever it ends up. If it could be confused with
 * another, it has a symbol as a tag, which a spread such as `{ ...old.live, city }` copies. Any other new object
 * succeeds the one that was in its place. But it may be a deep copy of another object, which its values alone cannot
 * show. So getters note which objects the function reads, and a possible copy is refused.
 */
import { isDeepStrictEqual } from "node:util";
import { InvalidArgumentError } from "./errors.ts";
import { isPlain, stepOf } from "./lost-values.ts";
import { hasUnseenParts, itemsOf } from "./unseen-parts.ts";

type Fields = Record<string, unknown>;

/** An object or a collection of the old value. */
interface Origin {
  readonly stored: unknown;
  /** The output of the schema for `stored`, as the codec decodes it. */
  readonly seen: unknown;
  readonly path: string;
  readonly isPartial: boolean;
  /** By the name of the field or the index of the item. */
  readonly parts: Map<string | number, Origin>;
  /** The fields that the function has not read. It is empty if they are not watched. */
  readonly unread: Set<string>;
  /** Whether the result contains the object itself, or a spread with its tag. */
  isKept: boolean;
  /** Whether the result contains the object, or a new one in its place. */
  isPresent: boolean;
}

export class ObjectOrigins {
  readonly #root: Origin | undefined;
  /** By the objects that the function gets, and later also by their spreads. */
  readonly #origins = new Map<unknown, Origin>();
  readonly #tags = new Map<symbol, Origin>();
  readonly #unwatchers: (() => void)[] = [];
  /** The objects of which the function has read every field. */
  #copied: Origin[] = [];
  /** The same objects by each of their values, so that a large record is not compared in all pairs. */
  readonly #copiedWith = new Map<string, Origin[]>();

  /** `value` is the output of the schema for `stored`, and `seen` is a copy of it. */
  constructor(value: unknown, stored: unknown, seen: unknown) {
    this.#root = this.#add(value, stored, seen, "$");
  }

  /** Call this before the function gets the value. */
  watch(): this {
    if (![...(this.#root?.parts.values() ?? [])].some(({ isPartial }) => isPartial)) return this;
    const confusing = confusingNames(this.#origins.values());
    for (const [object, origin] of this.#origins) {
      if (!isPlain(object)) continue;
      if (Object.keys(object).some((name) => confusing.has(name))) this.#tag(object, origin);
      this.#watch(object, origin.unread);
    }
    return this;
  }

  /** Call this with the result of the function, before other code reads it. */
  unwatch(result: unknown): void {
    for (const unwatch of this.#unwatchers.splice(0)) unwatch();
    const all = [...this.#origins.values()];
    this.#copied = all.filter(({ seen, unread }) => isPlain(seen) && unread.size === 0 && Object.keys(seen).length > 0);
    for (const origin of this.#copied)
      for (const text of fieldTexts(origin.seen as Fields)) {
        if (!this.#copiedWith.has(text)) this.#copiedWith.set(text, []);
        this.#copiedWith.get(text)!.push(origin);
      }
    const formers = new Map([[result, this.#root]]);
    for (const [object, former] of formers) {
      const origin = this.#untag(object) ?? former;
      if (origin !== undefined) origin.isPresent = true;
      for (const [name, part] of partsOf(object))
        if (typeof part === "object" && part !== null) formers.set(part, origin?.parts.get(name));
    }
  }

  /** Returns `next`, the output of the schema for `result`, with its unseen fields. A removed part stays removed. */
  restored(result: unknown, next: unknown): unknown {
    return this.#restored(result, next, this.#root, "$", []);
  }

  #add(value: unknown, stored: unknown, seen: unknown, path: string): Origin | undefined {
    const isAlike = isPlain(stored) ? isPlain(seen) : itemsOf(stored) !== null && itemsOf(seen) !== null;
    if (!isAlike || this.#origins.has(value)) return undefined;
    const isPartial = hasUnseenParts(stored, seen);
    const origin: Origin = {
      stored,
      seen,
      path,
      isPartial,
      parts: new Map(),
      unread: new Set(),
      isKept: false,
      isPresent: false,
    };
    this.#origins.set(typeof value === "object" && value !== null ? value : {}, origin);
    // After a schema has filtered an array, nothing tells which element stems from which.
    if (itemsOf(stored)?.length !== itemsOf(seen)?.length) return origin;
    const values = partsOf(value);
    const olds = partsOf(stored);
    for (const [name, part] of partsOf(seen)) {
      const found = this.#add(values.get(name), olds.get(name), part, pathOf(path, name));
      if (found !== undefined) origin.parts.set(name, found);
    }
    return origin;
  }

  /** The value of a tag is undefined, which most comparisons ignore. */
  #tag(object: Fields, origin: Origin): void {
    const tag = Symbol(`unknown fields of ${origin.path}`);
    Reflect.set(object, tag, undefined);
    this.#tags.set(tag, origin);
    this.#unwatchers.push(() => Reflect.deleteProperty(object, tag));
  }

  /** Returns the origin of an object of the result, if its identity or its tags tell it. */
  #untag(object: unknown): Origin | undefined {
    const tags = isPlain(object) ? Object.getOwnPropertySymbols(object).filter((tag) => this.#tags.has(tag)) : [];
    for (const tag of tags) Reflect.deleteProperty(object as Fields, tag);
    const all = [this.#origins.get(object), ...tags.map((tag) => this.#tags.get(tag))].filter((one) => !!one);
    if (all.length === 0) return undefined;
    for (const one of all) one.isKept = one.isPresent = true;
    const origin = all.reduce(spreadOver);
    this.#origins.set(object, origin);
    return origin;
  }

  #watch(object: Fields, unread: Set<string>): void {
    for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if (!field.configurable || !field.writable || !field.enumerable) continue;
      let isWatched = true;
      const set = (value: unknown): void => {
        field.value = value;
      };
      const get = (): unknown => {
        if (isWatched) unread.delete(name);
        return field.value;
      };
      unread.add(name);
      Object.defineProperty(object, name, { get, set });
      this.#unwatchers.push(() => {
        isWatched = false;
        // The function may have deleted the field, or frozen the object.
        if (Object.getOwnPropertyDescriptor(object, name)?.get === get) Reflect.defineProperty(object, name, field);
      });
    }
  }

  /** `former` was in this place. `above` has the objects around it, because a program's codec may allow cycles. */
  #restored(given: unknown, next: unknown, former: Origin | undefined, path: string, above: unknown[]): unknown {
    if (typeof next !== "object" || above.includes(next)) return next;
    const own = this.#origins.get(given);
    const items = itemsOf(next);
    const givens = partsOf(given);
    const inside = [...above, next];
    const restoredIn = (origin: Origin | undefined, name: string | number, part: unknown): unknown =>
      this.#restored(givens.get(name), part, origin?.parts.get(name), pathOf(path, name), inside);
    if (items !== null) {
      const origin = own ?? former;
      const isSame = isDeepStrictEqual(origin?.seen, next);
      if (isSame && itemsOf(origin!.stored)!.length !== items.length) return origin!.isPartial ? origin!.stored : next;
      // Nothing tells which new element stands for which old one.
      if (!isSame && origin?.isPartial && itemsOf(origin.seen) !== null && items.length > 0)
        throw new InvalidArgumentError(
          `the change would erase the parts of ${origin.path} that the schema leaves out; let it keep them, as z.looseObject does`,
        );
      const all = items.map((item, at) => restoredIn(origin, at, item));
      if (all.every((item, at) => item === items[at])) return next;
      return next instanceof Map ? new Map(all as [unknown, unknown][]) : next instanceof Set ? new Set(all) : all;
    }
    if (!isPlain(next)) return next;
    const origin = own ?? this.#predecessor(next, isPlain(former?.seen) ? former : undefined, path);
    const fields = Object.entries(next).map(([name, part]) => [name, restoredIn(origin, name, part)] as const);
    const unseen = unseenFields(origin).filter(([name]) => !Object.hasOwn(next, name));
    const isSame = unseen.length === 0 && fields.every(([name, part]) => part === next[name]);
    return isSame ? next : Object.fromEntries([...fields, ...unseen]);
  }

  /** The origin of a new object. Throws if it may be a copy of another object with other unseen fields. */
  #predecessor(next: Fields, former: Origin | undefined, path: string): Origin | undefined {
    const isCopied = former?.unread.size === 0;
    if (isCopied && isDeepStrictEqual(former.seen, next)) return former;
    // The object has moved away with its fields, and this one is no copy of it.
    const origin = former?.isKept && !isCopied ? undefined : former;
    const isRead = origin !== undefined && origin.unread.size < Object.keys(origin.seen as Fields).length;
    const likeness = isRead ? equalCount(origin.seen as Fields, next, origin.unread) : 0;
    const fieldCount = Object.keys(next).length;
    const unseen = unseenFields(origin);
    const equalCountMin = isRead ? likeness + 1 : Number(origin === undefined);
    const source = this.#candidates(next, equalCountMin).find((other) => {
      if (other === former || !(other.isPartial || origin?.isPartial)) return false;
      const seen = other.seen as Fields;
      const count = equalCount(seen, next);
      if (count < equalCountMin) return false;
      const names = Object.keys(seen);
      // In a new place, an entry is more likely new than a changed copy, if its model stays or has no equal field.
      if (origin === undefined && other.isPresent && count < names.length) return false;
      const isAlike =
        names.every((name) => Object.hasOwn(next, name)) || 2 * count > Math.min(names.length, fieldCount);
      return isAlike && !isDeepStrictEqual(unseenFields(other), unseen);
    });
    if (source === undefined) return origin;
    throw new InvalidArgumentError(
      `${path} may be a copy of ${source.path}, so it is unclear which of the fields that the schema leaves out belong to it; move or change the object itself, or let the schema keep the fields, as z.looseObject does`,
    );
  }

  /** An object with so many fields equal to those of `next` has one of its rarest values. */
  #candidates(next: Fields, equalCountMin: number): readonly Origin[] {
    if (equalCountMin === 0) return this.#copied;
    const lists = fieldTexts(next).map((text) => this.#copiedWith.get(text) ?? []);
    return lists
      .sort((a, b) => a.length - b.length)
      .slice(0, lists.length - equalCountMin + 1)
      .flat();
  }
}

/** The fields that several objects have, which differ in their unseen fields. */
function confusingNames(origins: Iterable<Origin>): Set<string> {
  const names = new Set<string>();
  const firsts = new Map<string, unknown>();
  for (const origin of origins) {
    const unseen = unseenFields(origin);
    for (const name of isPlain(origin.seen) ? Object.keys(origin.seen) : []) {
      if (!firsts.has(name)) firsts.set(name, unseen);
      else if (!names.has(name) && !isDeepStrictEqual(firsts.get(name), unseen)) names.add(name);
    }
  }
  return names;
}

/** The origin of `{ ...first, ...last }`. */
function spreadOver(first: Origin, last: Origin): Origin {
  const both = (side: "stored" | "seen"): Fields => ({ ...(first[side] as Fields), ...(last[side] as Fields) });
  return { ...last, stored: both("stored"), seen: both("seen"), parts: new Map([...first.parts, ...last.parts]) };
}

/** Equal fields have equal texts. */
function fieldTexts(object: Fields): string[] {
  return Object.entries(object).map(([name, value]) => `${name}:${typeof value === "object" ? "" : String(value)}`);
}

function unseenFields(origin: Origin | undefined): [string, unknown][] {
  if (origin === undefined || !isPlain(origin.stored)) return [];
  return Object.entries(origin.stored).filter(([name]) => !Object.hasOwn(origin.seen as Fields, name));
}

/** A field that the function has not read can be equal only by chance, so it does not count. */
function equalCount(one: Fields, other: Fields, unread?: ReadonlySet<string>): number {
  let count = 0;
  for (const name in one) {
    if (unread?.has(name)) continue;
    if (typeof one[name] === "object" ? isDeepStrictEqual(one[name], other[name]) : one[name] === other[name]) count++;
  }
  return count;
}

function partsOf(value: unknown): Map<string | number, unknown> {
  return new Map<string | number, unknown>(isPlain(value) ? Object.entries(value) : itemsOf(value)?.entries());
}

function pathOf(path: string, name: string | number): string {
  return path + (typeof name === "number" ? `[${name}]` : stepOf(name));
}

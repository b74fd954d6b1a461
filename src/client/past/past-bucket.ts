/** Implements `PastBucket` and `SnapshotBucket` (database.ts). */
import type { Bucket, PageOptions, PastBucket, ScanOptions, SnapshotBucket } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import { scanEntries, scanPage } from "../ranges.ts";
import type { Values } from "../values.ts";
import type { PastCalls } from "./past-calls.ts";

/** `reader` is an ordinary bucket over the same calls. Only its reads are exposed. */
export function pastBucket<T>(reader: Bucket<T>, calls: PastCalls, values: Values<T>): PastBucket<T> {
  const pages = (options: ScanOptions) => calls.pages(options, null);
  return {
    name: reader.name,
    get: (key, options) => reader.get(key, options),
    getVersioned: (key, options) => reader.getVersioned(key, options),
    getMany: (keys, options) => reader.getMany(keys, options),
    getManyVersioned: (keys, options) => reader.getManyVersioned(keys, options),
    has: (key, options) => reader.has(key, options),
    metadata: (key, options) => reader.metadata(key, options),
    path: (key, path, options) => reader.path(key, path, options),
    call: (name, key, args, options) => reader.call(name, key, args, options),
    scan: ((options: ScanOptions = {}) => scanEntries(pages, values, options)) as PastBucket<T>["scan"],
    scanPage: ((options: PageOptions = {}) =>
      calls.whole(options, (options) => scanPage(pages, values, options))) as PastBucket<T>["scanPage"],
    count: (options) => calls.count(options),
  };
}

export function snapshotBucket<T>(reader: Bucket<T>, calls: PastCalls, values: Values<T>): SnapshotBucket<T> {
  const refuse = (): never => {
    throw new InvalidArgumentError("a query of a snapshot has no live(), delete() or explain(); nothing was changed");
  };
  const ofPresent = { live: refuse, delete: async () => refuse(), explain: async () => refuse() };
  const find = (options: never) => Object.assign(reader.find(options), ofPresent);
  return { ...pastBucket(reader, calls, values), find } as SnapshotBucket<T>;
}

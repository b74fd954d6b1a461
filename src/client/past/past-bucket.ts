/** Implements `PastBucket` (database.ts). */
import type { Bucket, PastBucket, ScanOptions } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import { dateOf, keyText } from "../keys.ts";
import { checkOptions } from "../known-options.ts";
import type { Values } from "../values.ts";
import type { PastCalls } from "./past-calls.ts";

/** `reader` is an ordinary bucket over the same calls. Only its reads are exposed. */
export function pastBucket<T>(reader: Bucket<T>, calls: PastCalls, values: Values<T>): PastBucket<T> {
  return {
    name: reader.name,
    get: (key, options) => reader.get(key, options),
    getVersioned: (key, options) => reader.getVersioned(key, options),
    getMany: (keys, options) => reader.getMany(keys, options),
    getManyVersioned: (keys, options) => reader.getManyVersioned(keys, options),
    has: (key, options) => reader.has(key, options),
    metadata: (key, options) => reader.metadata(key, options),
    path: (key, path, options) => reader.path(key, path, options),
    scan: ((options: ScanOptions = {}) => scan(calls, values, options)) as PastBucket<T>["scan"],
    count: (options) => calls.count(options),
  };
}

async function* scan<T>(calls: PastCalls, values: Values<T>, options: ScanOptions): AsyncIterableIterator<unknown> {
  checkOptions("scan", options);
  const { keysOnly, versions } = options;
  if (versions === true && keysOnly === true) throw new InvalidArgumentError("keysOnly or versions, not both");
  for await (const page of calls.pages(options, null)) {
    for (const { key, expiryMs, value: stored, version } of page) {
      const entry = { key: keyText(key), keyBytes: key, expiresAt: dateOf(expiryMs) };
      if (keysOnly === true) yield entry;
      else {
        const value = await values.decode(stored);
        yield versions === true ? { ...entry, value, version } : { ...entry, value };
      }
    }
  }
}

/**
 * Rewrites the values of a bucket, page by page in the order of the keys. Each write depends on the version that was
 * read, so it never replaces another client's write and never brings a deleted key back.
 */
import { equalBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Bucket, MigrateOptions, Migration, MigrationProgress } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import { checkOptions } from "../known-options.ts";
import type { Values } from "../values.ts";

const PAGE_KEYS = 256;
const ATTEMPTS_MAX = 100;

/** `stored` is the same bucket with the codec `bytes`. */
export async function migrate<T, Old>(
  stored: Bucket<Uint8Array>,
  values: Values<T>,
  change: Migration<T, Old>,
  options: MigrateOptions,
): Promise<MigrationProgress> {
  checkOptions("migrate", options);
  if (typeof change !== "function") throw new InvalidArgumentError("migrate needs a function that gives the new value");
  const { prefix, after, onProgress, ...calling } = options;
  const rewrite = async (key: Uint8Array): Promise<boolean> => {
    for (let attempt = 1; ; attempt++) {
      const seen = await stored.getVersioned(key, calling);
      if (seen === undefined) return false;
      // The function may change its argument, which can be a view of the bytes.
      const value = await change(values.decodeUnchecked(seen.value.slice(), key) as Old, values.keyOf(key));
      const encoded = value === undefined ? seen.value : await values.encode(value);
      if (equalBytes(encoded, seen.value)) return false;
      try {
        await stored.put(key, encoded, { ...calling, ifVersion: seen.version, keepTtl: true });
        return true;
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || cause.code !== "CONFLICT" || attempt === ATTEMPTS_MAX) throw cause;
      }
    }
  };
  const range = { ...calling, ...(prefix !== undefined && { prefix }), keysOnly: true, limit: PAGE_KEYS } as const;
  let progress: MigrationProgress = { scanned: 0, changed: 0, cursor: after ?? null };
  do {
    const { entries, cursor } = await stored.scanPage({ ...range, after: progress.cursor });
    let { changed } = progress;
    // No write may still be under way when the caller gets an error.
    for (const outcome of await Promise.allSettled(entries.map(({ keyBytes }) => rewrite(keyBytes)))) {
      if (outcome.status === "rejected") throw outcome.reason;
      if (outcome.value) changed += 1;
    }
    progress = { scanned: progress.scanned + entries.length, changed, cursor };
    await onProgress?.(progress);
  } while (progress.cursor !== null);
  return progress;
}

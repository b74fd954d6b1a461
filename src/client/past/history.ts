/**
 * The versions of a key, and the differences between two moments of a bucket. Both are fetched as they are consumed.
 */
import type { Call } from "../transport/retrying-caller.ts";
import type { Difference, DifferenceOptions, Key, KeyVersion, PastTime, VersionsOptions } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import type { KeyCalls } from "../key-calls.ts";
import { checkedVersion, keyBytes, dateOf } from "../keys.ts";
import { checkOptions } from "../known-options.ts";
import { KEYS_OF_REQUEST_MAX, readMany } from "../read-many.ts";
import type { Values } from "../values.ts";
import { PastCalls, pointOf, timeOfVersion } from "./past-calls.ts";
import { withKeyType } from "../../core/key-types.ts";
import { jsonFields } from "../result-json.ts";

export async function* keyVersions<T>(
  calls: KeyCalls,
  values: Values<T>,
  given: Key,
  options: VersionsOptions,
): AsyncGenerator<KeyVersion<T>, void, undefined> {
  checkOptions("versions", options);
  const key = keyBytes(given);
  let limit = options.limit ?? Number.MAX_SAFE_INTEGER;
  if (!Number.isSafeInteger(limit) || limit < 1) throw new InvalidArgumentError("limit is a whole number from 1");
  let before = checkedVersion(options.before ?? 0n, "before");
  const call: Call = {
    kind: "read",
    byteCount: key.length,
    leader: () => calls.leaderOf(key),
    request: (deadlineMs) => ({ type: "versions", deadlineMs, bucket: calls.bucket, key, before, limit }),
  };
  while (limit > 0) {
    const { entries, isLast } = await calls.caller.perform(call, options, ["versions"]);
    for (const { version = 0n, change, value: stored, expiryMs, keyType } of entries) {
      const deleted = change === "deleted";
      const value = deleted || keyType !== undefined ? undefined : await values.decode(stored, key);
      yield jsonFields(
        withKeyType({ version, time: timeOfVersion(version), deleted, value, expiresAt: dateOf(expiryMs) }, keyType),
      );
      before = version;
    }
    limit = isLast || entries.length === 0 ? 0 : limit - entries.length;
  }
}

/**
 * Pages have the later values. The earlier ones are read separately, because two long values may not fit into a frame.
 */
export async function* differences<T>(
  { caller, bucket }: KeyCalls,
  values: Values<T>,
  from: PastTime,
  to: PastTime,
  given: DifferenceOptions,
): AsyncGenerator<Difference<T>, void, undefined> {
  const options = checkOptions("changes", given);
  const [since, until] = [pointOf(from), pointOf(to)];
  const earlier = new PastCalls(caller, bucket, () => since);
  for await (const page of new PastCalls(caller, bucket, () => until).pages({ ...options, keysOnly: false }, since)) {
    for (let start = 0; start < page.length; start += KEYS_OF_REQUEST_MAX) {
      const entries = page.slice(start, start + KEYS_OF_REQUEST_MAX);
      const keys = entries.filter(({ change }) => change !== "added").map(({ key }) => key);
      const oldValues = await readMany(
        earlier,
        keys,
        false,
        options,
        ({ value }, key) => values.decode(value, key),
        true,
      );
      for (const { key, change, value, keyType } of entries) {
        const before = change === "added" ? undefined : oldValues.shift();
        const after = change === "deleted" || keyType !== undefined ? undefined : await values.decode(value, key);
        yield withKeyType({ type: change ?? "changed", key: values.keyOf(key), keyBytes: key, before, after }, keyType);
      }
    }
  }
}

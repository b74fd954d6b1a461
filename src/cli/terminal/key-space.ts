/**
 * One level of a bucket's key space: the keys below a prefix, grouped up to the next separator, like a directory. Keys
 * of a group are neighbours in a scan. After a limit the scan skips the rest of the group, so a huge group does not
 * hide the following ones.
 */
import type { Bucket, Entry } from "../../client/database.ts";
import type { CollectionType } from "../../core/key-types.ts";
import { shownTuple } from "../../core/text/tuple-format.ts";

const GROUP_KEYS_MAX = 10_000;
/** A scan does not tell the sizes of collections. So many are asked for at once. */
const SIZES_AT_ONCE = 256;
const GROUP_BYTES_MAX = 16 * 1024 * 1024;

export interface Survey {
  readonly prefix: Uint8Array;
  /** The first key to look at. */
  readonly from: Uint8Array;
  /** ASCII characters; each ends a group. */
  readonly separators: string;
  /** Whether a separator also ends a group in a tuple, where a byte may equal it by chance. */
  readonly splitsTuples?: boolean;
  readonly entriesMax: number;
  /** Reads groups of any size to their end. */
  readonly isExact: boolean;
}

export interface KeyGroup {
  readonly kind: "prefix" | "key";
  readonly name: Uint8Array;
  /** Only for a key that is a collection. */
  readonly type?: CollectionType;
  keys: number;
  /** The size of the keys and their values. */
  bytes: number;
  /** False: there are at least this many keys and bytes. */
  isComplete: boolean;
}

/** Fills `groups` while it reads. Returns the `from` of the next page, or null after the last one. */
export async function surveyKeys(
  bucket: Bucket<Uint8Array>,
  survey: Survey,
  groups: KeyGroup[],
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  const { prefix, entriesMax, isExact } = survey;
  const separators = Buffer.from(survey.separators);
  const unsized: (readonly [KeyGroup, Uint8Array])[] = [];
  const addSizes = (): Promise<unknown> =>
    Promise.all(
      unsized.splice(0).map(async ([group, key]) => {
        const found = await bucket.metadata(key, { signal });
        group.bytes += found?.valueBytes ?? 0;
      }),
    );
  for (let start: Uint8Array | null = survey.from; start !== null; ) {
    const scan: AsyncIterable<Entry<Uint8Array>> = bucket.scan({ prefix, start, signal });
    let group: KeyGroup | null = null;
    start = null;
    for await (const { keyBytes, value, keyType } of scan) {
      const isWhole = survey.splitsTuples !== true && shownTuple(keyBytes) !== null;
      const end = isWhole ? 0 : keyBytes.findIndex((byte, i) => i >= prefix.length && separators.includes(byte)) + 1;
      const name = end === 0 ? keyBytes : keyBytes.subarray(0, end);
      if (group === null || Buffer.compare(group.name, name) !== 0) {
        if (group !== null) group.isComplete = true;
        if (groups.length === entriesMax) return await addSizes().then(() => Uint8Array.from(name));
        const kind = end === 0 ? "key" : "prefix";
        group = {
          kind,
          name: Uint8Array.from(name),
          keys: 0,
          bytes: 0,
          isComplete: false,
          ...(end === 0 && keyType && { type: keyType }),
        };
        groups.push(group);
      } else if (!isExact && (group.keys >= GROUP_KEYS_MAX || group.bytes >= GROUP_BYTES_MAX)) {
        start = group.name.with(-1, group.name.at(-1)! + 1);
        break;
      }
      group.keys += 1;
      group.bytes += keyBytes.length + (keyType === undefined ? value.length : 0);
      if (keyType !== undefined && unsized.push([group, Uint8Array.from(keyBytes)]) === SIZES_AT_ONCE) await addSizes();
    }
    if (group !== null) group.isComplete = start === null;
  }
  await addSizes();
  return null;
}

/** The prefix of the level above. */
export function parentOf(prefix: Uint8Array, separators: string): Uint8Array {
  const end = prefix.subarray(0, -1).findLastIndex((byte) => separators.includes(String.fromCharCode(byte)));
  return prefix.subarray(0, end + 1);
}

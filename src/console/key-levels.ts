/**
 * One level of the tree of keys: the keys below a prefix, grouped up to the next colon. The keys of a group are
 * neighbours in a scan, and the scan skips the rest of a large group. So the work depends on the rows of a page, and
 * not on the number of keys.
 */
import { keyLabel, typedKey } from "../core/text/shown-bytes.ts";
import { shownTuple } from "../core/text/tuple-format.ts";

const ROWS_MAX = 50;
/** A group with more keys is not counted to its end. */
const COUNTED_KEYS_MAX = 200;
/** Each large group takes a scan or two, so a page of them is shorter. */
const SCANS_MAX = 16;
const COLON = 0x3a;

interface Keyed {
  readonly key: Uint8Array;
}

export interface Group {
  /** The prefix of its keys, with the colon. */
  readonly key: Uint8Array;
  count: number;
  /** False: it has more keys than `count`. */
  isCounted: boolean;
}

export interface Level<Key> {
  readonly rows: readonly (Key | Group)[];
  /** The start of the next page; null after the last one. */
  readonly next: Uint8Array | null;
}

/** `scan` gives the first keys with the prefix from `start` on, in the order of their bytes. */
export async function readLevel<Key extends Keyed>(
  prefix: Uint8Array,
  from: Uint8Array,
  scan: (start: Uint8Array, limit: number) => Promise<readonly Key[]>,
): Promise<Level<Key>> {
  const rows: (Key | Group)[] = [];
  for (let start = from, scans = 0; ; scans++) {
    if (scans === SCANS_MAX) return { rows, next: start };
    const keys = await scan(start, COUNTED_KEYS_MAX + 1);
    const found = grouped(keys, prefix.length);
    rows.push(...found);
    if (keys.length <= COUNTED_KEYS_MAX || rows.length > ROWS_MAX) break;
    // The last group may continue. It is read again from its start, unless it has filled the scan alone.
    const last = found.at(-1)!;
    if (found.length > 1) start = rows.pop()!.key;
    else {
      Object.assign(last, { count: COUNTED_KEYS_MAX, isCounted: false });
      start = last.key.with(-1, COLON + 1);
    }
  }
  return { rows: rows.slice(0, ROWS_MAX), next: rows[ROWS_MAX]?.key ?? null };
}

/** The label of a key that `showKey` has written. A blank one is quoted. */
export function labelOf(name: string): string {
  return name.trim() === "" ? `“${name}”` : keyLabel(typedKey(name));
}

export function isGroup(row: object): row is Group {
  return "isCounted" in row;
}

function grouped<Key extends Keyed>(keys: readonly Key[], prefixBytes: number): (Key | Group)[] {
  const rows: (Key | Group)[] = [];
  for (const one of keys) {
    // A byte of a tuple may equal the colon by chance.
    const end = shownTuple(one.key) !== null ? 0 : one.key.indexOf(COLON, prefixBytes) + 1;
    const last = rows.at(-1);
    if (end === 0) rows.push(one);
    else if (last !== undefined && isGroup(last) && last.key.every((byte, i) => byte === one.key[i])) last.count += 1;
    else rows.push({ key: one.key.slice(0, end), count: 1, isCounted: true });
  }
  return rows;
}

/** Reads one key for `explore`: a value, or one page of a collection. */
import type { Bucket, Metadata } from "../../client/database.ts";
import { TooLargeError, WrongTypeError } from "../../client/errors.ts";
import type { CollectionType } from "../../core/key-types.ts";
import { showBytes, showMs } from "../../core/text/quantities.ts";
import { showKey, showValue, textIn } from "../../core/text/shown-bytes.ts";
import {
  type MemberSource,
  readMembers,
  showCollection,
  showMember,
  TYPE_VIEWS,
} from "../../tools/diagnostics/member-pages.ts";

/** A longer cell shifts the rest of its own row only. */
const ALIGNED_CELLS_MAX = 32;

export interface ShownKey {
  readonly summary: string;
  readonly text: string;
  /** The cursor of the next page of a collection. */
  readonly next: string | null;
  /** For `--json`. */
  facts(): object;
}

interface Wanted {
  readonly key: Uint8Array;
  /** Null for the first page. */
  readonly cursor: string | null;
  readonly signal: AbortSignal;
}

/** Null if the key does not exist. */
export async function readShownKey(bucket: Bucket<Uint8Array>, wanted: Wanted): Promise<ShownKey | null> {
  const { key, signal } = wanted;
  try {
    const found = await bucket.getVersioned(key, { signal });
    if (found === undefined) return null;
    const { value } = found;
    const metadata = { ...found, valueBytes: value.length };
    const { format, text, isCut } = showValue(value);
    const facts = (): object => {
      const exact = textIn(value);
      return { ...factsOf(metadata), ...(exact === null ? { valueBase64: value.toBase64() } : { value: exact }) };
    };
    return {
      summary: `${format} · ${summaryOf(metadata)}${isCut ? " · only the beginning is shown" : ""}`,
      text,
      next: null,
      facts,
    };
  } catch (cause) {
    if (!(cause instanceof WrongTypeError)) throw cause;
    // Only a scan tells the type.
    for await (const { keyBytes, keyType } of bucket.scan({ prefix: key, limit: 1, keysOnly: true, signal }))
      if (keyBytes.length === key.length && keyType !== undefined) return await readCollection(bucket, keyType, wanted);
    return null;
  }
}

async function readCollection(
  bucket: Bucket<Uint8Array>,
  type: CollectionType,
  { key, cursor, signal }: Wanted,
): Promise<ShownKey | null> {
  const { columns, countCommand } = TYPE_VIEWS[type];
  const source: MemberSource = {
    call: (name, args) => bucket.call(name, key, args, { signal }),
    isTooLarge: (cause) => cause instanceof TooLargeError,
  };
  const [metadata, count, { rows, next }] = await Promise.all([
    bucket.metadata(key, { signal }),
    source.call(countCommand, []).then(Number),
    readMembers(source, type, cursor),
  ]);
  if (metadata === undefined) return null;
  const lines = [
    columns.map((title) => title.toUpperCase()),
    ...rows.map((row) => row.map((cell) => showMember(cell).text)),
  ];
  const widths = columns.map((_, at) =>
    lines.reduce((most, line) => Math.max(most, Math.min(ALIGNED_CELLS_MAX, Bun.stringWidth(line[at]!))), 0),
  );
  const padded = (cell: string, at: number): string =>
    at === columns.length - 1 ? cell : cell + " ".repeat(Math.max(0, widths[at]! - Bun.stringWidth(cell)));
  const named = (cell: Uint8Array, at: number): [string, string] => [columns[at]!.toLowerCase(), showKey(cell)];
  return {
    summary: `${showCollection(type, count)} · ${summaryOf(metadata)}`,
    text: lines.map((line) => line.map(padded).join("  ")).join("\n"),
    next,
    facts: () => ({
      ...factsOf(metadata),
      type,
      count,
      members: rows.map((row) => Object.fromEntries(row.map(named))),
      next,
    }),
  };
}

function summaryOf({ valueBytes, expiresAt }: Metadata): string {
  return `${showBytes(valueBytes)} · ${expiresAt === null ? "no expiry" : `expires in ${showMs(expiresAt.getTime() - Date.now())}`}`;
}

function factsOf({ valueBytes, version, expiresAt }: Metadata): object {
  return { bytes: valueBytes, version: String(version), expiresAt };
}

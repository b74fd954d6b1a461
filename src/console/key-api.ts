/** Requests on keys. The console holds a key as its shown text (core/text/shown-bytes.ts) and sends it as base64url. */
import type { CollectionType } from "../core/key-types.ts";
import { showKey, typedKey } from "../core/text/shown-bytes.ts";
import { type CallReply, type MemberSource, TYPE_VIEWS } from "../tools/diagnostics/member-pages.ts";
import { ApiError, bucketPath, bytesOf, getLines, request, send } from "./api.ts";
import { isGroup, type Level, readLevel } from "./key-levels.ts";

export interface KeyPlace {
  readonly bucket: string;
  readonly name: string;
}

export interface EditedKey extends KeyPlace {
  readonly isQuorum: boolean;
}

export interface ListedKey {
  readonly key: Uint8Array;
  /** Null if the key has gone meanwhile. */
  readonly byteCount: number | null;
  readonly expiresAtMs: number | null;
  /** Null for a string. The count is null if the key has changed meanwhile. */
  readonly collection: { readonly type: CollectionType; readonly count: number | null } | null;
}

export interface StoredValue extends Pick<ListedKey, "collection"> {
  /** Empty for a collection. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly byteCount: number;
  readonly etag: string;
  readonly expiresAtMs: number | null;
}

interface CallResult {
  readonly value?: string;
  readonly valueBase64?: string;
  readonly valueBytes?: number;
  readonly items?: readonly CallResult[];
}

export function base64Of(name: string): string {
  return btoa(Array.from(typedKey(name), (byte) => String.fromCharCode(byte)).join(""));
}

function encoded(name: string): string {
  return base64Of(name).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "") || "=";
}

export function keyPath({ bucket, name }: KeyPlace, part = ""): string {
  return `${bucketPath(bucket)}/keys/${encoded(name)}${part}?keyEncoding=base64url`;
}

export async function hasKeys(bucket: string, prefix: Uint8Array): Promise<boolean> {
  return (await scanKeys(bucket, prefix, prefix, 1)).length > 0;
}

async function scanKeys(bucket: string, prefix: Uint8Array, start: Uint8Array, limit: number): Promise<ListedKey[]> {
  const query = new URLSearchParams({ keyEncoding: "base64url", keysOnly: "true", limit: String(limit) });
  if (prefix.length > 0) query.set("prefix", encoded(showKey(prefix)));
  if (start.length > prefix.length) query.set("start", encoded(showKey(start)));
  type Line = { key?: string; keyBase64?: string; expiresAtMs: number | null; keyType?: CollectionType };
  const lines = await getLines<Line>(`${bucketPath(bucket)}/keys?${query}`);
  return lines.map(({ key, keyBase64, expiresAtMs, keyType: type }) => ({
    key: bytesOf(key, keyBase64),
    expiresAtMs,
    byteCount: null,
    collection: type === undefined ? null : { type, count: null },
  }));
}

/** A scan tells neither sizes nor the number of members. */
async function withSizes(bucket: string, keys: readonly ListedKey[]): Promise<ListedKey[]> {
  if (keys.length === 0) return [];
  const operations = keys.flatMap(({ key, collection }) => {
    const keyBase64 = base64Of(showKey(key));
    const counts =
      collection === null ? [] : [{ type: "call", keyBase64, name: TYPE_VIEWS[collection.type].countCommand }];
    return [{ type: "metadata", keyBase64 }, ...counts];
  });
  const { results } = await post<{ results: CallResult[] }>(`${bucketPath(bucket)}/batch`, { operations });
  return keys.map(({ collection, ...rest }) => {
    const byteCount = results.shift()?.valueBytes ?? null;
    const count = collection === null ? undefined : results.shift()?.value;
    return {
      ...rest,
      byteCount,
      collection: collection && { ...collection, count: count === undefined ? null : Number(count) },
    };
  });
}

export async function listLevel(bucket: string, prefix: Uint8Array, from: Uint8Array): Promise<Level<ListedKey>> {
  const { rows, next } = await readLevel(prefix, from, (start, limit) => scanKeys(bucket, prefix, start, limit));
  const sized = await withSizes(
    bucket,
    rows.flatMap((row) => (isGroup(row) ? [] : row)),
  );
  return { rows: rows.map((row) => (isGroup(row) ? row : sized.shift()!)), next };
}

export async function readKey(place: KeyPlace): Promise<StoredValue> {
  try {
    return await readStored(place, null);
  } catch (cause) {
    // A collection has no value, and only a scan tells its type.
    const key = typedKey(place.name);
    const [first] = hasStatus(cause, 409)
      ? await withSizes(place.bucket, await scanKeys(place.bucket, key, key, 1))
      : [];
    if (first?.key.length !== key.length) throw cause;
    return await readStored(place, first.collection);
  }
}

async function readStored(place: KeyPlace, collection: StoredValue["collection"]): Promise<StoredValue> {
  const { headers, bytes } = await request(collection === null ? "GET" : "HEAD", keyPath(place));
  const expiry = headers.get("envelope-expires-at");
  const byteCount = collection === null ? bytes.length : Number(headers.get("content-length"));
  return {
    bytes,
    byteCount,
    collection,
    etag: headers.get("etag") ?? "",
    expiresAtMs: expiry === null ? null : Number(expiry),
  };
}

export function memberSource(place: KeyPlace): MemberSource {
  const replyOf = ({ items, value, valueBase64 }: CallResult): CallReply =>
    items?.map(replyOf) ?? bytesOf(value, valueBase64);
  return {
    call: async (name, args) => replyOf(await post(keyPath(place, "/call"), { name, arguments: args })),
    isTooLarge: (cause) => hasStatus(cause, 413),
  };
}

async function post<Reply>(path: string, body: object): Promise<Reply> {
  return JSON.parse(new TextDecoder().decode((await send("POST", path, body)).bytes));
}

/**
 * Replaces the version that the user has seen (null: none) and keeps the expiry. Without `value` it deletes the key.
 */
export async function changeKey(place: EditedKey, seen: StoredValue | null, value?: Uint8Array): Promise<void> {
  const conflict = new Error(
    seen === null
      ? "This key exists already."
      : "The key has changed since it was loaded, so nothing was done. Reload it and try again.",
  );
  const write = (query: string, headers: Record<string, string>): Promise<unknown> =>
    value === undefined
      ? request("DELETE", keyPath(place), { headers })
      : request("PUT", keyPath(place) + query, { headers, body: Uint8Array.from(value) });
  if (place.isQuorum) {
    // A quorum bucket has no conditions, so a write between this read and the next request is overwritten.
    const present = await readKey(place).catch((cause) => (hasStatus(cause, 404) ? null : Promise.reject(cause)));
    if (present?.etag !== seen?.etag) throw conflict;
    await write(present?.expiresAtMs == null ? "" : `&expiresAtMs=${present.expiresAtMs}`, {});
    return;
  }
  const written =
    seen === null ? write("", { "if-none-match": "*" }) : write("&keepTtl=true", { "if-match": seen.etag });
  await written.catch((cause) => Promise.reject(hasStatus(cause, 412) ? conflict : cause));
}

function hasStatus(cause: unknown, status: number): boolean {
  return cause instanceof ApiError && cause.status === status;
}

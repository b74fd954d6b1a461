/** Requests on keys. The console holds a key as its shown text (core/text/shown-bytes.ts) and sends it as base64url. */
import { showKey, typedKey } from "../core/text/shown-bytes.ts";
import { ApiError, bucketPath, getLines, request } from "./api.ts";

const PAGE_KEYS = 50;

export interface KeyPlace {
  readonly bucket: string;
  readonly name: string;
}

export interface EditedKey extends KeyPlace {
  readonly isQuorum: boolean;
}

export interface StoredValue {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly etag: string;
  readonly expiresAtMs: number | null;
}

export interface KeyPage {
  readonly keys: readonly { readonly name: string; readonly expiresAtMs: number | null }[];
  readonly hasMore: boolean;
}

export function base64Of(name: string): string {
  return btoa(Array.from(typedKey(name), (byte) => String.fromCharCode(byte)).join(""));
}

function encoded(name: string): string {
  return base64Of(name).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "") || "=";
}

/** Replies have bytes in one of two fields. */
export function bytesOf(text: string | undefined, base64: string | undefined): Uint8Array {
  return base64 === undefined
    ? new TextEncoder().encode(text)
    : Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
}

export function keyPath({ bucket, name }: KeyPlace, part = ""): string {
  return `${bucketPath(bucket)}/keys/${encoded(name)}${part}?keyEncoding=base64url`;
}

export async function listKeys(bucket: string, prefix: string, after: string | undefined): Promise<KeyPage> {
  const query = new URLSearchParams({ keyEncoding: "base64url", keysOnly: "true", limit: String(PAGE_KEYS + 1) });
  if (prefix !== "") query.set("prefix", encoded(prefix));
  if (after !== undefined) query.set("after", encoded(after));
  type Line = { key?: string; keyBase64?: string; expiresAtMs: number | null };
  const lines = await getLines<Line>(`${bucketPath(bucket)}/keys?${query}`);
  const keys = lines.map(({ key, keyBase64, expiresAtMs }) => ({
    name: showKey(bytesOf(key, keyBase64)),
    expiresAtMs,
  }));
  return { keys: keys.slice(0, PAGE_KEYS), hasMore: keys.length > PAGE_KEYS };
}

export async function readKey(place: KeyPlace): Promise<StoredValue> {
  const { headers, bytes } = await request("GET", keyPath(place));
  const expiry = headers.get("envelope-expires-at");
  return { bytes, etag: headers.get("etag") ?? "", expiresAtMs: expiry === null ? null : Number(expiry) };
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

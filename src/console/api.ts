/** Requests of the console to the REST interface of the node that served it. */
import type { ShownSettings } from "../core/bucket-settings.ts";
import { globMatches } from "../core/text/glob.ts";

const TIMEOUT_MS = 30_000;

export interface Grant {
  readonly bucket: string;
  readonly prefix?: string;
  readonly prefixBase64?: string;
  readonly rights: readonly string[];
}

export interface Session {
  readonly loginRequired: boolean;
  readonly user: string | null;
  readonly grants: readonly Grant[];
  /** Those of the token, if it allows less than its user may do. */
  readonly limits: readonly Grant[] | null;
  readonly clientTls: "off" | "on" | "required";
  readonly csrfToken: string | null;
}

export class ApiError extends Error {
  /** 0: no answer. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** main.tsx keeps it current. */
export const login = {
  csrfToken: "",
  grants: [] as Session["grants"],
  limits: null as Session["limits"],
  onEnded: (): void => undefined,
};

/** Replies have bytes in one of two fields. */
export function bytesOf(text: string | undefined, base64: string | undefined): Uint8Array {
  return base64 === undefined
    ? new TextEncoder().encode(text)
    : Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
}

export function coversBucket(grant: Grant, bucket: string): boolean {
  const encoder = new TextEncoder();
  return grant.bucket === bucket || globMatches(encoder.encode(grant.bucket), encoder.encode(bucket));
}

/**
 * Whether the user has a right on a key, by default on the whole bucket. A null `bucket` or `key` stands for at least
 * one. Pages offer only what the node will allow, because each refused request is a line of the audit log.
 */
export function may(right: string, bucket: string | null, key: Uint8Array | null = new Uint8Array(0)): boolean {
  const allows = (grant: Grant): boolean =>
    grant.rights.includes(right) &&
    (key === null || bytesOf(grant.prefix, grant.prefixBase64).every((byte, i) => byte === key[i])) &&
    (bucket === null || coversBucket(grant, bucket));
  return login.grants.some(allows) && (login.limits?.some(allows) ?? true);
}

/** The prefixes under which the user may list keys, in order. None begins with another. */
export function readablePrefixes(bucket: string): readonly Uint8Array[] {
  const named = [...login.grants, ...(login.limits ?? [])].map(({ prefix, prefixBase64 }) =>
    bytesOf(prefix, prefixBase64),
  );
  const isLeast = (prefix: Uint8Array): boolean =>
    may("read", bucket, prefix) && (prefix.length === 0 || !may("read", bucket, prefix.subarray(0, -1)));
  const byText = new Map(named.filter(isLeast).map((prefix) => [String.fromCharCode(...prefix), prefix]));
  return [...byText.keys()].sort().map((text) => byText.get(text)!);
}

interface Sent {
  readonly body?: BodyInit;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

interface Answer {
  readonly headers: Headers;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export function textOfAnswer({ bytes }: Answer): string {
  return new TextDecoder().decode(bytes);
}

/**
 * `path` is below /v1/. The address is relative, so the console also works below a path of a proxy. Throws ApiError.
 */
export async function request(
  method: string,
  path: string,
  { body, headers, timeoutMs = TIMEOUT_MS }: Sent = {},
): Promise<Answer> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), timeoutMs);
  const init = {
    method,
    body: body ?? null,
    headers: { "x-csrf-token": login.csrfToken, "envelope-console": "1", ...headers },
    signal: timeout.signal,
  };
  const response = await fetch(`../v1/${path}`, init).catch(() => null);
  const content = await (response?.ok ? response.arrayBuffer() : response?.json())?.catch(() => null);
  clearTimeout(timer);
  if (response === null || (response.ok && content === null)) {
    throw new ApiError(
      0,
      `The node does not answer.${method === "GET" ? "" : " The change may or may not have been made."}`,
    );
  }
  if (response.ok) return { headers: response.headers, bytes: new Uint8Array(content) };
  if (response.status === 401 && path !== "session") login.onEnded();
  throw new ApiError(response.status, content?.error?.message ?? `The answer has the status ${response.status}.`);
}

export async function get<Reply>(path: string, sent?: Sent): Promise<Reply> {
  return JSON.parse(textOfAnswer(await request("GET", path, sent)));
}

/** A reply of JSON lines. An error on the way is its last line. */
export async function getLines<Line>(path: string): Promise<Line[]> {
  const texts = textOfAnswer(await request("GET", path)).split("\n");
  const lines = texts.filter((text) => text !== "").map((text) => JSON.parse(text));
  if (lines.at(-1)?.error !== undefined) throw new Error(lines.at(-1).error.message);
  return lines;
}

export function send(method: string, path: string, body?: object): Promise<Answer> {
  return request(method, path, body && { body: JSON.stringify(body), headers: { "content-type": "application/json" } });
}

export function bucketPath(bucket: string): string {
  return `buckets/${encodeURIComponent(bucket)}`;
}

export interface Bucket extends ShownSettings<"name"> {
  readonly name: string;
  /** Absent if the bucket is spread. */
  readonly shard?: number;
  /** The number of shards over which its keys lie. */
  readonly width: number;
}

/** Buckets 1 to 15 exist for SELECT of Redis clients, and are mostly unused. */
export function isSpareBucket(name: string): boolean {
  return /^([1-9]|1[0-5])$/.test(name);
}

/** The spare ones last. */
export async function listBuckets(): Promise<readonly Bucket[]> {
  const rank = ({ name }: Bucket): number => (isSpareBucket(name) ? Number(name) : 0);
  return (await get<{ buckets: Bucket[] }>("buckets")).buckets.sort((a, b) => rank(a) - rank(b));
}

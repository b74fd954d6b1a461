/**
 * One HTTP request to S3, signed with AWS Signature Version 4. Bun's own client sends no checksum, and shows neither
 * the progress of a transfer nor the status of an answer.
 */
import { createHash } from "node:crypto";
import { concatBytes, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { S3Keys, S3Store } from "./s3-settings.ts";

const CHUNK_BYTES = 64 * 1024;
/**
 * The kernel buffers this much of an upload. The progress of those bytes is invisible, so the timeout assumes that they
 * leave at a low rate.
 */
const BUFFERED_BYTES_MAX = 4 * 1024 * 1024;
const BUFFERED_BYTES_PER_MS = 32;

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE";
  /** The bucket, a slash and the key, not escaped. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The value of the header Range. */
  readonly range?: string;
}

export interface S3Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** Throws if the connection fails, or if no byte moves for `silenceMs`. */
export async function sendToS3(settings: S3Store & S3Keys, request: S3Request, silenceMs: number): Promise<S3Answer> {
  const { method, body = EMPTY_BYTES } = request;
  const silence = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const moved = (sentBytes: number): void => {
    if (silence.signal.aborted) return;
    clearTimeout(timer);
    const waitMs = silenceMs + Math.min(sentBytes, BUFFERED_BYTES_MAX) / BUFFERED_BYTES_PER_MS;
    timer = setTimeout(() => silence.abort(Object.assign(new Error("no answer"), { code: "Timeout" })), waitMs);
  };
  const { url, headers } = await signed(settings, request);
  const upload = body.length <= CHUNK_BYTES ? (body as Uint8Array<ArrayBuffer>) : chunksOf(body, moved);
  const options = { method, headers, signal: silence.signal, redirect: "manual", timeout: false } as const;
  try {
    moved(0);
    const response = await fetch(url, method === "PUT" ? { ...options, body: upload } : options);
    const chunks: Uint8Array[] = [];
    moved(0);
    for await (const chunk of response.body ?? []) {
      moved(0);
      chunks.push(chunk);
    }
    return { status: response.status, headers: response.headers, body: concatBytes(chunks) };
  } finally {
    clearTimeout(timer);
    // A refusal may arrive before the upload has ended.
    silence.abort();
  }
}

function chunksOf(body: Uint8Array, onSent: (byteCount: number) => void): ReadableStream<Uint8Array> {
  let at = 0;
  const pull = (stream: ReadableStreamDefaultController<Uint8Array>): void => {
    stream.enqueue(body.slice(at, at + CHUNK_BYTES));
    at += CHUNK_BYTES;
    onSent(at);
    if (at >= body.length) stream.close();
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

/** An upload carries two checksums, because some stores check only one, and buckets with Object Lock demand the MD5. */
async function signed(
  settings: S3Store & S3Keys,
  request: S3Request,
): Promise<{ url: string; headers: Record<string, string> }> {
  const { SignatureV4 } = await import("@smithy/signature-v4");
  const { buildQueryString, escapeUriPath } = await import("@smithy/core/protocols");
  const { Hash } = await import("@smithy/core/serde");
  const { endpoint, region, accessKeyId, secretAccessKey, sessionToken } = settings;
  const { method, query = {}, body = EMPTY_BYTES, range } = request;
  const { protocol, hostname, host } = endpoint;
  const path = `${endpoint.pathname.replace(/\/+$/, "")}/${escapeUriPath(request.path)}`;
  const md5 = method === "PUT" && { "content-md5": createHash("md5").update(body).digest("base64") };
  const credentials = { accessKeyId, secretAccessKey, sessionToken };
  const sha256 = Hash.bind(null, "sha256");
  // Unlike other services, S3 signs the path as it is sent.
  const signer = new SignatureV4({ service: "s3", region, credentials, sha256, uriEscapePath: false });
  const { headers } = await signer.sign({
    method,
    protocol,
    hostname,
    path,
    query,
    body,
    headers: { host, ...md5, ...(range && { range }) },
  });
  const search = buildQueryString(query);
  const url = `${endpoint.origin}${path}${search === "" ? "" : `?${search}`}`;
  const ofBody = method === "PUT" && {
    "content-length": String(body.length),
    "content-type": "application/octet-stream",
  };
  return { url, headers: { ...headers, ...ofBody, "accept-encoding": "identity" } };
}

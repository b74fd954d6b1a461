/**
 * Bodies of the requests about snapshots and history (binary-request-format.ts has the conventions).
 *
 *   takeSnapshot     [deadlineMs, leaseMs]
 *   renewSnapshot    [deadlineMs, version uint, id, leaseMs]
 *   releaseSnapshot  [deadlineMs, version uint, id]
 *   readAt           [deadlineMs, bucket str, point, [operation…]]
 *   countAt          [deadlineMs, bucket str, point, prefix bin, lower bound, upper bound]
 *   scanAt           the fields of countAt, then [isReverse bool, keysOnly bool, limit, pageEntries, credits, since point or nil]
 *   versions         [deadlineMs, bucket str, key bin, before uint, limit]
 *
 *   point            [place in POINTS from 1, uint]
 */
import { unreachable } from "../core/assert.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { RequestType } from "./binary-format.ts";
import type { PastPoint, PastRequest, ScanAtRequest } from "./binary-messages.ts";
import {
  closeFields,
  decodeBound,
  decodeOperation,
  encodeBound,
  encodeOperation,
  openFields,
  placeIn,
} from "./binary-operation-format.ts";
import {
  type PackReader,
  packArray,
  packBoolean,
  packBytes,
  packInteger,
  packNil,
  packText,
  packWide,
} from "./message-pack.ts";

const U32_MAX = 0xffff_ffff;
const NAME_BYTES_MAX = 1024;
const POINTS = ["snapshot", "time", "version"] as const;
const FIELD_COUNTS = {
  takeSnapshot: 2,
  renewSnapshot: 4,
  releaseSnapshot: 3,
  readAt: 4,
  countAt: 6,
  scanAt: 12,
  versions: 5,
} as const;
const NAMES = new Map<number, PastRequest["type"]>(
  (Object.keys(FIELD_COUNTS) as PastRequest["type"][]).map((name) => [RequestType[name], name]),
);

type RangeAt = Pick<ScanAtRequest, "bucket" | "at" | "prefix" | "lower" | "upper">;

export function encodePastRequest(request: PastRequest, into: ByteWriter): void {
  packArray(into, FIELD_COUNTS[request.type]);
  packInteger(into, request.deadlineMs);
  switch (request.type) {
    case "takeSnapshot":
      return packInteger(into, request.leaseMs);
    case "renewSnapshot":
    case "releaseSnapshot":
      packWide(into, request.version);
      packInteger(into, request.id);
      if (request.type === "renewSnapshot") packInteger(into, request.leaseMs);
      return;
    case "readAt":
      packText(into, request.bucket);
      encodePoint(request.at, into);
      packArray(into, request.operations.length);
      for (const operation of request.operations) encodeOperation(operation, into);
      return;
    case "countAt":
      return encodeRange(request, into);
    case "scanAt":
      encodeRange(request, into);
      packBoolean(into, request.isReverse);
      packBoolean(into, request.keysOnly);
      for (const number of [request.limit, request.pageEntries, request.credits]) packInteger(into, number);
      return request.since === null ? packNil(into) : encodePoint(request.since, into);
    case "versions":
      packText(into, request.bucket);
      packBytes(into, request.key);
      packWide(into, request.before);
      return packInteger(into, request.limit);
    default:
      unreachable(request);
  }
}

/** Null for a frame of another type. Throws PROTOCOL. */
export function decodePastRequest(type: number, from: PackReader, operationsMax: number): PastRequest | null {
  const name = NAMES.get(type);
  if (name === undefined) return null;
  const extra = openFields(from, FIELD_COUNTS[name]);
  const request = decodeFields(name, from, operationsMax);
  closeFields(from, extra);
  from.finish();
  return request;
}

function decodeFields(type: PastRequest["type"], from: PackReader, operationsMax: number): PastRequest {
  const deadlineMs = from.count();
  switch (type) {
    case "takeSnapshot":
      return { type, deadlineMs, leaseMs: from.count() };
    case "renewSnapshot":
      return { type, deadlineMs, version: from.unsigned(), id: from.count(), leaseMs: from.count() };
    case "releaseSnapshot":
      return { type, deadlineMs, version: from.unsigned(), id: from.count() };
    case "readAt": {
      const head = { type, deadlineMs, bucket: from.text(NAME_BYTES_MAX), at: decodePoint(from) };
      return { ...head, operations: Array.from({ length: from.array(operationsMax) }, () => decodeOperation(from)) };
    }
    case "countAt":
      return { type, deadlineMs, ...decodeRange(from) };
    case "scanAt": {
      const head = { type, deadlineMs, ...decodeRange(from), isReverse: from.boolean(), keysOnly: from.boolean() };
      const pages = { limit: from.count(), pageEntries: from.count(U32_MAX), credits: from.count(U32_MAX) };
      return { ...head, ...pages, since: from.nil() ? null : decodePoint(from) };
    }
    case "versions": {
      const bucket = from.text(NAME_BYTES_MAX);
      return { type, deadlineMs, bucket, key: from.bytes(), before: from.unsigned(), limit: from.count() };
    }
    default:
      return unreachable(type);
  }
}

function encodeRange({ bucket, at, prefix, lower, upper }: RangeAt, into: ByteWriter): void {
  packText(into, bucket);
  encodePoint(at, into);
  packBytes(into, prefix);
  encodeBound(lower, into);
  encodeBound(upper, into);
}

function decodeRange(from: PackReader): RangeAt {
  const bucket = from.text(NAME_BYTES_MAX);
  return { bucket, at: decodePoint(from), prefix: from.bytes(), lower: decodeBound(from), upper: decodeBound(from) };
}

function encodePoint({ kind, value }: PastPoint, into: ByteWriter): void {
  packArray(into, 2);
  packInteger(into, POINTS.indexOf(kind) + 1);
  packWide(into, value);
}

function decodePoint(from: PackReader): PastPoint {
  const extra = openFields(from, 2);
  const point = { kind: placeIn(POINTS, from), value: from.unsigned() };
  closeFields(from, extra);
  return point;
}

/**
 * The messages of the binary protocol about whole buckets. binary-request-format.ts and binary-reply-format.ts list
 * their fields.
 */
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { RequestType } from "./binary-format.ts";
import type { BinaryRequest, BucketDescription, SettingTexts } from "./binary-messages.ts";
import { closeFields, FIELDS_MAX, openFields } from "./binary-operation-format.ts";
import { type PackReader, packArray, packBoolean, packInteger, packNil, packText } from "./message-pack.ts";

const U32_MAX = 0xffff_ffff;
/** The catalog limits all settings of a bucket together to this size. */
const TEXT_BYTES_MAX = 4096;

type BucketRequest = Extract<BinaryRequest, { readonly type: `${string}Bucket` }>;
type Plain = string | number | boolean | null | readonly Plain[];

export function encodeBucketRequest(request: BucketRequest, into: ByteWriter): void {
  const fields: Plain[] = [request.deadlineMs, request.bucket];
  if (request.type === "createBucket") fields.push(request.durability);
  if (request.type === "configureBucket") fields.push(request.durability, request.historyMs, request.changesMs);
  if (request.type === "setBucket") fields.push(request.creates, request.settings);
  if (request.type === "describeBucket") fields.push(request.countKeys);
  pack(fields, into);
}

/** Reads the fields after the deadline and the name. */
export function decodeBucketRequest(
  type: number,
  head: Pick<BucketRequest, "deadlineMs" | "bucket">,
  from: PackReader,
): BucketRequest {
  switch (type) {
    case RequestType.createBucket:
      return { type: "createBucket", ...head, durability: from.text(TEXT_BYTES_MAX) };
    case RequestType.configureBucket: {
      const durability = from.nil() ? null : from.text(TEXT_BYTES_MAX);
      const historyMs = from.nil() ? null : from.count();
      return { type: "configureBucket", ...head, durability, historyMs, changesMs: from.nil() ? null : from.count() };
    }
    case RequestType.setBucket:
      return { type: "setBucket", ...head, creates: from.boolean(), settings: decodeSettingTexts(from) };
    case RequestType.describeBucket:
      return { type: "describeBucket", ...head, countKeys: from.boolean() };
    default:
      return { type: type === RequestType.dropBucket ? "dropBucket" : "emptyBucket", ...head };
  }
}

export function encodeBuckets(buckets: readonly BucketDescription[], into: ByteWriter): void {
  const fieldsOf = ({
    name,
    id,
    seed,
    durability,
    keyCount,
    historyMs,
    changesMs = 0,
    more,
    shard,
  }: BucketDescription) => {
    const fields: Plain[] = [name, id, seed, durability, keyCount];
    if (historyMs !== undefined || more !== undefined) fields.push(historyMs ?? 0, changesMs);
    if (more !== undefined) fields.push(more, ...(shard === undefined ? [] : [shard]));
    return fields;
  };
  pack([buckets.map(fieldsOf)], into);
}

export function decodeBucket(from: PackReader): BucketDescription {
  const extra = openFields(from, 5);
  const name = from.text(TEXT_BYTES_MAX);
  const id = from.count(U32_MAX);
  const seed = from.count(U32_MAX);
  const durability = from.text(TEXT_BYTES_MAX);
  const keyCount = from.integer();
  const later = {
    ...(extra >= 2 && { historyMs: from.count(), changesMs: from.count() }),
    ...(extra >= 3 && { more: decodeSettingTexts(from) }),
    ...(extra >= 4 && { shard: from.count(U32_MAX) }),
  };
  closeFields(from, extra - Object.keys(later).length);
  return { name, id, seed, durability, keyCount, ...later };
}

function decodeSettingTexts(from: PackReader): SettingTexts {
  return Array.from({ length: from.array(FIELDS_MAX) }, () => {
    if (from.array(2) !== 2) throw from.invalid("a setting without a name and a value");
    return [from.text(TEXT_BYTES_MAX), from.text(TEXT_BYTES_MAX)];
  });
}

function pack(value: Plain, into: ByteWriter): void {
  if (value === null) packNil(into);
  else if (typeof value === "string") packText(into, value);
  else if (typeof value === "number") packInteger(into, value);
  else if (typeof value === "boolean") packBoolean(into, value);
  else {
    packArray(into, value.length);
    for (const item of value) pack(item, into);
  }
}

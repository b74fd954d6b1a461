/**
 * The names and numbers of buckets. A valid name is 1 to 255 bytes of UTF-8 in normal form C, without control
 * characters and slashes, and is not "." or "..". So names that look alike are equal, and a name can be part of a path
 * or a log line.
 */
import { isUtf8 } from "node:buffer";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { invalidArgument } from "../../core/errors.ts";
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";

const NAME_BYTES_MAX = 255;
export const INVALID_BUCKET = invalidArgument("invalid bucket name");
const FORBIDDEN = /[/\p{Cc}]/u;

/** The name, or null if it is invalid. */
export function bucketName(bytes: Uint8Array): string | null {
  const name = bytes.length > NAME_BYTES_MAX ? null : exactText(bytes);
  return name !== null && isBucketName(name) ? name : null;
}

/** The same for a name that is already text. */
export function isBucketName(name: string): boolean {
  if (name === "" || name === "." || name === "..") return false;
  const isSafe = name.isWellFormed() && !FORBIDDEN.test(name) && name.normalize("NFC") === name;
  return isSafe && utf8(name).length <= NAME_BYTES_MAX;
}

/** The name of the bucket that SELECT of this number chooses, as far as this node knows. */
export function selectedName({ buckets }: Pick<Coordinator, "buckets">, number: string): string {
  return buckets.ref(number).selects ?? number;
}

/** The number by which SELECT chooses the bucket, if it has one. */
export function numberOfBucket(coordinator: Pick<Coordinator, "buckets">, name: string): string | undefined {
  return /^\d+$/.test(name) ? name : NUMBERED_BUCKETS.find((number) => selectedName(coordinator, number) === name);
}

export function numberedBucket(coordinator: Coordinator, number: string): BucketRef {
  return coordinator.buckets.ref(selectedName(coordinator, number));
}

/** Null if the bytes are not UTF-8. A byte order mark is kept. */
export function exactText(bytes: Uint8Array): string | null {
  return isUtf8(bytes) ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString() : null;
}

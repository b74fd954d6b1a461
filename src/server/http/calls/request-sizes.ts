/** The sizes that the decoder of the binary protocol limits. Requests from HTTP do not pass it. */
import { EnvelopeError } from "../../../core/errors.ts";
import type { KeyOperation } from "../../../wire/binary-messages.ts";
import type { BinaryRequest } from "../../../wire/binary-request-format.ts";

const NAME_LENGTH_MAX = 1024;
const PATH_LENGTH_MAX = 64 * 1024;
const TOKEN_LENGTH_MAX = 1024 * 1024;

/** Throws TOO_LARGE. */
export function checkSizes(request: BinaryRequest, keyBytesMax: number): void {
  if ("bucket" in request) checkNameSize(request.bucket);
  if (request.type === "operation") checkPath(request.operation);
  if (request.type === "batch") {
    for (const operation of request.operations) checkPath(operation);
    for (const bucket of request.buckets ?? []) checkNameSize(bucket);
  }
  if (request.type === "scan") {
    for (const key of [request.prefix, request.lower?.key, request.upper?.key]) check("a key", key, keyBytesMax);
  }
  if (request.type === "watch") {
    check("a key", request.key, keyBytesMax);
    check("a token", request.since, TOKEN_LENGTH_MAX);
  }
}

export function checkNameSize(bucket: string): void {
  check("the name of a bucket", bucket, NAME_LENGTH_MAX);
}

function checkPath(operation: KeyOperation): void {
  if (operation.type === "getField") check("a path", operation.path, PATH_LENGTH_MAX);
}

function check(what: string, given: string | Uint8Array | null | undefined, lengthMax: number): void {
  if ((given?.length ?? 0) > lengthMax)
    throw new EnvelopeError("TOO_LARGE", `${what} is longer than ${lengthMax} bytes`);
}

/**
 * Compresses bodies of the binary protocol with node:zlib, which Bun, Node and Deno provide: zstd if the runtime has
 * it, otherwise deflate (zlib's format). A body is never expanded beyond its announced length, which `compressedParts`
 * has checked against the limits.
 */
import * as zlib from "node:zlib";
import { plainBytes } from "../core/bytes/bytes.ts";
import { EnvelopeError, messageOf } from "../core/errors.ts";
import { COMPRESSED_BODY_BYTES_MIN, EXPANSION_MAX } from "./binary-format.ts";
import type { CompressionName } from "./binary-messages.ts";

/** A compressed body is sent only if it is at most this part of the original. */
const WORTHWHILE_SHARE = 0.9;
/** Between two machines, time matters more than bytes. */
const LEVEL = 1;

/** The algorithms of this runtime, the better one first. */
export const COMPRESSIONS: readonly CompressionName[] = hasZstd() ? ["zstd", "deflate"] : ["deflate"];

/**
 * The compressed body, or null to send the original: if it is short, if compression saves little, or if the other side
 * would refuse the expansion as too large.
 */
export function compressedBody(name: CompressionName, body: Uint8Array): Uint8Array | null {
  if (body.length < COMPRESSED_BODY_BYTES_MIN) return null;
  const compressed = compress(name, body);
  const isWorthwhile = compressed.length <= body.length * WORTHWHILE_SHARE;
  return isWorthwhile && body.length <= compressed.length * EXPANSION_MAX ? compressed : null;
}

export function compress(name: CompressionName, body: Uint8Array): Uint8Array {
  if (name === "deflate") return plainBytes(zlib.deflateSync(body, { level: LEVEL }));
  return plainBytes(zlib.zstdCompressSync(body, { params: { [zlib.constants.ZSTD_c_compressionLevel]: LEVEL } }));
}

/** Throws PROTOCOL if the body is invalid or has another length than announced. */
export function expand(name: CompressionName, compressed: Uint8Array, expandedBytes: number): Uint8Array {
  const options = { maxOutputLength: Math.max(1, expandedBytes) };
  let expanded: Uint8Array;
  try {
    expanded = plainBytes(
      name === "deflate" ? zlib.inflateSync(compressed, options) : zlib.zstdDecompressSync(compressed, options),
    );
  } catch (cause) {
    throw new EnvelopeError("PROTOCOL", `a body that cannot be expanded: ${messageOf(cause)}`);
  }
  if (expanded.length === expandedBytes) return expanded;
  throw new EnvelopeError("PROTOCOL", `a body that expands to ${expanded.length} bytes and not to ${expandedBytes}`);
}

function hasZstd(): boolean {
  return typeof zlib.zstdCompressSync === "function" && typeof zlib.zstdDecompressSync === "function";
}

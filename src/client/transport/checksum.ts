/** CRC-32 of frames on any runtime. The runtime's own function is ten times as fast and is used if it exists. */

import * as zlib from "node:zlib";
import { buf } from "crc-32";
import type { Checksum } from "../../wire/binary-format.ts";

/** Missing in some supported releases of the runtimes, whatever the types say. */
const native = (zlib as { readonly crc32?: (bytes: Uint8Array) => number }).crc32;

export const portableChecksum: Checksum = (bytes, start, end) => buf(bytes.subarray(start, end)) >>> 0;

export const checksum: Checksum =
  native === undefined ? portableChecksum : (bytes, start, end) => native(bytes.subarray(start, end));

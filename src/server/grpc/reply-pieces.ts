/**
 * Puts long values (server/http/calls/long-values.ts) into a message that Connect has encoded with their stand-ins. The
 * lengths of all enclosing fields change, and so does that in the envelope:
 *
 *   envelope   u8 flags, u32 length (big-endian), message        absent in unary calls of Connect's own protocol
 *   field      varint tag, varint length, bytes                  only bytes and nested messages can have a stand-in
 *
 * Main thread only.
 */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { type LongValues, lengthOf, type Splice, spliced } from "../http/calls/long-values.ts";

const ENVELOPE_BYTES = 5;

export function replyPieces(chunk: Uint8Array, contentType: string, values: LongValues): Uint8Array[] {
  const isJson = contentType.includes("json");
  const splices = values.find(chunk, [isJson ? "base64" : "raw"]);
  if (splices.length === 0) return [chunk];
  const start = /^application\/(grpc|connect)/.test(contentType) ? ENVELOPE_BYTES : 0;
  const pieces = (isJson ? spliced : splicedFields)(chunk, splices, start, chunk.length);
  if (start === 0) return pieces;
  const envelope = Buffer.from(chunk.subarray(0, ENVELOPE_BYTES));
  envelope.writeUInt32BE(lengthOf(pieces), 1);
  return [plainBytes(envelope), ...pieces];
}

/** The bytes from `start` to `end` are a message or a stand-in. */
function splicedFields(encoded: Uint8Array, splices: readonly Splice[], start: number, end: number): Uint8Array[] {
  if (splices[0]?.start === start) return [splices[0].bytes];
  const reader = new BinaryReader(encoded.subarray(start, end));
  const pieces: Uint8Array[] = [];
  let from = start;
  while (reader.pos < reader.len) {
    const [, type] = reader.tag();
    const lengthStart = start + reader.pos;
    if (type !== WireType.LengthDelimited) {
      reader.skip(type);
      continue;
    }
    const { length } = reader.bytes();
    const fieldEnd = start + reader.pos;
    const inside = splices.filter((splice) => splice.start >= lengthStart && splice.start < fieldEnd);
    if (inside.length === 0) continue;
    const inner = splicedFields(encoded, inside, fieldEnd - length, fieldEnd);
    pieces.push(encoded.subarray(from, lengthStart), new BinaryWriter().uint32(lengthOf(inner)).finish(), ...inner);
    from = fieldEnd;
  }
  return [...pieces, encoded.subarray(from, end)];
}

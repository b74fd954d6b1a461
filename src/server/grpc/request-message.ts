/**
 * Reads the one message of a call, under the limits of any HTTP body. It is expanded and measured here, before Connect
 * decodes it, because a few kilobytes of gzip can hold millions of fields.
 *
 *   unary Connect    message
 *   all others       flags u8 (1: compressed) | length u32, big-endian | message
 */
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { type Compression, encodeEnvelope } from "@connectrpc/connect/protocol";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { DECODED_FACTOR, type Exchange, GONE } from "../http/exchange.ts";
import { bodyBytesMax, checkJsonFields, FIELDS_MAX, tooManyFields } from "../http/request-input.ts";
import { SHORT_BYTES } from "../port/arrivals.ts";

const ENVELOPE_BYTES = 5;
const COMPRESSED = 1;

/** The body without compression. */
export async function readMessage(exchange: Exchange, schema: DescMessage): Promise<Uint8Array> {
  const { "content-type": type = "", "content-encoding": encoding = "identity" } = exchange.headers;
  const isEnveloped = /^application\/(?:grpc|connect)/i.test(type);
  const bytesMax = bodyBytesMax(exchange.connection.port.settings);
  const body = await exchange.body(bytesMax);
  const isCompressed = isEnveloped ? body[0] === COMPRESSED : encoding !== "identity";
  const sent = isEnveloped ? unwrapped(body) : body;
  const message = isCompressed ? await expanded(exchange, sent, bytesMax) : sent;
  if (/json/i.test(type)) checkJsonFields(message);
  else checkFields(message, schema);
  if (!isCompressed) return body;
  return isEnveloped ? encodeEnvelope(0, message) : message;
}

function unwrapped(body: Uint8Array): Uint8Array {
  const length = body.length < ENVELOPE_BYTES ? null : new DataView(body.buffer, body.byteOffset).getUint32(1);
  if (length === body.length - ENVELOPE_BYTES && body[0]! <= COMPRESSED) return body.subarray(ENVELOPE_BYTES);
  throw new EnvelopeError("PROTOCOL", "the body of a call is exactly one message");
}

export const GZIP: Compression = {
  name: "gzip",
  compress: async (bytes) => plainBytes(await promisify(gzip)(bytes)),
  decompress: async (bytes, maxOutputLength) =>
    bytes.length === 0 ? new Uint8Array() : plainBytes(await promisify(gunzip)(bytes, { maxOutputLength })),
};

let lastExpansion: Promise<unknown> = Promise.resolve();

/** One at a time, so that each counts as memory of its client before the next begins. */
function expanded(exchange: Exchange, bytes: Uint8Array, bytesMax: number): Promise<Uint8Array> {
  // Messages that wait for their expansion must not fill the room that it needs.
  exchange.room?.release();
  const expansion = lastExpansion.then(async () => {
    // The expanded size is unknown, so the message waits like a long one.
    await exchange.room?.take(SHORT_BYTES + 1);
    if (exchange.isGone) throw GONE;
    const message = await GZIP.decompress(bytes as Uint8Array<ArrayBuffer>, bytesMax).catch((cause) => {
      throw cause.code === "ERR_BUFFER_TOO_LARGE"
        ? new EnvelopeError("TOO_LARGE", `the expanded message is too large, the limit is ${bytesMax} bytes`)
        : new EnvelopeError("PROTOCOL", "the message is not valid gzip");
    });
    exchange.bodyBytes += message.length;
    exchange.room?.charge(DECODED_FACTOR * message.length);
    exchange.connection.changed();
    return message;
  });
  lastExpansion = Promise.allSettled([expansion]).then(() => undefined);
  return expansion;
}

function checkFields(message: Uint8Array, schema: DescMessage): void {
  let count = 0;
  const walk = (bytes: Uint8Array, { fields }: DescMessage): void => {
    for (const reader = new BinaryReader(bytes); reader.pos < reader.len; ) {
      if (++count > FIELDS_MAX) throw tooManyFields();
      const [number, wireType] = reader.tag();
      const field = fields.find((known) => known.number === number);
      // The decoder goes by the schema alone, and must not find other fields than those counted here.
      if (field !== undefined ? wireType !== wireTypeOf(field) : wireType === WireType.StartGroup)
        throw new RangeError();
      if (field?.message !== undefined) walk(reader.bytes(), field.message);
      else reader.skip(wireType, number);
    }
  };
  try {
    walk(message, schema);
  } catch (cause) {
    throw cause instanceof EnvelopeError
      ? cause
      : new EnvelopeError("PROTOCOL", `the message is no valid ${schema.name}`);
  }
}

/** Covers only the field types that our requests have. */
function wireTypeOf({ scalar }: DescMessage["fields"][number]): WireType {
  if (scalar === undefined || scalar === ScalarType.STRING || scalar === ScalarType.BYTES)
    return WireType.LengthDelimited;
  return scalar === ScalarType.DOUBLE ? WireType.Bit64 : WireType.Varint;
}

/** Encodes and decodes a message (message-fields.ts) that fills a byte string, such as the value of a command. Any thread. */
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { EnvelopeError } from "../errors.ts";
import type { Field } from "./message-fields.ts";

export function encodeWhole<Value>(field: Field<Value>, value: Value, expectedBytes?: number): Uint8Array {
  const writer = new ByteWriter(expectedBytes);
  field.write(value, writer);
  return writer.written();
}

/** Null if the bytes are not exactly one such message. Its byte strings are views. */
export function decodeWhole<Value>(field: Field<Value>, bytes: Uint8Array): Value | null {
  const reader = new ByteReader("PROTOCOL", "a message").over(bytes);
  try {
    const value = field.read(reader);
    return reader.remaining === 0 ? value : null;
  } catch (cause) {
    if (cause instanceof EnvelopeError) return null;
    throw cause;
  }
}

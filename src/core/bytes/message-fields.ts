/**
 * Messages declared once, as tables of fields: type, encoder and decoder all follow from the table. The fields are
 * encoded in the order of the table. Meant for rare messages; frequent ones are encoded by hand, because a loop over
 * fields takes longer.
 *
 *   record({ file: u32, offset: u64 })                               { file, offset }
 *   variants("kind", { id: u64 }, { open: [0, { … }], … })           common fields, u8 code, fields of the variant
 */
import { assert } from "../assert.ts";
import { EnvelopeError } from "../errors.ts";
import { type LogIndex, logIndex, type NodeId, nodeId, type Term, term } from "../ids.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";

export interface Field<Value> {
  write(value: Value, into: ByteWriter): void;
  /** Byte strings are views of the reader's bytes. Throws the reader's error. */
  read(from: ByteReader): Value;
}

export type ValueOf<Of> = Of extends Field<infer Value> ? Value : never;

export type Fields = Readonly<Record<string, Field<unknown>>>;
export type Values<Table extends Fields> = { readonly [Name in keyof Table]: ValueOf<Table[Name]> };
type Variants = Readonly<Record<string, readonly [code: number, fields: Fields]>>;
type Variant<Tag extends string, Common extends Fields, Table extends Variants> = {
  [Name in keyof Table]: { readonly [Key in Tag]: Name } & Values<Common> & Values<Table[Name][1]>;
}[keyof Table];

/** A union of messages distinguished by one field. */
export interface VariantField<Value> extends Field<Value> {
  /** Reads the rest of a message after its code; null: no variant has this code. */
  readVariant(code: number, from: ByteReader): Value | null;
}

const u16: Field<number> = { write: (value, into) => into.u16(value), read: (from) => from.u16() };
export const u8: Field<number> = { write: (value, into) => into.u8(value), read: (from) => from.u8() };
export const u32: Field<number> = { write: (value, into) => into.u32(value), read: (from) => from.u32() };
export const u64: Field<number> = { write: (value, into) => into.u64(value), read: (from) => from.u64() };
export const i64: Field<bigint> = { write: (value, into) => into.i64(value), read: (from) => from.i64() };
export const flag: Field<boolean> = { write: (value, into) => into.u8(value ? 1 : 0), read: (from) => from.flag() };
export const blob: Field<Uint8Array> = { write: (value, into) => into.blob(value), read: (from) => from.blob() };
export const words: Field<string> = { write: (value, into) => into.text(value), read: (from) => from.text() };
/** All bytes to the end of the message. */
export const rest: Field<Uint8Array> = {
  write: (value, into) => into.raw(value),
  read: (from) => from.raw(from.remaining),
};
export const indexField: Field<LogIndex> = { write: u64.write, read: (from) => logIndex(from.u64()) };
export const termField: Field<Term> = { write: u64.write, read: (from) => term(from.u64()) };
export const nodeField: Field<NodeId> = { write: u16.write, read: (from) => nodeId(from.u16()) };

/** A flag, and the value if it is not null. */
export function nullable<Value>(field: Field<Value>): Field<Value | null> {
  return {
    write(value, into) {
      into.u8(value === null ? 0 : 1);
      if (value !== null) field.write(value, into);
    },
    read: (from) => (from.flag() ? field.read(from) : null),
  };
}

/**
 * A u32 count and the elements. `leastBytes` of an element: a count that cannot fit is refused before anything is
 * allocated.
 */
export function list<Value>(field: Field<Value>, leastBytes: number): Field<readonly Value[]> {
  return {
    write(values, into) {
      into.u32(values.length);
      for (const value of values) field.write(value, into);
    },
    read(from) {
      const values: Value[] = [];
      for (let left = from.count(leastBytes); left > 0; left--) values.push(field.read(from));
      return values;
    },
  };
}

export function record<Table extends Fields>(fields: Table): Field<Values<Table>> {
  const entries = Object.entries(fields);
  return {
    write(value, into) {
      for (const [name, field] of entries) field.write(value[name], into);
    },
    read(from) {
      const values: Record<string, unknown> = {};
      for (const [name, field] of entries) values[name] = field.read(from);
      return values as Values<Table>;
    },
  };
}

/** Codes are explicit, because they are on the wire or on disk. */
export function variants<Tag extends string, Common extends Fields, Table extends Variants>(
  tag: Tag,
  common: Common,
  table: Table,
): VariantField<Variant<Tag, Common, Table>> {
  type Value = Variant<Tag, Common, Table>;
  const before = record(common);
  const byName = new Map(
    Object.entries(table).map(([name, [code, fields]]) => [name, { code, fields: record(fields) }]),
  );
  const byCode = new Map([...byName].map(([name, { code, fields }]) => [code, { name, fields }]));
  assert(byName.size === byCode.size, "each variant has its own code");
  const readVariant = (code: number, from: ByteReader): Value | null => {
    const found = byCode.get(code);
    return found === undefined ? null : ({ [tag]: found.name, ...found.fields.read(from) } as Value);
  };
  return {
    readVariant,
    write(value, into) {
      const found = byName.get(String(value[tag]));
      assert(found !== undefined, "the table has every variant");
      before.write(value, into);
      into.u8(found.code);
      found.fields.write(value, into);
    },
    read(from) {
      const shared = before.read(from);
      const code = from.u8();
      const variant = readVariant(code, from);
      if (variant === null) throw from.invalid(`a message of unknown kind ${code}`);
      return { ...shared, ...variant };
    },
  };
}

// Encodes and decodes a message that fills a byte string, such as the value of a command.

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

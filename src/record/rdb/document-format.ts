/**
 * A document of RedisJSON or valkey-json in an RDB file or a payload of DUMP. It is the data of a module
 * (foreign-format.ts), whose form depends on the version in the module's id:
 *
 *   3   the JSON text
 *   2   the JSON text, and the name of an index, which is ignored
 *   0   a node: its kind (`Kind`), and then nothing for null; "1" or "0" for a boolean; a string, a double or an
 *       integer; or a count and so many nodes. Each node of an object is a member: a name and a node
 *
 * Any thread.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { bytesOfString, byteString, plainBytes } from "../../core/bytes/bytes.ts";
import { JSON_DEPTH_MAX, jsonProblem } from "../../core/bytes/json-text.ts";
import { caught, EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { KEY_META, MODULE, ModuleCode, moduleOf, skipKeyMeta, skipModule } from "./foreign-format.ts";
import { RdbInput } from "./rdb-input.ts";

export const DOCUMENT_MODULE = "ReJSON-RL";

const Kind = { null: 1, string: 2, double: 4, integer: 8, boolean: 16, object: 32, array: 64, member: 128 } as const;
const TREE_VERSION = 0;
const TEXT_VERSIONS = [2, 3];
const MALFORMED = invalidArgument("the document is malformed");

/**
 * Reads the value of a module to its end. Returns the JSON text, or the reason why there is none. Throws CORRUPTION
 * only if the end cannot be found.
 */
export function readDocument(input: RdbInput, bytesMax: number): Uint8Array | string {
  const start = input.offset;
  skipModule(input);
  const end = input.offset;
  input.offset = start;
  const document = caught(() => readText(input, bytesMax));
  input.offset = end;
  if (!(document instanceof EnvelopeError)) return checkedDocument(document);
  if (document.code !== "INVALID_ARGUMENT") throw document;
  return document.message;
}

/** The same for a payload of DUMP. */
export function documentIn(payload: Uint8Array, bytesMax: number): Uint8Array | string {
  const read = (at: number, byteCount: number): Uint8Array => payload.subarray(at, at + byteCount);
  const input = new RdbInput(read, payload.length, "the payload", bytesMax);
  const document = caught(() => {
    if (payload[0] === KEY_META) {
      input.u8();
      skipKeyMeta(input);
    }
    return input.u8() === MODULE ? readDocument(input, bytesMax) : MALFORMED.message;
  });
  return document instanceof EnvelopeError ? document.message : document;
}

/** The document, or the reason why the JSON commands could not read it. */
export function checkedDocument(document: Uint8Array): Uint8Array | string {
  const problem = jsonProblem(document);
  return problem === null ? document : `the document is ${problem}`;
}

function readText(input: RdbInput, bytesMax: number): Uint8Array {
  const { name, version } = moduleOf(input.longLength());
  const what = `a value of the module type ${name}`;
  if (name !== DOCUMENT_MODULE) throw invalidArgument(`${what}, which is not imported`);
  if (TEXT_VERSIONS.includes(version)) return new Uint8Array(stringOf(input, bytesMax));
  if (version !== TREE_VERSION)
    throw invalidArgument(`${what} in the encoding ${version}: import it from redis://host:port, with JSON.GET`);
  const json = new ByteWriter();
  copyNode(input, json, 0, bytesMax);
  if (input.length() !== ModuleCode.end) throw MALFORMED;
  return json.copy();
}

function copyNode(input: RdbInput, json: ByteWriter, depth: number, bytesMax: number): void {
  const write = (text: string): void => {
    if (json.length + text.length > bytesMax) throw tooLong(bytesMax);
    json.raw(bytesOfString(text));
  };
  // Each byte is one character here, so the bytes of UTF-8 pass unchanged.
  const quoted = (): string => JSON.stringify(byteString(stringOf(input, bytesMax)));
  const kind = Number(integerOf(input));
  if (kind === Kind.null) return write("null");
  if (kind === Kind.string) return write(quoted());
  if (kind === Kind.double) return write(doubleOf(input));
  if (kind === Kind.integer) return write(String(BigInt.asIntN(64, integerOf(input))));
  if (kind === Kind.boolean) return write(String(quoted() === '"1"'));
  if (kind !== Kind.object && kind !== Kind.array) throw MALFORMED;
  if (depth === JSON_DEPTH_MAX) throw invalidArgument(`the document is nested deeper than ${JSON_DEPTH_MAX}`);
  write(kind === Kind.object ? "{" : "[");
  for (let i = 0, count = Number(integerOf(input)); i < count; i++) {
    if (i > 0) write(",");
    if (kind === Kind.object) {
      if (Number(integerOf(input)) !== Kind.member) throw MALFORMED;
      write(`${quoted()}:`);
    }
    copyNode(input, json, depth + 1, bytesMax);
  }
  write(kind === Kind.object ? "}" : "]");
}

function integerOf(input: RdbInput): bigint {
  const code = input.length();
  if (code !== ModuleCode.signed && code !== ModuleCode.unsigned) throw MALFORMED;
  return input.longLength();
}

/** A whole number keeps a decimal point, so that JSON.TYPE still calls it a number and no integer. */
function doubleOf(input: RdbInput): string {
  if (input.length() !== ModuleCode.double) throw MALFORMED;
  const value = input.bytes(8).readDoubleLE();
  const text = Object.is(value, -0) ? "-0" : String(value).replace("+", "");
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/** Valid until the next read. */
function stringOf(input: RdbInput, bytesMax: number): Uint8Array {
  if (input.length() !== ModuleCode.string) throw MALFORMED;
  const start = input.offset;
  if (input.skipString() > bytesMax) throw tooLong(bytesMax);
  input.offset = start;
  return plainBytes(input.stringBytes());
}

function tooLong(bytesMax: number): EnvelopeError {
  return invalidArgument(`the document has more than the ${bytesMax} bytes that a value can have`);
}

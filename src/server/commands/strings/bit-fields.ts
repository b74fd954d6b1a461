/**
 * BITFIELD and BITFIELD_RO: integers of any width inside a value.
 *
 *   BITFIELD key [GET type offset] [SET type offset value] [INCRBY type offset increment] [OVERFLOW WRAP|SAT|FAIL] …
 *
 * A type is i1 to i64 or u1 to u63; an offset counts bits, or fields of the type when it begins with #.
 */
import { Feature } from "../../../cluster/api/features.ts";
import { CommandType } from "../../../record/command-format.ts";
import {
  type BitFieldOperation,
  encodeBitFields,
  FieldOperation,
  Overflow,
  reachOf,
} from "../../../record/strings/bit-field-format.ts";
import { runBitFields } from "../../../record/strings/bit-fields.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys, READ_KEYS } from "../../access/command-rights.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { NOT_AGREED, NOT_AN_INTEGER, SYNTAX } from "../../command/texts.ts";
import { I64_MAX } from "../../../wire/resp-integer.ts";

const BITS_GET = "GET <type> <offset>";
const BITS_CHANGE = "SET <type> <offset> <value>|INCRBY <type> <offset> <amount>|OVERFLOW WRAP|SAT|FAIL";

// biome-ignore format: a table
export const BIT_FIELD_COMMANDS: readonly KeyCommand[] = [
  keyCommand(`bitfield <key> [${BITS_GET}|${BITS_CHANGE}] ...`, -2,
    "Reads and changes integers inside a value", (client, request) => run(client, request, false),
    { rights: onKeys("bitField"), flags: "denyoom write @bitmap", docs: "bitmap 3.2.0 O(1)",
      keySpecs: "RW access update variable_flags (This command allows both access and modification of the key)" }),
  keyCommand(`bitfield_ro <key> [${BITS_GET}] ...`, -2, "Reads integers inside a value",
    (client, request) => run(client, request, true),
    { rights: READ_KEYS, flags: "fast readonly @bitmap", docs: "bitmap 6.0.0 O(1)" }),
];

const NO_TYPE = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";
const NO_OFFSET = "ERR bit offset is not an integer or out of range";
const NO_OVERFLOW = "ERR Invalid OVERFLOW type specified";
const ONLY_GET = "ERR BITFIELD_RO only supports the GET subcommand";
const OVERFLOWS: ReadonlyMap<string, Overflow> = new Map([
  ["wrap", Overflow.wrap],
  ["sat", Overflow.saturate],
  ["fail", Overflow.fail],
]);
const OPERATIONS: ReadonlyMap<string, FieldOperation> = new Map([
  ["get", FieldOperation.get],
  ["set", FieldOperation.set],
  ["incrby", FieldOperation.add],
]);

function run(client: CommandClient, request: RequestArguments, isReadOnly: boolean): void {
  const operations = parse(request, BigInt(client.limits.valueBytesMax) * 8n);
  if (typeof operations === "string") return client.replyError(operations);
  const isRead = operations.every(({ operation }) => operation === FieldOperation.get);
  if (isReadOnly && !isRead) return client.replyError(ONLY_GET);
  if (isRead) return read(client, request, operations);
  if (!client.isAgreed(Feature.bitOperations)) return client.replyError(NOT_AGREED);
  const value = encodeBitFields(operations);
  client.writeValue(CommandType.bitField, request, 1, { bytes: value, start: 0, end: value.length });
}

function read(client: CommandClient, request: RequestArguments, operations: readonly BitFieldOperation[]): void {
  client.readWith(request, 1, (reply, value) => {
    reply.array(operations.length);
    for (const operation of operations) {
      const start = Math.floor(operation.offset / 8);
      const part = value?.subarray(start, reachOf(operation)) ?? new Uint8Array(0);
      for (const found of runBitFields(part, start * 8, [operation])) reply.integer(found ?? 0);
    }
  });
}

/** Returns the operations, or an error reply. */
function parse(request: RequestArguments, bitsMax: bigint): readonly BitFieldOperation[] | string {
  const operations: BitFieldOperation[] = [];
  let overflow: Overflow = Overflow.wrap;
  for (let i = 2; i < request.count; ) {
    const word = request.word(i);
    if (word === "overflow" && i + 1 < request.count) {
      const chosen = OVERFLOWS.get(request.word(i + 1));
      if (chosen === undefined) return NO_OVERFLOW;
      overflow = chosen;
      i += 2;
      continue;
    }
    const operation = OPERATIONS.get(word);
    const isGet = operation === FieldOperation.get;
    if (operation === undefined || i + (isGet ? 2 : 3) >= request.count) return SYNTAX;
    const type = typeOf(request.text(i + 1));
    if (type === null) return NO_TYPE;
    const offset = offsetOf(request.text(i + 2), type.width, bitsMax);
    if (offset === null) return NO_OFFSET;
    const operand = isGet ? 0n : request.integer(i + 3);
    if (operand === null) return NOT_AN_INTEGER;
    // Redis reads the operand of an unsigned SET without its sign, so a negative one saturates at the top.
    const isHuge = operand < 0n && !type.isSigned && operation === FieldOperation.set && overflow === Overflow.saturate;
    operations.push({ operation, ...type, overflow, offset, operand: isHuge ? I64_MAX : operand });
    i += isGet ? 3 : 4;
  }
  return operations;
}

function typeOf(text: string): { readonly isSigned: boolean; readonly width: number } | null {
  const [, sign, digits] = /^([iu])([1-9]\d?)$/.exec(text) ?? [];
  const width = Number(digits);
  const isSigned = sign === "i";
  return sign === undefined || width > (isSigned ? 64 : 63) ? null : { isSigned, width };
}

function offsetOf(text: string, width: number, bitsMax: bigint): number | null {
  const [, hash, digits] = /^(#?)(0|[1-9]\d{0,17})$/.exec(text) ?? [];
  if (digits === undefined) return null;
  const offset = BigInt(digits) * (hash === "#" ? BigInt(width) : 1n);
  return offset + BigInt(width) > bitsMax ? null : Number(offset);
}

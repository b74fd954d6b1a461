/**
 * Commands on single bits of a value. An invalid range is an error only if the key exists, because otherwise the answer does not
 * depend on it, as in Redis.
 */
import { CommandType } from "../../../record/command-format.ts";
import { encodeBit } from "../../../record/strings/part-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys, READ_KEYS } from "../../access/command-rights.ts";
import { bitAt, countBits, findBit } from "./bit-search.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../command/texts.ts";
import { isBackwards, partBetween, type ValuePart } from "./value-part.ts";

// biome-ignore format: a table
export const BIT_COMMANDS: readonly KeyCommand[] = [
  keyCommand("setbit <key> <offset> 0|1", 4, "Sets a bit of a value and returns what it was", setBit,
    { rights: onKeys("setBit"), flags: "write denyoom @bitmap", docs: "bitmap 2.2.0 O(1)" }),
  keyCommand("getbit <key> <offset>", 3, "A bit of a value", getBit,
    { rights: READ_KEYS, flags: "readonly fast @bitmap", docs: "bitmap 2.2.0 O(1)" }),
  keyCommand("bitcount <key> [<start> <end> [BYTE|BIT]]", -2, "How many bits of a value, or of a part of it, are one",
    bitCount, { rights: READ_KEYS, flags: "readonly @bitmap", docs: "bitmap 2.6.0 O(N)" }),
  keyCommand("bitpos <key> 0|1 [<start> [<end> [BYTE|BIT]]]", -3,
    "The first bit of a value, or of a part of it, that is one or zero", bitPosition,
    { rights: READ_KEYS, flags: "readonly @bitmap", docs: "bitmap 2.8.7 O(N)" }),
];

const NO_BIT_OFFSET = "ERR bit offset is not an integer or out of range";
const NO_BIT = "ERR bit is not an integer or out of range";
const NO_WANTED_BIT = "ERR The bit argument must be 1 or 0.";

/** The part of a value that a request names; `end` null: to the end, with infinite zeros after it. */
interface BitRange {
  readonly start: bigint;
  readonly end: bigint | null;
  readonly isInBits: boolean;
}

function setBit(client: CommandClient, request: RequestArguments): void {
  const offset = bitOffset(client, request);
  const bit = request.integer(3);
  if (offset === null) client.replyError(NO_BIT_OFFSET);
  else if (bit !== 0n && bit !== 1n) client.replyError(NO_BIT);
  else {
    const value = encodeBit(offset, Number(bit));
    client.writeValue(CommandType.setBit, request, 1, { bytes: value, start: 0, end: value.length });
  }
}

function getBit(client: CommandClient, request: RequestArguments): void {
  const offset = bitOffset(client, request);
  if (offset === null) client.replyError(NO_BIT_OFFSET);
  else client.readWith(request, 1, (reply, value) => reply.integer(value === null ? 0 : bitAt(value, offset)));
}

/** The second argument as the position of a bit within the permitted length, or null. */
function bitOffset(client: CommandClient, request: RequestArguments): number | null {
  const offset = request.integer(2);
  const end = BigInt(client.limits.valueBytesMax) * 8n;
  return offset === null || offset < 0n || offset >= end ? null : Number(offset);
}

function bitCount(client: CommandClient, request: RequestArguments): void {
  const range = countedRange(request);
  client.readWith(request, 1, (reply, value) => {
    if (value === null) reply.integer(0);
    else if (typeof range === "string") reply.error(range);
    else {
      const part = range === null ? null : bitsOf(range, value);
      reply.integer(part === null ? 0 : countBits(value, part.first, part.last));
    }
  });
}

/** null: an empty range; a text: an error. */
function countedRange(request: RequestArguments): BitRange | string | null {
  if (request.count === 2) return { start: 0n, end: null, isInBits: false };
  if (request.count !== 4 && request.count !== 5) return SYNTAX;
  const start = request.integer(2);
  const end = request.integer(3);
  if (start === null || end === null) return NOT_AN_INTEGER;
  if (isBackwards(start, end)) return null;
  const isInBits = unitAt(request, 4);
  return isInBits === null ? SYNTAX : { start, end, isInBits };
}

function bitPosition(client: CommandClient, request: RequestArguments): void {
  const bit = request.integer(2);
  if (bit === null) return client.replyError(NOT_AN_INTEGER);
  if (bit !== 0n && bit !== 1n) return client.replyError(NO_WANTED_BIT);
  const range = searchedRange(request);
  client.readWith(request, 1, (reply, value) => {
    // A missing key is a value of zeros.
    if (value === null) reply.integer(bit === 0n ? 0 : -1);
    else if (typeof range === "string") reply.error(range);
    else reply.integer(firstBit(value, Number(bit), range));
  });
}

/** A text is an error. */
function searchedRange(request: RequestArguments): BitRange | string {
  if (request.count === 3) return { start: 0n, end: null, isInBits: false };
  if (request.count > 6) return SYNTAX;
  const start = request.integer(3);
  if (start === null) return NOT_AN_INTEGER;
  const isInBits = unitAt(request, 5);
  if (isInBits === null) return SYNTAX;
  if (request.count === 4) return { start, end: null, isInBits };
  const end = request.integer(4);
  return end === null ? NOT_AN_INTEGER : { start, end, isInBits };
}

/** Without an end in the request, zeros follow the value. An empty part contains neither a zero nor a one. */
function firstBit(value: Uint8Array, bit: number, range: BitRange): number {
  const part = bitsOf(range, value);
  if (part === null) return -1;
  const place = findBit(value, bit, part.first, part.last);
  return place < 0 && bit === 0 && range.end === null ? value.length * 8 : place;
}

/** The unit after a range: bits or bytes, by default bytes; null if it is invalid. */
function unitAt(request: RequestArguments, index: number): boolean | null {
  if (index >= request.count) return false;
  const unit = request.word(index);
  return unit === "bit" ? true : unit === "byte" ? false : null;
}

function bitsOf({ start, end, isInBits }: BitRange, value: Uint8Array): ValuePart | null {
  const part = partBetween(start, end ?? -1n, isInBits ? value.length * 8 : value.length);
  return part === null || isInBits ? part : { first: part.first * 8, last: part.last * 8 + 7 };
}

/** Commands that overwrite or read a part of a value. */
import { CommandType } from "../../../record/command-format.ts";
import { encodeRange } from "../../../record/strings/part-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys, READ_KEYS } from "../../access/command-rights.ts";
import { ArgumentRange } from "../../port/argument-range.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { NOT_AN_INTEGER, VALUE_TOO_LARGE } from "../../command/texts.ts";
import { isBackwards, partBetween } from "./value-part.ts";

// biome-ignore format: a table
export const PART_COMMANDS: readonly KeyCommand[] = [
  keyCommand("setrange <key> <offset> <value>", 4, "Writes over a part of a value", setRange,
    { rights: onKeys("setRange"), flags: "write denyoom @string", docs: "string 2.2.0 O(1)", keySpecs: "RW update" }),
  keyCommand("getrange <key> <start> <end>", 4, "A part of a value", getRange,
    { rights: READ_KEYS, flags: "readonly @string", docs: "string 2.4.0 O(N)" }),
  keyCommand("substr <key> <start> <end>", 4, "A part of a value", getRange,
    { rights: READ_KEYS, flags: "readonly @string", docs: "string 1.0.0 O(N)" }),
];

const NEGATIVE_OFFSET = "ERR offset is out of range";
const BYTES = new ArgumentRange();

function setRange(client: CommandClient, request: RequestArguments): void {
  const offset = request.integer(2);
  if (offset === null) return client.replyError(NOT_AN_INTEGER);
  if (offset < 0n) return client.replyError(NEGATIVE_OFFSET);
  const byteCount = request.byteCount(3);
  // Without bytes nothing is written, whatever the offset.
  const place = byteCount === 0 ? 0n : offset;
  if (place + BigInt(byteCount) > BigInt(client.limits.valueBytesMax)) return client.replyError(VALUE_TOO_LARGE);
  const value = encodeRange(Number(place), BYTES.point(request, 3));
  client.writeValue(CommandType.setRange, request, 1, { bytes: value, start: 0, end: value.length });
}

function getRange(client: CommandClient, request: RequestArguments): void {
  const start = request.integer(2);
  const end = request.integer(3);
  if (start === null || end === null) return client.replyError(NOT_AN_INTEGER);
  client.readWith(request, 1, (reply, value) => {
    const part = value === null || isBackwards(start, end) ? null : partBetween(start, end, value.length);
    if (value === null || part === null) reply.bulkText("");
    else reply.bulkRange(value, part.first, part.last + 1);
  });
}

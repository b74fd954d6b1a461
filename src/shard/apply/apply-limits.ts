/** The limits of a shard change by a command of its log; from the next command on they hold. Shard thread. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { decodeLimits, LIMITS_KEY } from "../../record/system/limits-format.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import type { CommandContext } from "../command-context.ts";

const KEY = utf8(LIMITS_KEY);
const ROOM_BYTES = 64;

export function applySetLimits(context: CommandContext): Result | null {
  const value = context.command.value();
  const valueBytesMax = decodeLimits(value);
  if (valueBytesMax === null) return errorResult("INVALID_ARGUMENT", "these are no limits");
  if (!context.hasRoom(ROOM_BYTES, 1)) return null;
  context.setSystem(KEY, value);
  context.valueBytesMax = valueBytesMax;
  return OK;
}

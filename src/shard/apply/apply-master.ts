/** Stores the member that Sentinels name (record/system/master-format.ts), unless it is outdated. Shard thread. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import { isNewerMaster, MASTER, MASTER_KEY, NO_MASTER } from "../../record/system/master-format.ts";
import type { CommandContext } from "../command-context.ts";
import { noCatalog } from "./apply-catalog.ts";

const KEY = utf8(MASTER_KEY);

export function applyNameMaster(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const given = decodeWhole(MASTER, context.command.value());
  if (given === null) return errorResult("INVALID_ARGUMENT", "this is no record of a master");
  const stored = context.systemValue(KEY);
  if (!isNewerMaster(given, (stored && decodeWhole(MASTER, stored)) ?? NO_MASTER))
    return errorResult("CONFLICT", "a newer master is recorded");
  const bytes = encodeWhole(MASTER, given);
  if (!context.hasRoom(KEY.length + bytes.length, 1)) return null;
  context.setSystem(KEY, bytes);
  return OK;
}

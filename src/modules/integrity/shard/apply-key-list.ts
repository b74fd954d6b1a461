/** Replaces the list of signing keys by its successor (record/system/key-list-format.ts). Shard thread. */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { errorResult, OK, type Result } from "../../../record/result.ts";
import { decodeKeyList, KEY_LIST_KEY } from "../../../record/system/key-list-format.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import { noCatalog } from "../../../shard/apply/apply-catalog.ts";

const KEY = utf8(KEY_LIST_KEY);

export function applyChangeKeyList(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const bytes = new Uint8Array(context.command.value());
  const list = decodeKeyList(bytes);
  if (list === null) return errorResult("INVALID_ARGUMENT", "this is no list of keys");
  const stored = context.systemValue(KEY);
  const number = (stored === null ? null : decodeKeyList(stored))?.number ?? 0;
  if (list.number !== number + 1) return errorResult("CONFLICT", `the list of keys has the number ${number} now`);
  if (!context.hasRoom(KEY.length + bytes.length, 1)) return null;
  context.setSystem(KEY, bytes);
  return OK;
}

/** Applies the changes of libraries to the catalog (record/system/library-format.ts). Shard thread. */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import { LIBRARIES_HASH_KEY, LIBRARIES_KEY, librariesHash } from "../../record/system/library-format.ts";
import { noCatalog } from "../../shard/apply/apply-catalog.ts";
import type { CommandContext } from "../../shard/command-context.ts";
import type { ShardModule } from "../../shard/shard-module.ts";

/** Room for both keys and the hash. */
const FIXED_BYTES = 128;

export const SCRIPTS_IN_SHARD = {
  open: ({ context }) => ({ commands: { changeLibraries: () => applyChangeLibraries(context) } }),
} satisfies ShardModule;

function applyChangeLibraries(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const payload = context.command.value();
  // A memtable is only certain to have room for the longest value.
  if (payload.length > context.valueBytesMax)
    return errorResult("TOO_LARGE", `the libraries together exceed valueBytesMax, which is ${context.valueBytesMax}`);
  if (text(context.command.key()) !== librariesHash(context.systemValue(utf8(LIBRARIES_KEY))))
    return errorResult("CONFLICT", "the libraries have been changed meanwhile; nothing was done");
  if (!context.hasRoom(FIXED_BYTES + payload.length, 2)) return null;
  context.setSystem(utf8(LIBRARIES_KEY), payload.length === 0 ? null : payload);
  context.setSystem(utf8(LIBRARIES_HASH_KEY), utf8(librariesHash(payload)));
  return OK;
}

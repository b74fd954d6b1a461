/** `import` without `--key`. The first bytes of a file or a pipe tell an RDB file from an export. */
import { runImport, unlessInterrupted } from "../import.ts";
import { isPipe, openInput } from "../input-file.ts";
import type { ImportOptions } from "../options.ts";
import { peek } from "../peek.ts";
import type { SourceOptions } from "./key-source.ts";
import { keysTask } from "./keys-task.ts";
import { isFile, openSource } from "./open-source.ts";
import { importRdb, isRdb } from "./rdb-source.ts";

export async function importKeys(
  options: ImportOptions,
  given: Omit<SourceOptions, "note">,
  interrupted: AbortSignal,
): Promise<number> {
  if (!isFile(options.file)) return runImport(keysTask(options, given, openSource), options, interrupted);
  const file = await openInput(options.file, isRdb);
  const { head, chunks } = await unlessInterrupted(peek(file.chunks(), 1), interrupted);
  if (isRdb(head)) return importRdb(chunks, options, given, interrupted);
  // Each pass opens a file again, which a pipe does not allow.
  const opened = (await isPipe(options.file)) ? { ...file, chunks: () => chunks } : undefined;
  const task = keysTask(options, given, (input, source) => openSource(input, source, opened));
  return runImport(task, options, interrupted);
}

/**
 * Redis's `maxmemory`. The data is on disk, so no amount of memory limits it, and a realistic value is refused. A value that every
 * process exceeds acts as in Redis: commands that add data fail. Programs use that to test their handling of OOM.
 */
import type { CommandInfo } from "../../command/command-info.ts";

const ALWAYS_EXCEEDED_BYTES = 1024 * 1024;

export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";

export function maxMemoryProblem(text: string): string | null {
  const isAccepted = /^\d+$/.test(text) && Number(text) < ALWAYS_EXCEEDED_BYTES;
  return isAccepted ? null : "the data is on disk: limit it with BUCKET QUOTA";
}

export function addsData(entry: CommandInfo): boolean {
  return entry.flags.includes("denyoom");
}

/** The read of a backup. */
import type { ReadOf } from "./read-request-format.ts";

export type BackupRead = ReadOf<"backup">;

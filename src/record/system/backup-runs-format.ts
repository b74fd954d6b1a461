/**
 * The latest runs of backups, in the system bucket of shard 0. Any thread.
 *
 *   backup/<id>   the run as JSON (core/reports/backup-run.ts)
 *   backups       words with blanks between them: the database, then the ids of the runs, the last reported one first
 *
 * The database id is the stamp of the first report, as 16 hexadecimal digits. It identifies the data in the locations
 * of backups. Unlike the id in INFO, it stays the same when the first member leaves.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { type Stamp, stampNumber } from "../../core/stamp.ts";

export const RUN_LIST_KEY = utf8("backups");
export const RUN_ID = /^[\w.-]{1,40}$/;

export interface RunList {
  readonly database: string;
  readonly ids: readonly string[];
}

export function runKey(id: string): Uint8Array {
  return utf8(`backup/${id}`);
}

export function encodeRunList({ database, ids }: RunList): Uint8Array {
  return utf8([database, ...ids].join(" "));
}

export function decodeRunList(bytes: Uint8Array): RunList {
  const [database = "", ...ids] = text(bytes).split(" ");
  return { database, ids };
}

export function stampDigits(stamp: Stamp): string {
  return stampNumber(stamp).toString(16).padStart(16, "0");
}

/**
 * Stores the report of a backup's run, and removes the oldest one (record/system/backup-runs-format.ts). Shard thread.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { stampOf } from "../../core/stamp.ts";
import {
  decodeRunList,
  encodeRunList,
  RUN_ID,
  RUN_LIST_KEY,
  runKey,
  stampDigits,
} from "../../record/system/backup-runs-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { noCatalog } from "./apply-catalog.ts";
import type { CommandContext } from "../command-context.ts";

const RUNS_MAX = 50;
const RUN_BYTES_MAX = 6 * 1024;
/** The list, and the three keys. */
const FIXED_BYTES = 2_560;
const WRITES_MAX = 3;

export function applyReportBackup(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const { command } = context;
  const id = text(command.key());
  const run = command.value();
  if (!RUN_ID.test(id) || run.length > RUN_BYTES_MAX)
    return errorResult("INVALID_ARGUMENT", "this is no run of a backup");
  const stored = context.systemValue(RUN_LIST_KEY);
  const { database, ids } =
    stored === null ? { database: stampDigits(stampOf(command)), ids: [] } : decodeRunList(stored);
  if (!context.hasRoom(FIXED_BYTES + run.length, WRITES_MAX)) return null;
  const latest = [id, ...ids.filter((other) => other !== id)];
  for (const old of latest.splice(RUNS_MAX)) context.setSystem(runKey(old), null);
  context.setSystem(runKey(id), run);
  context.setSystem(RUN_LIST_KEY, encodeRunList({ database, ids: latest }));
  return { kind: "bytes", bytes: utf8(database) };
}

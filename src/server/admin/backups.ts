/** Administration of backups: the moment that one reads, and the reports of runs. Main thread only. */
import type { ZodType } from "zod";
import type { Moment } from "../../cluster/moments/moments.ts";
import { type BackupRun, RUN_TEXT_MAX } from "../../core/reports/backup-run.ts";
import type { Waiting } from "../../core/waiting.ts";
import { RUN_ID } from "../../record/system/backup-runs-format.ts";
import { act, type Actor, perform, query } from "./actor.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";

/** A running process reports every few seconds. */
const LOST_AFTER_MS = 60_000;

let schema: ZodType<BackupRun> | undefined;

/** Loads zod at the first call, because most nodes never get a report. */
export function runSchema(): ZodType<BackupRun> {
  if (schema !== undefined) return schema;
  const { z } = require("zod") as typeof import("zod");
  const count = z.int().min(0);
  const time = count.max(2 ** 48);
  schema = z.object({
    id: z.string().regex(RUN_ID),
    kind: z.enum(["backup", "archive", "restore"]),
    state: z.enum(["running", "done", "failed", "lost"]),
    location: z.string().max(RUN_TEXT_MAX),
    startedMs: time,
    updatedMs: time,
    momentMs: time,
    keys: count,
    bytes: count,
    storedBytes: count,
    fraction: z.number().min(0).max(1).nullable(),
    nextMs: time.nullable(),
    error: z.string().max(RUN_TEXT_MAX).nullable(),
  });
  return schema;
}

/** Null if the text is no report. */
export function parseRun(json: string): BackupRun | null {
  return runSchema().safeParse(parseIfJson(json)).data ?? null;
}

/** Pins the present moment in every shard, until it is released or its lease ends. */
export function pinBackup(actor: Actor, leaseMs: number, keepsLater: boolean): Waiting<Moment> {
  return perform(actor, act("backup|pin", String(leaseMs)), () =>
    actor.coordinator.moments.take({ leaseMs, isDurable: true, keepsLater }),
  );
}

/** The latest runs, newest first. */
export function listBackups(actor: Actor): Waiting<BackupRun[]> {
  const { coordinator } = actor;
  return perform(actor, query("backup|runs"), function* () {
    return listRuns(yield* coordinator.backups.runs(), coordinator.wallMs());
  });
}

function listRuns(reports: readonly string[], nowMs: number): BackupRun[] {
  const runs = reports.flatMap((json) => parseRun(json) ?? []).sort((a, b) => b.startedMs - a.startedMs);
  return runs.map((run) =>
    run.state === "running" && nowMs - run.updatedMs > LOST_AFTER_MS ? { ...run, state: "lost" } : run,
  );
}

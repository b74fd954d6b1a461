/** The runs of backups and restores, which the console shows. */
import { z } from "zod";
import { BACKUP_RUN } from "../../admin/backup-runs.ts";
import { type Route, route } from "../route.ts";

export const BACKUP_ROUTES: readonly Route[] = [
  route({
    id: "listBackups",
    method: "GET",
    path: "/v1/backups",
    summary: "The latest runs of backup, archive and restore, newest first",
    access: "cluster",
    reply: z.object({ runs: z.array(BACKUP_RUN) }),
    handle: async ({ caller }) => JSON.parse(String(await caller.command("BACKUP", "RUNS"))),
  }),
];

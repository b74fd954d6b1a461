/** The runs of backups and restores, which the console shows. */
import { z } from "zod";
import { BACKUP_RUN, listBackups } from "../../admin/backups.ts";
import { type Route, route } from "../route.ts";

export const BACKUP_ROUTES: readonly Route[] = [
  route({
    id: "listBackups",
    method: "GET",
    path: "/v1/backups",
    summary: "The latest runs of backup, archive and restore, newest first",
    access: "cluster",
    reply: z.object({ runs: z.array(BACKUP_RUN) }),
    handle: async ({ caller }) => ({ runs: await caller.admin(listBackups) }),
  }),
];

/** All routes of the HTTP port. */
import { z } from "zod";
import { type HttpReply, jsonReply } from "./http-reply.ts";
import { openApiDocument } from "./openapi.ts";
import { type Route, route } from "./route.ts";
import { BACKUP_ROUTES } from "./routes/backups.ts";
import { BATCH_ROUTES } from "./routes/batches.ts";
import { BUCKET_ROUTES } from "./routes/buckets.ts";
import { HEALTH_ROUTES } from "./routes/health.ts";
import { MONITOR_ROUTES } from "./routes/monitor.ts";
import { KEY_ROUTES } from "./routes/keys.ts";
import { SCAN_ROUTES } from "./routes/scan.ts";
import { SESSION_ROUTES } from "./routes/session.ts";
import { USER_ROUTES } from "./routes/users.ts";

let document: HttpReply | null = null;

export const ROUTES: readonly Route[] = [
  ...BUCKET_ROUTES,
  ...KEY_ROUTES,
  ...SCAN_ROUTES,
  ...BATCH_ROUTES,
  ...SESSION_ROUTES,
  ...USER_ROUTES,
  ...BACKUP_ROUTES,
  ...HEALTH_ROUTES,
  ...MONITOR_ROUTES,
  route({
    id: "getOpenApi",
    method: "GET",
    path: "/v1/openapi.json",
    summary: "This document",
    access: "public",
    reply: z.looseObject({ openapi: z.string() }),
    handle: ({ node }) => {
      document ??= jsonReply(200, openApiDocument(ROUTES, node.port.settings.version));
      return document;
    },
  }),
];

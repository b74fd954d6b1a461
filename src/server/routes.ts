/** The list of the routes of the core. */
import { z } from "zod";
import protoFile from "./grpc/envelopedb.proto" with { type: "text" };
import { HttpReply, jsonReply } from "./http/http-reply.ts";
import { openApiDocument } from "./http/openapi.ts";
import { type Route, route } from "./http/route.ts";
import { ADMIN_ROUTES } from "./http/routes/admin.ts";
import { BATCH_ROUTES } from "./http/routes/batches.ts";
import { BUCKET_ROUTES } from "./http/routes/buckets.ts";
import { CHANGE_ROUTES } from "./http/routes/changes.ts";
import { COMPARISON_ROUTES } from "./http/routes/comparisons.ts";
import { CONSOLE_ROUTES } from "./http/routes/console.ts";
import { GROWTH_ROUTES } from "./http/routes/growth.ts";
import { GRPC_HEALTH_ROUTES } from "./http/routes/grpc-health.ts";
import { HEALTH_ROUTES } from "./http/routes/health.ts";
import { MONITOR_ROUTES } from "./http/routes/monitor.ts";
import { KEY_ROUTES } from "./http/routes/keys.ts";
import { SCAN_ROUTES } from "./http/routes/scan.ts";
import { SESSION_ROUTES } from "./http/routes/session.ts";

export function allRoutes(ofModules: readonly Route[]): readonly Route[] {
  let document: HttpReply | null = null;
  const routes: readonly Route[] = [
    ...BUCKET_ROUTES,
    ...GROWTH_ROUTES,
    ...KEY_ROUTES,
    ...SCAN_ROUTES,
    ...BATCH_ROUTES,
    ...CHANGE_ROUTES,
    ...ofModules,
    ...SESSION_ROUTES,
    ...ADMIN_ROUTES,
    ...CONSOLE_ROUTES,
    ...HEALTH_ROUTES,
    ...GRPC_HEALTH_ROUTES,
    ...MONITOR_ROUTES,
    ...COMPARISON_ROUTES,
    route("getOpenApi", "GET /v1/openapi.json", {
      summary: "This document",
      access: "public",
      reply: z.looseObject({ openapi: z.string() }),
      handle: ({ node }) => {
        document ??= jsonReply(200, openApiDocument(routes, node.port.settings.version));
        return document;
      },
    }),
    route("getProto", "GET /v1/envelopedb.proto", {
      summary: "The definition of the gRPC service on this port",
      access: "public",
      replyType: "text/plain",
      handle: () => new HttpReply(200, { "content-type": "text/plain;charset=utf-8" }, protoFile),
    }),
  ];
  return routes;
}

/** All routes of the HTTP port. */
import { z } from "zod";
import protoFile from "../grpc/envelopedb.proto" with { type: "text" };
import { HttpReply, jsonReply } from "./http-reply.ts";
import { openApiDocument } from "./openapi.ts";
import { type Route, route } from "./route.ts";
import { ADMIN_ROUTES } from "./routes/admin.ts";
import { BATCH_ROUTES } from "./routes/batches.ts";
import { BUCKET_ROUTES } from "./routes/buckets.ts";
import { CHANGE_ROUTES } from "./routes/changes.ts";
import { CONSOLE_ROUTES } from "./routes/console.ts";
import { GRPC_HEALTH_ROUTES } from "./routes/grpc-health.ts";
import { HEALTH_ROUTES } from "./routes/health.ts";
import { MONITOR_ROUTES } from "./routes/monitor.ts";
import { KEY_ROUTES } from "./routes/keys.ts";
import { SCAN_ROUTES } from "./routes/scan.ts";
import { SESSION_ROUTES } from "./routes/session.ts";

let document: HttpReply | null = null;

export const ROUTES: readonly Route[] = [
  ...BUCKET_ROUTES,
  ...KEY_ROUTES,
  ...SCAN_ROUTES,
  ...BATCH_ROUTES,
  ...CHANGE_ROUTES,
  ...SESSION_ROUTES,
  ...ADMIN_ROUTES,
  ...CONSOLE_ROUTES,
  ...HEALTH_ROUTES,
  ...GRPC_HEALTH_ROUTES,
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
  route({
    id: "getProto",
    method: "GET",
    path: "/v1/envelopedb.proto",
    summary: "The definition of the gRPC service on this port",
    access: "public",
    replyType: "text/plain",
    handle: () => new HttpReply(200, { "content-type": "text/plain;charset=utf-8" }, protoFile),
  }),
];

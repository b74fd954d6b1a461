/** The modules of the HTTP port. */
import { findMethods } from "../modules/query/ports/grpc.ts";
import { FIND_ROUTES } from "../modules/query/ports/rest.ts";
import type { DATABASE_SERVICE, Methods } from "../server/grpc/database-service.ts";
import type { HttpModules } from "../server/http-dispatch.ts";
import { integrityMethods } from "../modules/integrity/ports/grpc.ts";
import { INTEGRITY_ROUTES } from "../modules/integrity/ports/rest.ts";
import { QueueMetrics } from "../modules/queues/ports/metrics.ts";
import { QUEUE_ROUTES } from "../modules/queues/ports/rest.ts";
import { schemaMethods } from "../modules/schemas/ports/grpc.ts";
import { SCHEMA_ROUTES } from "../modules/schemas/ports/rest.ts";

export const HTTP_MODULES: HttpModules = {
  routes: [...SCHEMA_ROUTES, ...FIND_ROUTES, ...INTEGRITY_ROUTES, ...QUEUE_ROUTES],
  metrics: (port) => [new QueueMetrics(port)],
  methods: (callerOf): Omit<Methods, keyof typeof DATABASE_SERVICE> => ({
    ...findMethods(callerOf),
    ...integrityMethods(callerOf),
    ...schemaMethods(callerOf),
  }),
};

/** The modules of the HTTP port. */
import { findMethods } from "../modules/search/ports/grpc.ts";
import { FIND_ROUTES } from "../modules/search/ports/rest.ts";
import type { DATABASE_SERVICE, Methods } from "../server/grpc/database-service.ts";
import type { HttpModules } from "../server/http-dispatch.ts";

export const HTTP_MODULES: HttpModules = {
  routes: [...FIND_ROUTES],
  methods: (callerOf): Omit<Methods, keyof typeof DATABASE_SERVICE> => ({ ...findMethods(callerOf) }),
};

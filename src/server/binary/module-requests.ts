/** The requests of the binary protocol that modules serve. node/modules.ts lists their handlers. Main thread only. */
import { INTEGRITY_REQUESTS, type RequestOf, SCHEMA_REQUESTS } from "../../wire/binary-request-format.ts";
import { FIND_REQUESTS } from "../../wire/find-request-format.ts";
import type { SessionParts } from "./pending-requests.ts";

export const MODULE_REQUESTS = { ...FIND_REQUESTS, ...INTEGRITY_REQUESTS, ...SCHEMA_REQUESTS } as const;

type ModuleType = keyof typeof MODULE_REQUESTS;

/** The session has checked the request's id, deadline and rights. The handler must answer it. */
export type RequestHandler<Type extends ModuleType = ModuleType> = (
  session: SessionParts,
  id: number,
  request: RequestOf<Type>,
  deadlineMs: number,
) => void;

export type RequestHandlers<Type extends ModuleType = ModuleType> = { readonly [One in Type]: RequestHandler<One> };

/** Gives all requests of a table of the format the same handler. */
export function handlersFor<Type extends ModuleType>(
  rows: Readonly<Record<Type, unknown>>,
  handler: RequestHandler<Type>,
): RequestHandlers<Type> {
  return Object.fromEntries(Object.keys(rows).map((type) => [type, handler])) as unknown as RequestHandlers<Type>;
}

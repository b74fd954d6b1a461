/** The requests of the binary protocol that modules serve. node/modules.ts lists their handlers. Main thread only. */
import { INTEGRITY_REQUESTS, type RequestOf, SCHEMA_REQUESTS } from "../../wire/binary-request-format.ts";
import { FIND_REQUESTS } from "../../wire/find-request-format.ts";
import { QUEUE_REQUESTS } from "../../wire/queue-format.ts";
import type { ClientWaits } from "./client-waits.ts";
import type { KeyRequests } from "./key-requests.ts";
import type { PutsOfJob, SessionParts } from "./pending-requests.ts";
import type { TransactionRequests } from "./transaction-requests.ts";

export const MODULE_REQUESTS = {
  ...FIND_REQUESTS,
  ...INTEGRITY_REQUESTS,
  ...SCHEMA_REQUESTS,
  ...QUEUE_REQUESTS,
} as const;

/** The parts of a session that a module may use. */
export interface ModuleSession extends SessionParts {
  readonly keys: Pick<KeyRequests, "ordering">;
  readonly transactions: Pick<TransactionRequests, "find">;
  readonly waits: Pick<ClientWaits, "hold">;
}

type ModuleType = keyof typeof MODULE_REQUESTS;

/** The session has checked the request's id, deadline and rights. The handler must answer it. */
export type RequestHandler<Type extends ModuleType = ModuleType> = (
  session: ModuleSession,
  id: number,
  request: RequestOf<Type>,
  deadlineMs: number,
) => void;

export type RequestHandlers<Type extends ModuleType = ModuleType> = { readonly [One in Type]: RequestHandler<One> };

/** All that the modules add to the protocol. */
export type ModuleHandlers = RequestHandlers & { readonly putsOfJob: PutsOfJob };

/** Gives all requests of a table of the format the same handler. */
export function handlersFor<Type extends ModuleType>(
  rows: Readonly<Record<Type, unknown>>,
  handler: RequestHandler<Type>,
): RequestHandlers<Type> {
  return Object.fromEntries(Object.keys(rows).map((type) => [type, handler])) as unknown as RequestHandlers<Type>;
}

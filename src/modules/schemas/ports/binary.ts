/** The requests of the binary protocol about schemas. Main thread only. */
import { unreachable } from "../../../core/assert.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Actor } from "../../../server/admin/actor.ts";
import { administering } from "../../../server/binary/bucket-requests.ts";
import { handlersFor } from "../../../server/binary/module-requests.ts";
import { DONE } from "../../../server/binary/replies.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import { type RequestOf, SCHEMA_REQUESTS } from "../../../wire/binary-request-format.ts";
import { addSchema, checkValues, disableSchema, listSchemas } from "./schemas.ts";

export const SCHEMA_HANDLERS = handlersFor(SCHEMA_REQUESTS, administering(schemaRequest));

function* schemaRequest(actor: Actor, request: RequestOf<keyof typeof SCHEMA_REQUESTS>): Waiting<BinaryReply> {
  switch (request.type) {
    case "addSchema":
      return { type: "integer", value: BigInt(yield* addSchema(actor, request.bucket, request.json, 0)) };
    case "disableSchema":
      yield* disableSchema(actor, request.bucket, false);
      return DONE.sync;
    case "listSchemas":
      return { type: "schemas", versions: yield* listSchemas(actor, request.bucket, request.version) };
    case "checkSchema":
      return { type: "violations", ...(yield* checkValues(actor, request.bucket, request)) };
    default:
      return unreachable(request);
  }
}

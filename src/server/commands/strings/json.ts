/** JGET: one field of a JSON value. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { READ_KEYS } from "../../access/command-rights.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { errorReply } from "../../command/error-reply.ts";
import { fieldOf, parsePath } from "../../../core/text/json-path.ts";

// biome-ignore format: a table
export const JSON_COMMANDS: readonly KeyCommand[] = [
  keyCommand("jget <key> <path>", 3, "A field of a JSON value, by path: name, address.city, tags[0]", jget,
    { rights: READ_KEYS, flags: "readonly fast" }),
];

function jget(client: CommandClient, request: RequestArguments): void {
  const steps = parsePath(request.text(2));
  if (steps === null) return client.replyError("ERR invalid path, write it like name, address.city or tags[0]");
  client.readWith(request, 1, (reply, value) => {
    if (value === null) return reply.nil();
    const field = fieldOf(value, steps);
    if (field.kind === "found") reply.bulkText(plainText(field.value));
    else if (field.kind === "absent") reply.nil();
    else reply.error(errorReply("NOT_JSON", field.reason));
  });
}

/** Strings raw, everything else as JSON text. */
function plainText(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

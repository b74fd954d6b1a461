/** BUCKET SCHEMA. The functions of schemas.ts check the rights and write the audit log. */
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { bucketName } from "../../../server/access/bucket-name.ts";
import { LoginActor, replyOutcome } from "../../../server/admin/login-actor.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import { LOGIN } from "../../../server/command-api/command-rights.ts";
import { subcommand } from "../../../server/command-api/command-table.ts";
import { INVALID_BUCKET_NAME, SYNTAX } from "../../../server/command-api/texts.ts";
import { addSchema, checkValues, disableSchema, getSchema, listSchemas } from "./schemas.ts";

/** The words after the name of the bucket. */
const USAGES = new Map([
  ["add", "<json> [VERSION <n>]"],
  ["get", "[VERSION <n>]"],
  ["list", ""],
  ["check", "[VERSION <n>] [SCHEMA <json>] [CURSOR <cursor>]"],
  ["disable", ""],
  ["purge", ""],
]);

export const SCHEMA_SUBCOMMAND = subcommand(
  `schema ${[...USAGES.keys()].join("|").toUpperCase()} <name> [<json>] [<option> <value> ...]`,
  -4,
  "The JSON Schema that the bucket's values must fit, and its versions.",
  schema,
  {
    rights: LOGIN,
    loss: { of: ["bucket", 3], effect: "All its schemas are removed.", when: (request) => request.word(2) === "purge" },
  },
);

function schema(client: ConnectedClient, request: RequestArguments): void {
  const [action, name] = [request.word(2), bucketName(request.view(3))];
  const options = optionsOf(request, action);
  if (options instanceof EnvelopeError) return client.replyError(`${SYNTAX}: ${options.message}`);
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  const actor = new LoginActor(client, client.session.bucket.name);
  const version = Number(options.get("version") ?? 0);
  const check = { version, json: options.get("schema") ?? null, cursor: options.get("cursor") ?? "" };
  // biome-ignore format: one line for each action
  switch (action) {
    case "add": return replyOutcome(client, addSchema(actor, name, request.text(4), version), Number);
    case "get": return replyOutcome(client, getSchema(actor, name, version), ({ json }) => json);
    case "list": return replyOutcome(client, listSchemas(actor, name, null), (all) => all.map(
      (one) => ({ version: one.version, enforced: Number(one.isEnforced), schema: one.json })));
    case "check": return replyOutcome(client, checkValues(actor, name, check), ({ violations, ...page }) => ({ ...page,
      violations: violations.map(({ schemaPath, ...violation }) => ({ ...violation, "schema-path": schemaPath })) }));
    default: return replyOutcome(client, disableSchema(actor, name, action === "purge"));
  }
}

function optionsOf(request: RequestArguments, action: string): Map<string, string> | EnvelopeError {
  const usage = USAGES.get(action);
  if (usage === undefined) return invalidArgument(`the actions are ${[...USAGES.keys()].join(", ").toUpperCase()}`);
  const wrong = invalidArgument(`try BUCKET SCHEMA ${action.toUpperCase()} <name> ${usage}`.trim());
  const options = new Map<string, string>();
  let at = action === "add" ? 5 : 4;
  for (; at + 1 < request.count; at += 2) {
    if (!usage.includes(`[${request.word(at).toUpperCase()} <`)) return wrong;
    options.set(request.word(at), request.text(at + 1));
  }
  return at === request.count && /^[1-9]\d{0,9}$/.test(options.get("version") ?? "1") ? options : wrong;
}

/**
 * USER and ROLE: access control.
 *
 *   USER LIST | INFO <name> | DEL <name>
 *   USER ADD <name> PASSWORD <password> [ROLES …] [GRANT …]… [BUCKET …] [DISABLED]
 *   USER SET <name> [PASSWORD <password> [KEEPOLD]] [DROPOLD] [REVOKETOKENS] [ROLES …] [GRANT …]… [BUCKET …]
 *       [ENABLED|DISABLED]
 *   USER UNLOCK <name>                                            forgets failed logins of this name, on every node
 *   USER RIGHTS [<name>]                                          a map: the rights of the user, or of this connection
 *   USER PASSWORD <old> <new> [KEEPOLD] [REVOKETOKENS]            changes the caller's own password
 *   ROLE LIST | INFO <name> | DEL <name> [FORCE]
 *   ROLE ADD|SET <name> GRANT <bucket> <prefix>* <rights> …
 *
 * access/user-options.ts describes the options. No answer contains a password or its hash.
 */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN, OWN_USER } from "../../command/command-rights.ts";
import { ROLE_AUDIT, USER_AUDIT } from "../../access/act-details.ts";
import { hashesOf } from "../../access/password-checks.ts";
import { ANYBODY } from "../../access/principal.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { command, type CommandEntry, subcommand } from "../../command/command-table.ts";
import { containerCommand, replyHelp } from "../../command/subcommands.ts";
import { SYNTAX, unknownSubcommand, wrongArity } from "../../command/texts.ts";
import { type ReplyValue, reply } from "../../command/replies.ts";
import {
  BAD_SYNTAX,
  grantText,
  NO_OPTIONS,
  parseGrants,
  parseUserOptions,
  takePassword,
  takePasswordOption,
  type UserOptions,
} from "../../access/user-options.ts";
import type { Parsed } from "../../admin/actor.ts";
import { addRole, changeRole, describeRole, listRoles, removeRole } from "../../admin/roles.ts";
import {
  addUser,
  changeOwnPassword,
  changeUser,
  describeUser,
  listUsers,
  removeUser,
  type UserInfo,
  unlockUser,
} from "../../admin/users.ts";
import { actorOf, replyOutcome } from "./resp-actor.ts";

const USER_OPTIONS =
  "[ROLES <role>,...] [GRANT <bucket> <prefix>* <rights> ...|NOGRANTS] [ENABLED|DISABLED] [RATE <commands a second>] [BUCKET <name>|NOBUCKET]";

// biome-ignore format: a table
const ROLE_FORMS = [
  subcommand("list", 2, "The names of all roles.", role),
  subcommand("info <name>", -3, "The rights of a role.", role),
  subcommand("add <name> GRANT <bucket> <prefix>* <rights> ...", -3, "Add a role.", role, { audit: ROLE_AUDIT }),
  subcommand("set <name> GRANT <bucket> <prefix>* <rights> ...", -3, "Replace the rights of a role.", role,
    { audit: ROLE_AUDIT }),
  subcommand("del <name> [FORCE]", -3, "Remove a role.", role, { audit: AUDITED }),
];

// biome-ignore format: a table
export const USER_COMMANDS: readonly CommandEntry[] = [
  containerCommand("user", "Manages users",
    { rights: CLUSTER, flags: "admin", exclusive: true, help: { rights: LOGIN } }, [
    subcommand("list", -2, "The names of all users.", user),
    subcommand("info <name>", -3, "Describe a user.", user, { rights: OWN_USER }),
    subcommand("rights [<name>]", -2, "All rights of a user, those of roles among them.", userRights, { rights: OWN_USER }),
    subcommand(`add <name> PASSWORD <password> ${USER_OPTIONS}`, -3, "Add a user.", user, { audit: USER_AUDIT }),
    subcommand(`set <name> [PASSWORD <password>] ${USER_OPTIONS}`, -3, "Change a user.", user, { audit: USER_AUDIT }),
    subcommand("del <name>", -3, "Remove a user.", user, { audit: AUDITED }),
    subcommand("unlock <name>", -3, "Forget failed logins.", user, { audit: AUDITED }),
    subcommand("password <old> <new> [KEEPOLD] [REVOKETOKENS]", -4, "Change your own password.", user,
      { rights: LOGIN, audit: { hidesTarget: true } }),
  ]),
  command("role [<subcommand> ...] (ROLE HELP lists them)", -1,
    "The role of this node; with arguments, manages roles of users", role,
    { rights: CLUSTER, flags: "fast loading noscript stale @admin @dangerous", exclusive: true, forms: ROLE_FORMS,
      docs: "server 2.8.12 O(1)" }),
];

function user(client: ConnectedClient, request: RequestArguments): void {
  const actor = actorOf(client);
  const action = request.word(1);
  if (action === "list")
    return request.count === 2 ? listUsers(actor, replyOutcome(client, namesOf)) : client.replyError(SYNTAX);
  if (action === "password")
    return changeOwnPassword(actor, request.copy(2), newPassword(request), replyOutcome(client));
  const name = request.text(2);
  if (action === "info") describeUser(actor, name, replyOutcome(client, userReply));
  else if (action === "del") removeUser(actor, name, replyOutcome(client));
  else if (action === "unlock") unlockUser(actor, name, replyOutcome(client));
  else if (action === "add") addUser(actor, name, parseUserOptions(request, 3), replyOutcome(client));
  else changeUser(actor, name, parseUserOptions(request, 3), replyOutcome(client));
}

function newPassword(request: RequestArguments): Parsed<UserOptions> {
  const options: UserOptions = { ...NO_OPTIONS };
  for (let i = 4; i < request.count; i++) if (!takePasswordOption(request.word(i), options)) return BAD_SYNTAX;
  return takePassword(request.copy(3), options) ?? options;
}

function role(client: ConnectedClient, request: RequestArguments): void {
  // Every node accepts every command, so to a Redis client it is a primary.
  if (request.count === 1) return reply(client, ["master", 0, []]);
  const actor = actorOf(client);
  const action = request.word(1);
  if (action === "list")
    return request.count === 2 ? listRoles(actor, replyOutcome(client, namesOf)) : client.replyError(SYNTAX);
  if (action === "help") return replyHelp(client, "role", ROLE_FORMS);
  if (!ROLE_FORMS.some(({ name }) => name === action)) return client.replyError(unknownSubcommand(request, "ROLE"));
  if (request.count < 3) return client.replyError(wrongArity(`role|${action}`));
  const name = request.text(2);
  if (action === "info")
    describeRole(
      actor,
      name,
      replyOutcome(client, ({ grants }) => grants.map(grantText)),
    );
  else if (action === "del") removeRole(actor, name, parseForce(request), replyOutcome(client));
  else if (action === "add") addRole(actor, name, parseGrants(request, 3) ?? BAD_SYNTAX, replyOutcome(client));
  else changeRole(actor, name, parseGrants(request, 3) ?? BAD_SYNTAX, replyOutcome(client));
}

function parseForce(request: RequestArguments): Parsed<boolean> {
  if (request.count === 3) return false;
  return request.count === 4 && request.word(3) === "force" ? true : BAD_SYNTAX;
}

function namesOf(all: readonly { readonly name: string }[]): ReplyValue {
  return all.map(({ name }) => name);
}

function userReply({ name, enabled, roles, grants, rate, bucket }: UserInfo): ReplyValue {
  return { name, enabled: enabled ? 1 : 0, roles, grants: grants.map(grantText), rate, bucket };
}

/** Includes the rights of roles. `limits`: those of the token with which the connection has logged in. */
function userRights(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const { principal, limits } = client.login;
  if (request.count > 3) return client.replyError(SYNTAX);
  const name = request.count === 3 ? request.text(2) : principal.name;
  const record = access.content.users.get(name);
  if (record === undefined && principal !== ANYBODY) return client.replyError("ERR there is no such user");
  reply(client, {
    name,
    passwords: record === undefined ? 0 : hashesOf(record).length,
    rights: (record === undefined ? principal.grants : access.grantsOf(record)).map(grantText),
    limits: ((name === principal.name ? limits : null) ?? []).map(grantText),
  });
}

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
import type { Waiting } from "../../../core/waiting.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN, OWN_USER } from "../../command-api/command-rights.ts";
import { ROLE_AUDIT, USER_AUDIT } from "../../access/act-details.ts";
import { hashesOf } from "../../access/password-checks.ts";
import { ANYBODY } from "../../access/principal.ts";
import { replicasOf, replicationOffset } from "../../messages/sentinel-places.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import {
  command,
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  replyHelp,
  subcommand,
} from "../../command-api/command-table.ts";
import { SYNTAX, unknownSubcommand, wrongArity } from "../../command-api/texts.ts";
import { type ReplyValue, reply } from "../../command-api/replies.ts";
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
import { administer, type LoginActor } from "../../admin/login-actor.ts";

const USER_OPTIONS =
  "[ROLES <role>,...] [GRANT <bucket> <prefix>* <rights> ...|NOGRANTS] [ENABLED|DISABLED] [RATE <commands a second>] [BUCKET <name>|NOBUCKET]";

// biome-ignore format: a table
const ROLE_FORMS = [
  subcommand("list", 2, "The names of all roles.", role),
  subcommand("info <name>", -3, "The rights of a role.", role),
  subcommand("add <name> GRANT <bucket> <prefix>* <rights> ...", -3, "Add a role.", role, { audit: ROLE_AUDIT }),
  subcommand("set <name> GRANT <bucket> <prefix>* <rights> ...", -3, "Replace the rights of a role.", role,
    { audit: ROLE_AUDIT }),
  subcommand("del <name> [FORCE]", -3, "Remove a role.", role,
    { audit: AUDITED, loss: { of: ["role", 2], effect: "The role is removed with its grants." } }),
];

// biome-ignore format: a table
export const USER_COMMANDS: readonly CommandEntry[] = [
  containerCommand("user", "Manages users",
    { rights: CLUSTER, flags: "admin", exclusive: true, help: { rights: LOGIN } }, [
    subcommand("list", -2, "The names of all users.", list),
    subcommand("info <name>", -3, "Describe a user.", onUser(describeUser, userReply)),
    subcommand("rights [<name>]", -2, "All rights of a user, those of roles among them.", userRights, { rights: OWN_USER }),
    subcommand(`add <name> PASSWORD <password> ${USER_OPTIONS}`, -3, "Add a user.", withOptions(addUser), { audit: USER_AUDIT }),
    subcommand(`set <name> [PASSWORD <password>] ${USER_OPTIONS}`, -3, "Change a user.", withOptions(changeUser), { audit: USER_AUDIT }),
    subcommand("del <name>", -3, "Remove a user.", onUser(removeUser),
      { audit: AUDITED, loss: { of: ["user", 2], effect: "The user is removed, and its tokens end." } }),
    subcommand("unlock <name>", -3, "Forget failed logins.", onUser(unlockUser), { audit: AUDITED }),
    subcommand("password <old> <new> [KEEPOLD] [REVOKETOKENS]", -4, "Change your own password.", password,
      { audit: { hidesTarget: true } }),
  ]),
  command("role [<subcommand> ...] (ROLE HELP lists them)", -1,
    "The role of this node; with arguments, manages roles of users", role,
    { rights: CLUSTER, flags: "fast loading noscript stale @admin @dangerous", exclusive: true, forms: ROLE_FORMS,
      isQueued: (request) => request.count === 1, docs: "server 2.8.12 O(1)" }),
];

function list(client: ConnectedClient, request: RequestArguments): void {
  if (request.count === 2) administer(client, listUsers, [], namesOf);
  else client.replyError(SYNTAX);
}

/** A subcommand whose only argument is the name of a user. */
function onUser<Value>(
  task: (actor: LoginActor, name: string) => Waiting<Value>,
  shape?: (value: Value) => ReplyValue,
): CommandHandler {
  return (client, request) => administer(client, task, [request.text(2)], shape);
}

function withOptions(task: typeof addUser): CommandHandler {
  return (client, request) => administer(client, task, [request.text(2), parseUserOptions(request, 3)]);
}

function password(client: ConnectedClient, request: RequestArguments): void {
  administer(client, changeOwnPassword, [request.copy(2), newPassword(request)]);
}

function newPassword(request: RequestArguments): Parsed<UserOptions> {
  const options: UserOptions = { ...NO_OPTIONS };
  for (let i = 4; i < request.count; i++) if (!takePasswordOption(request.word(i), options)) return BAD_SYNTAX;
  return takePassword(request.copy(3), options) ?? options;
}

/** The same role and replicas as in INFO. */
function replicationRole({ coordinator, isClusterClient, localHost }: ConnectedClient): ReplyValue {
  if (coordinator.exclusion.reason !== null) return ["slave", "", 0, "connect", -1];
  const replicas = isClusterClient ? [] : replicasOf(coordinator, localHost);
  // As in Redis, the offset begins only with a replica.
  if (replicas.length === 0) return ["master", 0, []];
  const offsetOf = (name: string): string => String(replicationOffset(coordinator, name));
  return [
    "master",
    replicationOffset(coordinator),
    replicas.map(({ host, port, name }) => [host, port, offsetOf(name)]),
  ];
}

function role(client: ConnectedClient, request: RequestArguments): void {
  if (request.count === 1) return reply(client, replicationRole(client));
  const action = request.word(1);
  if (action === "list")
    return request.count === 2 ? administer(client, listRoles, [], namesOf) : client.replyError(SYNTAX);
  if (action === "help") return replyHelp(client, "role", ROLE_FORMS);
  if (!ROLE_FORMS.some(({ name }) => name === action)) return client.replyError(unknownSubcommand(request, "ROLE"));
  if (request.count < 3) return client.replyError(wrongArity(`role|${action}`));
  const name = request.text(2);
  if (action === "info") administer(client, describeRole, [name], ({ grants }) => grants.map(grantText));
  else if (action === "del") administer(client, removeRole, [name, parseForce(request)]);
  else administer(client, action === "add" ? addRole : changeRole, [name, parseGrants(request, 3) ?? BAD_SYNTAX]);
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

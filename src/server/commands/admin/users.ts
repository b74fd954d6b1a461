/**
 * USER and ROLE: access control.
 *
 *   USER LIST | INFO <name> | DEL <name>
 *   USER ADD <name> PASSWORD <password> [ROLES …] [GRANT …]… [BUCKET …] [DISABLED]
 *   USER SET <name> [PASSWORD <password> [KEEPOLD]] [DROPOLD] [REVOKETOKENS] [ROLES …] [GRANT …]… [BUCKET …] [ENABLED|DISABLED]
 *   USER UNLOCK <name>                                            forgets failed logins of this name, on every node
 *   USER RIGHTS [<name>]                                          a map: the rights of the user, or of this connection
 *   USER PASSWORD <old> <new> [KEEPOLD] [REVOKETOKENS]            changes the caller's own password
 *   ROLE LIST | INFO <name> | DEL <name> [FORCE]
 *   ROLE ADD|SET <name> GRANT <bucket> <prefix>* <rights> …
 *
 * access/user-options.ts describes the options. No answer contains a password or its hash.
 */
import type { Grant, UserRecord } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN, OWN_USER } from "../../access/command-rights.ts";
import { ROLE_AUDIT, USER_AUDIT } from "../../access/act-details.ts";
import { BUILT_IN_ROLES, givenRoles } from "../../access/roles.ts";
import { hostOf } from "../../access/access.ts";
import { hashesOf } from "../../access/password-checks.ts";
import { ANYBODY } from "../../access/principal.ts";
import { changeOwnPassword, changeRole, removeRole, removeUser, unlockUser } from "../../admin/user-changes.ts";
import { changeUserHere } from "../connection/user-bucket.ts";
import {
  grantText,
  NO_OPTIONS,
  parseGrants,
  parseUserOptions,
  passwordProblem,
  takePasswordOption,
  type UserOptions,
} from "../../access/user-options.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { command, type CommandEntry, subcommand } from "../../command/command-table.ts";
import { containerCommand, replyHelp } from "../../command/subcommands.ts";
import { SYNTAX, unknownSubcommand, wrongArity } from "../../command/texts.ts";
import { reply, replyWhenDone } from "../../command/replies.ts";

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
    subcommand("rights [<name>]", -2, "All rights of a user, those of roles among them.", user, { rights: OWN_USER }),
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
  const { access } = client.port;
  const action = request.word(1);
  if (action === "list") return replyNames(client, request, [...access.content.users.keys()]);
  if (action === "rights") return userRights(client, request);
  if (action === "password") return ownPassword(client, request);
  const name = request.text(2);
  const known = access.content.users.get(name) ?? null;
  if (action !== "add" && known === null) return client.replyError("ERR there is no such user");
  if (action === "add" && known !== null) return client.replyError("ERR there is such a user already");
  if (action === "info") return userInfo(client, name, known!);
  if (action === "del") return removeUser(access, name, known!, replyWhenDone(client));
  if (action === "unlock") return unlockUser(access, name, known!, replyWhenDone(client));
  const options = parseUserOptions(request, 3);
  if (typeof options === "string") return client.replyError(options);
  if (action === "add" && options.password === null) return client.replyError("ERR a new user needs a PASSWORD");
  changeUserHere(client, name, known, options, replyWhenDone(client));
}

/** The old password is needed, so a stolen connection alone cannot change it. */
function ownPassword(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const { name } = client.login.principal;
  if (!access.content.users.has(name)) return client.replyError("ERR this node is open: there is no user yet");
  const options: UserOptions = { ...NO_OPTIONS };
  for (let i = 4; i < request.count; i++) {
    if (!takePasswordOption(request.word(i), options)) return client.replyError(SYNTAX);
  }
  const problem = passwordProblem(request.byteCount(3));
  if (problem !== null) return client.replyError(problem);
  options.password = request.copy(3);
  const host = hostOf(client.remoteAddress);
  changeOwnPassword(access, name, host, request.copy(2), options, replyWhenDone(client));
}

function role(client: ConnectedClient, request: RequestArguments): void {
  // Every node accepts every command, so to a Redis client it is a primary.
  if (request.count === 1) return reply(client, ["master", 0, []]);
  const { access } = client.port;
  const { roles } = access.content;
  const action = request.word(1);
  if (action === "list") return replyNames(client, request, [...BUILT_IN_ROLES.keys(), ...roles.keys()]);
  if (action === "help") return replyHelp(client, "role", ROLE_FORMS);
  if (!ROLE_FORMS.some(({ name }) => name === action)) return client.replyError(unknownSubcommand(request, "ROLE"));
  if (request.count < 3) return client.replyError(wrongArity(`role|${action}`));
  const name = request.text(2);
  const known = roles.get(name) ?? null;
  if (action === "info") return roleInfo(client, BUILT_IN_ROLES.get(name) ?? known?.grants ?? null);
  if (action === "add" && known !== null) return client.replyError("ERR there is such a role already");
  if (action !== "add" && known === null) return client.replyError("ERR there is no such role that could be changed");
  if (action === "del") {
    const isForced = request.count === 4 && request.word(3) === "force";
    if (request.count > 3 && !isForced) return client.replyError(SYNTAX);
    return removeRole(access, name, known!, isForced, replyWhenDone(client));
  }
  const grants = parseGrants(request, 3) ?? SYNTAX;
  if (typeof grants === "string") return client.replyError(grants);
  changeRole(access, name, known, grants, replyWhenDone(client));
}

function replyNames(client: ConnectedClient, request: RequestArguments, names: readonly string[]): void {
  if (request.count !== 2) return client.replyError(SYNTAX);
  reply(client, names.toSorted());
}

function userInfo(client: ConnectedClient, name: string, record: UserRecord): void {
  const { enabled, rate = 0, bucket } = record;
  const grants = record.grants.map(grantText);
  reply(client, { name, enabled: enabled ? 1 : 0, roles: givenRoles(record), grants, rate, bucket });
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

function roleInfo(client: ConnectedClient, grants: readonly Grant[] | null): void {
  if (grants === null) return client.replyError("ERR there is no such role");
  reply(client, grants.map(grantText));
}

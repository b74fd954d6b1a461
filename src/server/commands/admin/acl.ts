/**
 * ACL: manages users in Redis's syntax, which covers a part of what USER can do.
 *
 *   ACL WHOAMI | USERS | LIST | CAT | GETUSER <name> | DELUSER <name> [<name> …]
 *   ACL SETUSER <name> [reset] [on|off] [><password>|resetpass] [~<prefix>*|allkeys]
 *       [+@read] [+@write] [+@admin] [+@all] [-@all] [bucket=<name>|nobucket]
 *   ACL DRYRUN <name> <command> [<argument> …]   whether the user may run it, in the bucket of this connection
 *   ACL LOG [<count>|RESET]                      recent refusals of this node
 *
 * +@admin is the rights admin and cluster. SETUSER changes users whose grants are for all buckets and have the same
 * rights, as those that it made itself; others are for USER SET. No answer holds a password or its hash.
 */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { type EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { ALL_RIGHTS, type Grant, type UserRecord } from "../../../record/system/access-format.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { aclTexts, CATEGORIES, userText } from "../../access/acl-text.ts";
import { RULES_AUDIT } from "../../access/act-details.ts";
import { AUDITED, CLUSTER, deniedKey, fullName, judge, LOGIN, OWN_USER } from "../../command-api/command-rights.ts";
import { ANYBODY } from "../../access/principal.ts";
import { givenRoles } from "../../access/roles.ts";
import { NO_OPTIONS, takeBucket, takePassword, type UserOptions } from "../../access/user-options.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { type CommandEntry, containerCommand, subcommand, subcommandProblem } from "../../command-api/command-table.ts";
import { NOT_AN_INTEGER, wrongArity } from "../../command-api/texts.ts";
import { reply } from "../../command-api/replies.ts";
import { administer, errorText } from "../../admin/login-actor.ts";
import { putUser, removeUsers } from "../../admin/users.ts";
import { hasArity } from "../../../keys/command.ts";

// biome-ignore format: a table
export const ACL_COMMANDS: readonly CommandEntry[] = [
  containerCommand("acl", "Manages users in Redis's syntax",
    { rights: CLUSTER, flags: "", exclusive: true, docs: "server 6.0.0",
      help: { rights: LOGIN, flags: "loading stale", docs: "server 6.0.0 O(1)" } }, [
    subcommand("whoami", 2, "The user of this connection.", (client) => reply(client, client.login.principal.name),
      { rights: LOGIN, flags: "loading noscript stale", docs: "server 6.0.0 O(1)" }),
    subcommand("users", 2, "The names of all users.", users,
      { flags: "admin loading noscript stale", docs: "server 6.0.0 O(N)" }),
    subcommand("list", 2, "All users with their rights.", list,
      { flags: "admin loading noscript stale", docs: "server 6.0.0 O(N)" }),
    subcommand("cat", -2, "The categories of rights.", (client) => reply(client, CATEGORIES.map(([name]) => name)),
      { rights: LOGIN, flags: "loading noscript stale", docs: "server 6.0.0 O(1)" }),
    subcommand("getuser <name>", 3, "What a user may do.", getUser,
      { rights: OWN_USER, flags: "admin loading noscript stale", docs: "server 6.0.0 O(N)" }),
    subcommand("setuser <name> [<rule> ...]", -3, "Make or change a user.", setUser,
      { audit: RULES_AUDIT, flags: "admin loading noscript stale", docs: "server 6.0.0 O(N)" }),
    subcommand("deluser <name> [<name> ...]", -3, "Remove users.", deleteUsers,
      { audit: AUDITED, flags: "admin loading noscript stale", docs: "server 6.0.0 O(1)",
        loss: { effect: "The users are removed, and their tokens end." } }),
    subcommand("dryrun <name> <command> [<arg> ...]", -4, "Whether a user may run a command.", dryRun,
      { rights: OWN_USER, flags: "admin loading noscript stale", docs: "server 7.0.0 O(1)" }),
    subcommand("log [<count>|RESET]", -2, "Recent refusals.", log,
      { flags: "admin loading noscript stale", docs: "server 6.0.0 O(N)" }),
  ]),
];

const LOG_COUNT = 10n;
const NOT_EXPRESSIBLE = invalidArgument("the rights of this user cannot be expressed as ACL rules, use USER SET");
/** The arguments of the command after DRYRUN, one object for each thread. */
const INNER = new RequestArguments();

function users(client: ConnectedClient): void {
  const { access } = client.port;
  const names = new Set(access.content.users.keys());
  if (access.isOpen) names.add(ANYBODY.name);
  reply(client, [...names].sort());
}

function list(client: ConnectedClient): void {
  const { access } = client.port;
  const records = new Map(access.content.users);
  if (access.isOpen) records.set(ANYBODY.name, OPEN_DEFAULT);
  const sorted = [...records].sort(([one], [other]) => (one < other ? -1 : 1));
  const lines = sorted.map(([name, record]) => userText(name, record, access.grantsOf(record)));
  reply(client, lines);
}

function getUser(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const name = request.text(2);
  const record = name === ANYBODY.name && access.isOpen ? OPEN_DEFAULT : access.content.users.get(name);
  if (record === undefined) return reply(client, null);
  const { keys, commands } = aclTexts(access.grantsOf(record));
  const flags = [record.enabled ? "on" : "off", ...(record === OPEN_DEFAULT ? ["nopass"] : [])];
  reply(client, { flags, passwords: [], roles: givenRoles(record), commands, keys, bucket: record.bucket });
}

function deleteUsers(client: ConnectedClient, request: RequestArguments): void {
  administer(client, removeUsers, [request.texts(2)], (count) => count);
}

function dryRun(client: ConnectedClient, request: RequestArguments): void {
  const { access, commands } = client.port;
  const name = request.text(2);
  const principal = access.principalNamed(name);
  if (principal === null) return client.replyError(`ERR User '${name.slice(0, 64)}' not found`);
  INNER.take(request, 3);
  const entry = commands.at(INNER);
  if (entry === null) return client.replyError(`ERR Command '${INNER.text(0).slice(0, 64)}' not found`);
  if (!hasArity(INNER, entry.arity)) return client.replyError(wrongArity(entry.name));
  const problem = subcommandProblem(entry, INNER);
  if (problem !== null) return client.replyError(problem);
  const bucket = client.session.bucket.name;
  const verdict = judge(principal, bucket, entry, INNER, client.coordinator);
  if (verdict === "allowed") return client.replyOk();
  const key = verdict === "key" ? deniedKey(principal, bucket, entry, INNER) : null;
  const what = verdict === "command" ? `run the '${fullName(entry, INNER)}' command` : "access the whole bucket";
  reply(client, `User ${name} has no permissions to ${key === null ? what : `access the '${key}' key`}`);
}

function log(client: ConnectedClient, request: RequestArguments): void {
  const { denials } = client.port.access;
  if (request.count > 3) return client.replyError(wrongArity("acl|log"));
  if (request.count === 3 && request.word(2) === "reset") {
    denials.clear();
    return client.replyOk();
  }
  const count = request.count === 3 ? request.integer(2) : LOG_COUNT;
  if (count === null || count < 0n) return client.replyError(NOT_AN_INTEGER);
  const nowMs = client.coordinator.wallMs();
  const entries = denials.entries.slice(0, Number(count)).map((entry) => ({
    count: entry.count,
    reason: entry.reason,
    context: "toplevel",
    object: entry.object,
    username: entry.username,
    "age-seconds": ((nowMs - entry.createdMs) / 1000).toFixed(3),
    "client-info": `addr=${entry.address}`,
    "entry-id": entry.id,
    "timestamp-created": entry.createdMs,
    "timestamp-last-updated": entry.updatedMs,
  }));
  reply(client, entries);
}

/** How `default` is shown while it is open. */
const OPEN_DEFAULT: UserRecord = { id: 0, hash: "", enabled: true, roles: [], grants: ANYBODY.grants, revision: 0 };

/** Rules about channels, which tools for Redis always give: there are no channels here. */
const CHANNELS = /^(allchannels|resetchannels|&.*)$/;

interface Wanted {
  rights: number;
  prefixes: Uint8Array[];
  /** Whether a rule has named rights or keys. */
  isChanged: boolean;
}

function setUser(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const name = request.text(2);
  const known = access.content.users.get(name) ?? null;
  const isOpenDefault = access.isOpen && name === ANYBODY.name;
  const first = firstRule(request);
  const isReset = first > 3;
  const before = isReset ? null : isOpenDefault ? OPEN_DEFAULT : known;
  const wanted = before === null ? { rights: 0, prefixes: [], isChanged: isReset } : wantedOf(before);
  if (isOpenDefault && wanted !== null) wanted.isChanged = true;
  const { leavesDefaultOpen } = access;
  const options: UserOptions = { ...NO_OPTIONS, enabled: before === null ? false : null, leavesDefaultOpen };
  if (isReset) Object.assign(options, { roles: [], bucket: "", removesPassword: true });
  else if (isOpenDefault) options.enabled = true;
  for (let i = first; i < request.count; i++) {
    const isPassword = request.text(i).startsWith(">");
    const problem = isPassword
      ? takePassword(request.copy(i).subarray(1), options)
      : take(request.text(i), options, wanted);
    if (problem !== null) return client.replyError(errorText(problem));
  }
  if (wanted?.isChanged === true) options.grants = grantsOf(wanted);
  administer(client, putUser, ["acl|setuser", name, options]);
}

/** The index after the last RESET, which cancels the rules before it. */
function firstRule(request: RequestArguments): number {
  for (let i = request.count - 1; i >= 3; i--) if (request.word(i) === "reset") return i + 1;
  return 3;
}

/** Null if ACL rules cannot express the user's rights. */
function wantedOf(record: UserRecord): Wanted | null {
  const { grants } = record;
  const rights = grants[0]?.rights ?? 0;
  const isPlain =
    givenRoles(record).length === 0 && grants.every((grant) => grant.bucket === "*" && grant.rights === rights);
  return isPlain ? { rights, prefixes: grants.map(({ prefix }) => prefix), isChanged: false } : null;
}

function grantsOf({ rights, prefixes }: Wanted): Grant[] {
  return rights === 0 ? [] : prefixes.map((prefix) => ({ bucket: "*", prefix, rights }));
}

/** Applies one rule. Returns an error if it is not supported. */
function take(word: string, options: UserOptions, wanted: Wanted | null): EnvelopeError | null {
  const lower = word.toLowerCase();
  if (lower === "on" || lower === "off") {
    options.enabled = lower === "on";
    return null;
  }
  if (lower === "resetpass") {
    options.password?.fill(0);
    Object.assign(options, { password: null, removesPassword: true });
    return null;
  }
  if (CHANNELS.test(lower)) return null;
  if (lower.startsWith("bucket=")) return takeBucket(utf8(word.slice("bucket=".length)), options);
  if (lower === "nobucket") {
    options.bucket = "";
    return null;
  }
  if (wanted === null) return NOT_EXPRESSIBLE;
  wanted.isChanged = true;
  if (takeRights(word, lower, wanted)) return null;
  return invalidArgument(`Error in ACL SETUSER modifier '${word.slice(0, 64)}': Syntax error`);
}

function takeRights(word: string, lower: string, wanted: Wanted): boolean {
  const category = CATEGORIES.find(([name]) => lower === `+@${name}`);
  if (category !== undefined) wanted.rights |= category[1];
  else if (lower === "+@all" || lower === "allcommands") wanted.rights = ALL_RIGHTS;
  else if (lower === "-@all" || lower === "nocommands") wanted.rights = 0;
  else if (lower === "allkeys") wanted.prefixes = [new Uint8Array(0)];
  else if (lower === "resetkeys") wanted.prefixes = [];
  else if (/^~[^*?[\]\\]*\*$/.test(word)) wanted.prefixes.push(utf8(word.slice(1, -1)));
  else return false;
  return true;
}

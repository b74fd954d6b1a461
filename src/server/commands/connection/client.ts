/** CLIENT: names and options of connections, and the list of them. */
import { Right } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import { clientLines, describe, killFilter } from "./client-list.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { echo, NOT_AN_INTEGER, SYNTAX, unknownForm } from "../../command-api/texts.ts";
import { reply, verbatim } from "../../command-api/replies.ts";
import { TRACKING_SUBCOMMANDS } from "./tracking-subcommands.ts";

const NAME_LENGTH_MAX = 1_024;
const PAUSE_REFUSED = "ERR CLIENT PAUSE is not supported: clients of the other nodes would continue to write";

// biome-ignore format: a table
export const CLIENT_COMMANDS: readonly CommandEntry[] = [
  containerCommand("client", "About this connection and the others",
    { rights: LOGIN, flags: "", afterBegin: true, hasNoSecrets: true, docs: "connection 2.4.0",
      help: { flags: "loading stale @connection", docs: "connection 5.0.0 O(1)" } }, [
    subcommand("id", 2, "The number of this connection.", (self) => reply(self, self.id),
      { flags: "noscript loading stale @connection", docs: "connection 5.0.0 O(1)" }),
    subcommand("getname", 2, "The name of this connection.", (self) => reply(self, self.session.name || null),
      { flags: "noscript loading stale @connection", docs: "connection 2.6.9 O(1)" }),
    subcommand("setname <name>", 3, "Give this connection a name.", setName,
      { flags: "noscript loading stale @connection", docs: "connection 2.6.9 O(1)" }),
    subcommand("setinfo <LIB-NAME|LIB-VER> <value>", 4, "Say which library this is.", setInfo,
      { flags: "noscript loading stale @connection", docs: "connection 7.2.0 O(1)" }),
    subcommand("info", 2, "Describe this connection.",
      (self) => reply(self, verbatim(`${describe(self.port, self)}\n`)),
      { flags: "noscript loading stale @connection", docs: "connection 6.2.0 O(1)", tips: "nondeterministic_output" }),
    subcommand("list [TYPE <type>] [ID <id> ...]", -2, "Describe all connections.", list,
      { rights: CLUSTER, flags: "admin noscript loading stale @connection", docs: "connection 2.4.0 O(N)",
        tips: "nondeterministic_output" }),
    subcommand("kill <addr:port>|<filter> <value> ...", -3, "Close connections.", kill,
      { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale @connection",
        docs: "connection 2.4.0 O(N)" }),
    subcommand("reply (ON|OFF|SKIP)", 3, "Whether commands are answered.", setReplies,
      { flags: "noscript loading stale @connection", docs: "connection 3.2.0 O(1)" }),
    subcommand("no-evict (ON|OFF)", 3, "Accepted: nothing is evicted here.", acceptSwitch,
      { flags: "admin noscript loading stale @connection", docs: "connection 7.0.0 O(1)" }),
    subcommand("no-touch (ON|OFF)", 3, "Accepted: keys have no time of last use here.", acceptSwitch,
      { flags: "noscript loading stale @connection", docs: "connection 7.2.0 O(1)" }),
    subcommand("unblock <id> [TIMEOUT|ERROR]", -3, "End the blocking command of a connection.", unblock,
      { flags: "admin noscript loading stale @connection", docs: "connection 5.0.0" }),
    subcommand("pause <timeout> [WRITE|ALL]", -3, "Refused.", pause,
      { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale @connection",
        docs: "connection 2.9.50 O(1)" }),
    subcommand("unpause", 2, "Accepted: clients are never paused.", (self) => self.replyOk(),
      { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale @connection",
        docs: "connection 6.2.0 O(N)" }),
    ...TRACKING_SUBCOMMANDS,
  ]),
];

/** Names are shown in lists of `field=value`, so they must be visible and without blanks. */
export function nameProblem(name: string): string | null {
  if (name.length > NAME_LENGTH_MAX) return `ERR Client names cannot be longer than ${NAME_LENGTH_MAX} characters.`;
  return /^[!-~]*$/.test(name) ? null : "ERR Client names cannot contain spaces, newlines or special characters.";
}

function setName(self: ConnectedClient, request: RequestArguments): void {
  const name = request.text(2);
  const problem = nameProblem(name);
  if (problem !== null) return self.replyError(problem);
  self.session.name = name;
  self.replyOk();
}

function setInfo(self: ConnectedClient, request: RequestArguments): void {
  const field = request.word(2);
  const value = request.text(3);
  if (field !== "lib-name" && field !== "lib-ver") {
    self.replyError(`ERR Unrecognized option '${echo(request, 2)}'`);
  } else if (value.length > NAME_LENGTH_MAX) {
    self.replyError(`ERR ${field} cannot be longer than ${NAME_LENGTH_MAX} characters.`);
  } else if (nameProblem(value) !== null) {
    self.replyError(`ERR ${echo(request, 2)} cannot contain spaces, newlines or special characters.`);
  } else {
    if (field === "lib-name") self.session.libraryName = value;
    else self.session.libraryVersion = value;
    self.replyOk();
  }
}

function list(self: ConnectedClient, request: RequestArguments): void {
  const lines = clientLines(self.port, request);
  if (typeof lines === "string") self.replyError(lines);
  else reply(self, verbatim(lines.join("")));
}

/** The old form (an address) answers OK, the new one (filters) the number of closed connections. */
function kill(self: ConnectedClient, request: RequestArguments): void {
  const filter = killFilter(self, request);
  if (typeof filter === "string") return self.replyError(filter);
  const victims = self.port.connections().filter(filter);
  const isOldForm = request.count === 3;
  if (isOldForm && victims.length === 0) return self.replyError("ERR No such client");
  if (isOldForm) self.replyOk();
  else reply(self, victims.length);
  for (const victim of victims) {
    if (victim.id === self.id) victim.finish();
    else victim.abort(`killed by client ${self.id}`);
  }
}

/** CLIENT REPLY is refused in a transaction, because it would leave gaps in the reply to EXEC. */
function setReplies(self: ConnectedClient, request: RequestArguments): void {
  const { session } = self;
  if (self.transactions.isGathering) return self.replyError("ERR CLIENT REPLY is not allowed inside a transaction");
  const mode = request.word(2);
  if (mode === "on") {
    session.replies = "on";
    self.replyOk();
  } else if (mode === "off") session.replies = "off";
  else if (mode === "skip") {
    if (session.replies !== "off") session.replies = "skipNext";
  } else self.replyError(SYNTAX);
}

/** This server evicts nothing and stores no time of last use, so both switches have no effect. */
function acceptSwitch(self: ConnectedClient, request: RequestArguments): void {
  const mode = request.word(2);
  if (mode !== "on" && mode !== "off") return self.replyError(SYNTAX);
  self.session.switches[request.word(1) === "no-evict" ? "e" : "T"] = mode === "on";
  self.replyOk();
}

function unblock(self: ConnectedClient, request: RequestArguments): void {
  const reason = request.count > 3 ? request.word(3) : "timeout";
  if (request.count > 4) self.replyError(unknownForm(request, "CLIENT"));
  else if (reason !== "timeout" && reason !== "error") {
    self.replyError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  } else if (request.integer(2) === null) self.replyError(NOT_AN_INTEGER);
  else {
    const id = Number(request.integer(2));
    const { wait = null, login } = self.port.connections().find((one) => one.id === id) ?? {};
    const { principal } = self.login;
    // The connections of other users are not visible without the right to list them.
    const isBlocked =
      wait?.isBlocked === true && (login?.principal.name === principal.name || principal.mayEverywhere(Right.cluster));
    if (isBlocked) wait.unblock(reason === "error");
    reply(self, isBlocked ? 1 : 0);
  }
}

function pause(self: ConnectedClient, request: RequestArguments): void {
  const mode = request.count > 3 ? request.word(3) : "all";
  const timeout = request.integer(2);
  if (request.count > 4) self.replyError(unknownForm(request, "CLIENT"));
  else if (mode !== "write" && mode !== "all") self.replyError("ERR CLIENT PAUSE mode must be WRITE or ALL");
  else if (timeout === null) self.replyError("ERR timeout is not an integer or out of range");
  else if (timeout < 0n) self.replyError("ERR timeout is negative");
  else if (timeout === 0n) self.replyOk();
  else self.replyError(PAUSE_REFUSED);
}

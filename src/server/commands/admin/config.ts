/** CONFIG: shows the settings of this node, and changes the live ones. */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { globMatches } from "../../../core/text/glob.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { SET_AUDIT, UNSET_AUDIT } from "../../access/act-details.ts";
import { actDetails, AUDITED, CLUSTER, describeAct, fullName, judge } from "../../command/command-rights.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { type CommandEntry, type CommandHandler, containerCommand, subcommand } from "../../command/command-table.ts";
import { ANYBODY } from "../../access/principal.ts";
import type { SettingChanges } from "../../../record/system/cluster-settings-format.ts";
import { NO_OPTIONS, passwordProblem } from "../../access/user-options.ts";
import { type Change, changeOf, isRefused, liveName, settingText, settingTexts } from "./live-settings.ts";
import { ACT_NOT_RECORDED, echo, noPermission, SYNTAX } from "../../command/texts.ts";
import { type Done, mapOf, reply, replyLater, type ReplyValue, replyWhenDone } from "../../command/replies.ts";
import { actorOf, errorText } from "../../admin/login-actor.ts";
import { putUser } from "../../admin/users.ts";
import type { RecordedAct } from "../../access/audit-log.ts";

// biome-ignore format: a table
export const CONFIG_COMMANDS: readonly CommandEntry[] = [
  containerCommand("config", "Settings of this node, under their own names and under Redis's",
    { rights: CLUSTER, flags: "", docs: "server 2.0.0", help: { flags: "loading stale", docs: "server 5.0.0 O(1)" } }, [
    subcommand("get <pattern> [<pattern> ...]", -3, "Settings whose names match.", reading(configGet),
      { flags: "admin noscript loading stale", docs: "server 2.0.0 O(N)" }),
    subcommand("set <name> <value> [<name> <value> ...]", -4, "Change settings, and keep the change.",
      changing(configSet),
      { audit: SET_AUDIT, flags: "admin noscript loading stale", docs: "server 2.0.0 O(N)",
        tips: "request_policy:all_nodes response_policy:all_succeeded" }),
    subcommand("unset <name> [<name> ...]", -3, "Return settings to the values of the start.", changing(configUnset),
      { audit: UNSET_AUDIT, flags: "loading stale" }),
    subcommand("resetstat", 2, "Reset the counters of INFO.", changing(resetStat),
      { audit: AUDITED, flags: "admin noscript loading stale", docs: "server 2.0.0 O(1)" }),
    subcommand("rewrite", 2, "Refused: the node never writes its settings file.", changing(rewrite),
      { audit: AUDITED, flags: "admin noscript loading stale", docs: "server 2.8.0 O(1)" }),
  ]),
];

const PASSWORD_STAYS = "ERR the password of the user 'default' can be changed, but not removed";

function resetStat(client: ConnectedClient, _request: RequestArguments, done: Done): void {
  client.port.resetCounters();
  done(null);
}

function rewrite(_client: ConnectedClient, _request: RequestArguments, done: Done): void {
  done("ERR The server is running without a config file");
}

function configGet(client: ConnectedClient, request: RequestArguments): ReplyValue {
  const patterns = request.texts(2).map((pattern) => utf8(pattern.toLowerCase()));
  const chosen = settingTexts(client.port).filter(([name]) =>
    patterns.some((pattern) => globMatches(pattern, utf8(name.toLowerCase()))),
  );
  return mapOf(chosen);
}

/** All of the changes, or none. */
function configSet(client: ConnectedClient, request: RequestArguments, done: Done): void {
  if (request.count % 2 !== 0) return done(SYNTAX);
  if (request.count === 4 && request.word(2) === "requirepass") return requirePassword(client, request.copy(3), done);
  const problem = namesProblem(client, request);
  if (problem !== null) return done(problem);
  const changes: Change[] = [];
  for (let i = 2; i < request.count; i += 2) {
    const change = changeOf(client.port, request.word(i), request.text(i + 1));
    if (typeof change === "string") return done(failed(request, i, change));
    if (change !== null) changes.push(change);
  }
  for (const { isTuning, name, text } of changes) {
    if (name === "maxmemory") client.port.maxMemoryBytes = Number(text);
    else if (isTuning) client.port.tuning.set(name, text);
  }
  const ours = changes.filter(({ isTuning }) => !isTuning).map(({ name, text }) => [name, text] as const);
  changeSettings(client, new Map(ours), done);
}

function configUnset(client: ConnectedClient, request: RequestArguments, done: Done): void {
  const changes = new Map<string, null>();
  for (let i = 2; i < request.count; i++) {
    const name = liveName(client.port, request.word(i));
    if (name === null) return done(`ERR '${echo(request, i)}' is no setting that can change at run time`);
    changes.set(name, null);
  }
  changeSettings(client, changes, done);
}

function changeSettings(client: ConnectedClient, changes: SettingChanges, done: Done): void {
  client.port.control.settings.change(changes, (failure) => done(failure && errorText(failure)));
}

/** The password of `default`, which from then on has to log in, as every other user. */
function requirePassword(client: ConnectedClient, given: Uint8Array, done: Done): void {
  const { access } = client.port;
  if (given.length === 0 && access.isOpen) return done(null);
  if (given.length === 0) return done(PASSWORD_STAYS);
  const problem = passwordProblem(given.length);
  if (problem !== null) return done(errorText(problem));
  const rights = access.isOpen ? { enabled: true, grants: [...ANYBODY.grants] } : {};
  const options = { ...NO_OPTIONS, password: given, ...rights };
  putUser(actorOf(client), "config|set", ANYBODY.name, options, (error) => done(error && errorText(error)));
}

/** Redis's error for the first name that cannot be set. */
function namesProblem(client: ConnectedClient, request: RequestArguments): string | null {
  const seen = new Set<string>();
  for (let i = 2; i < request.count; i += 2) {
    const name = request.word(i);
    if (settingText(client.port, name) === null) {
      return `ERR Unknown option or number of arguments for CONFIG SET - '${echo(request, i)}'`;
    }
    if (isRefused(client.port, name, request.text(i + 1))) return failed(request, i, "can't set immutable config");
    if (seen.has(name)) return failed(request, i, "duplicate parameter");
    seen.add(name);
  }
  return null;
}

function failed(request: RequestArguments, index: number, why: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${echo(request, index)}') - ${why}`;
}

// Handlers of commands about the node that may be queued after MULTI. They cannot be undone, so they run after the
// commit, one after the other. A queued command owns its bytes.

type Act = (client: ConnectedClient, request: RequestArguments, done: Done) => void;

function reading(read: (client: ConnectedClient, request: RequestArguments) => ReplyValue): CommandHandler {
  return (client, request) => {
    if (!client.transactions.isGathering) return reply(client, read(client, request));
    const answer = replyLater(client);
    client.transactions.afterExec((next) => {
      answer(null, read(client, request));
      next();
    });
  };
}

/** Outside a transaction the act is in the audit log already. */
function changing(act: Act): CommandHandler {
  return (client, request) => {
    const done = replyWhenDone(client);
    if (!client.transactions.isGathering) return act(client, request, done);
    client.transactions.afterExec((next) =>
      recordAndRun(client, request, act, (error) => {
        done(error);
        next();
      }),
    );
  };
}

function recordAndRun(client: ConnectedClient, request: RequestArguments, act: Act, done: Done): void {
  const { login, bucketName, port } = client;
  const entry = port.commands.at(request)!;
  const run = (recorded: RecordedAct | null): void => {
    if (recorded === null || client.isGone) return done(ACT_NOT_RECORDED);
    recorded.begin();
    const end: Done = (error) => {
      recorded.end(error);
      done(error);
    };
    // The rights may have changed since EXEC.
    const verdict = judge(login.principal, bucketName, entry, request);
    if (verdict === "allowed") act(client, request, end);
    else end(noPermission(verdict, fullName(entry, request)));
  };
  login.record(describeAct(entry, request) ?? entry.name, bucketName, run, actDetails(entry, request));
}

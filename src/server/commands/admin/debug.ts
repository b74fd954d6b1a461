/** DEBUG: for tests of clients, and only where the setting `debugCommands` allows it. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER } from "../../command/command-rights.ts";
import { whenDone } from "../../admin/bucket-steps.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { command, type CommandEntry, subcommand, type Subcommand } from "../../command/command-table.ts";
import { protocolSample, SAMPLE_NAMES } from "./protocol-samples.ts";
import { hasArity, replyHelp } from "../../command/subcommands.ts";
import { NOT_AN_INTEGER, unknownForm } from "../../command/texts.ts";
import { replyWhenDone } from "../../command/replies.ts";

const REFUSED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.';
const SLEEP_SECONDS_MAX = 60;

// biome-ignore format: a table
const SUBCOMMANDS: readonly Subcommand[] = [
  subcommand("error <message>", 3, "Reply with an error.", (client, request) => client.replyError(request.text(2))),
  subcommand("sleep <seconds>", 3, "Delay this reply; other clients do not wait.", sleep),
  subcommand("protocol <type>", 3, "Reply with a value of this type of the protocol.", protocol),
  subcommand("reload ...", -2, "Write the memtables of this node to tables.", reload),
  subcommand("loadaof", 2, "The same.", reload),
  subcommand("set-active-expire <0|1>", 3, "Accepted: expired keys are never seen.", setActiveExpire),
  subcommand("help", 2, "Print this help.", (client) => replyHelp(client, "debug", SUBCOMMANDS)),
];

// biome-ignore format: a table
export const DEBUG_COMMANDS: readonly CommandEntry[] = [
  command("debug <subcommand> ... (DEBUG HELP lists them)", -2, "For tests, where the settings allow it", debug,
    { rights: CLUSTER, audit: AUDITED, flags: "admin noscript loading stale", exclusive: true, hasNoSecrets: true,
      docs: "server 1.0.0" }),
];

function debug(client: ConnectedClient, request: RequestArguments): void {
  if (!client.port.settings.debugCommands) return client.replyError(REFUSED);
  const word = request.word(1);
  const found = SUBCOMMANDS.find(({ name, arity }) => name === word && hasArity(request, arity));
  if (found !== undefined) found.handler(client, request);
  else client.replyError(unknownForm(request, "DEBUG"));
}

function protocol(client: ConnectedClient, request: RequestArguments): void {
  const reply = protocolSample(request.word(2), client.session.version);
  if (reply === null) {
    client.replyError(`ERR Wrong protocol type name. Please use one of the following: ${SAMPLE_NAMES.join("|")}`);
    return;
  }
  client.begin().encoded(reply);
  client.end();
}

function reload(client: ConnectedClient): void {
  client.coordinator.status.maintain("flush", whenDone(replyWhenDone(client)), 0);
}

function sleep(client: ConnectedClient, request: RequestArguments): void {
  const seconds = Number(request.text(2));
  if (!(seconds >= 0 && seconds <= SLEEP_SECONDS_MAX))
    return client.replyError(`ERR the seconds are 0 to ${SLEEP_SECONDS_MAX}`);
  const slot = client.defer();
  client.port.clock.after(seconds * 1000, () => client.answer(slot, (reply) => reply.ok()));
}

function setActiveExpire(client: ConnectedClient, request: RequestArguments): void {
  if (request.integer(2) === null) client.replyError(NOT_AN_INTEGER);
  else client.replyOk();
}

/** DEBUG: for tests of clients, and only where the setting `debugCommands` allows it. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED, CLUSTER } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry, replyHelp, subcommand, type Subcommand } from "../../command-api/command-table.ts";
import { NOT_AN_INTEGER, unknownForm } from "../../command-api/texts.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { hasArity } from "../../../keys/command.ts";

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
  replyOutcome(client, client.coordinator.status.maintain("flush"));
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

// One reply of each type of RESP (DEBUG PROTOCOL), with Redis's content, so that client libraries can test their
// parsers.

const THREE = ":0\r\n:1\r\n:2\r\n";
const AFTER_ATTRIBUTE = "$39\r\nSome real reply following the attribute\r\n";
const AFTER_PUSH = "$40\r\nSome real reply following the push reply\r\n";
const LARGE = "1234567999999999999999999999999999999";

/** RESP2 has fewer types, so some become others there. */
const SAMPLES: Readonly<Record<string, readonly [resp2: string, resp3: string]>> = {
  string: ["$11\r\nHello World\r\n", "$11\r\nHello World\r\n"],
  integer: [":12345\r\n", ":12345\r\n"],
  double: ["$5\r\n3.141\r\n", ",3.141\r\n"],
  bignum: [`$37\r\n${LARGE}\r\n`, `(${LARGE}\r\n`],
  null: ["$-1\r\n", "_\r\n"],
  array: [`*3\r\n${THREE}`, `*3\r\n${THREE}`],
  set: [`*3\r\n${THREE}`, `~3\r\n${THREE}`],
  map: ["*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n", "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n"],
  attrib: [AFTER_ATTRIBUTE, `|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n${AFTER_ATTRIBUTE}`],
  push: ["-ERR RESP2 is not supported by this command\r\n", `>2\r\n$16\r\nserver-cpu-usage\r\n:42\r\n${AFTER_PUSH}`],
  verbatim: ["$25\r\nThis is a verbatim\nstring\r\n", "=29\r\ntxt:This is a verbatim\nstring\r\n"],
  true: [":1\r\n", "#t\r\n"],
  false: [":0\r\n", "#f\r\n"],
};

const SAMPLE_NAMES: readonly string[] = Object.keys(SAMPLES);

/** The encoded reply; null: there is no type of this name. */
function protocolSample(name: string, version: 2 | 3): Uint8Array | null {
  const sample = Object.hasOwn(SAMPLES, name) ? SAMPLES[name] : undefined;
  return sample === undefined ? null : utf8(sample[version === 2 ? 0 : 1]);
}

/**
 * FUNCTION and SCRIPT on a node without scripts. Clients and test suites flush libraries and caches before they begin,
 * so flushing succeeds. Loading a script is refused.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { ConnectedClient } from "../command-client.ts";
import type { CommandEntry, CommandHandler } from "../command-table.ts";
import { containerCommand, subcommand } from "./kit/subcommands.ts";
import { reply } from "./kit/replies.ts";

const NO_SCRIPTS = "ERR scripts are not supported";
const NOT_BUSY = "NOTBUSY No scripts in execution right now.";
const FUNCTION_FLUSH = "ERR FUNCTION FLUSH only supports SYNC|ASYNC option";
const SCRIPT_FLUSH = "ERR SCRIPT FLUSH only support SYNC|ASYNC option";
const refuse: CommandHandler = (client) => client.replyError(NO_SCRIPTS);
const replyNotBusy: CommandHandler = (client) => client.replyError(NOT_BUSY);

export const SCRIPTING_COMMANDS: readonly CommandEntry[] = [
  containerCommand("function", "No libraries of functions, and none can be loaded", [
    subcommand("flush", -2, "[ASYNC|SYNC]", "Accepted: there are none.", flush(FUNCTION_FLUSH)),
    subcommand("list", -2, "[LIBRARYNAME pattern] [WITHCODE]", "None.", (client) => reply(client, [])),
    subcommand("kill", 2, "", "Nothing runs.", replyNotBusy),
    subcommand("load", -3, "[REPLACE] <code>", "Refused.", refuse),
    subcommand("restore", -3, "<dump>", "Refused.", refuse),
  ]),
  containerCommand("script", "No scripts, and none can be loaded", [
    subcommand("flush", -2, "[ASYNC|SYNC]", "Accepted: there are none.", flush(SCRIPT_FLUSH)),
    subcommand("exists", -3, "<sha1> [<sha1> ...]", "0 for each.", exists),
    subcommand("kill", 2, "", "Nothing runs.", replyNotBusy),
    subcommand("load", 3, "<script>", "Refused.", refuse),
  ]),
];

function flush(refusal: string): CommandHandler {
  return (client, request) => {
    const isKnown = request.count === 2 || (request.count === 3 && ["async", "sync"].includes(request.word(2)));
    if (isKnown) client.replyOk();
    else client.replyError(refusal);
  };
}

function exists(client: ConnectedClient, request: RequestArguments): void {
  reply(client, new Array<number>(request.count - 2).fill(0));
}

/** Commands on several keys, and on keys without their values. */
import { CommandType } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { ALL_KEYS, type KeyCommand, readCommand, writeCommand } from "../../command/command-table.ts";
import { GatherArray, GatherCount, GatherOk } from "./gather.ts";
import { ReplyShape } from "../../command/reply-shape.ts";
import { wrongArity } from "../../command/texts.ts";

export const KEY_COMMANDS: readonly KeyCommand[] = [
  readCommand("mget", -2, "The values of several keys", mget, ALL_KEYS),
  writeCommand("mset", -3, "Sets several keys", mset, [1, -1, 2]),
  writeCommand("del", -2, "Removes keys", remove, ALL_KEYS),
  writeCommand("unlink", -2, "Removes keys", remove, ALL_KEYS),
  readCommand("exists", -2, "Counts the keys that exist", exists, ALL_KEYS),
  readCommand("touch", -2, "Counts the keys that exist", exists, ALL_KEYS),
  readCommand("type", 2, "The type of a key", (client, request) => client.read(request, 1, ReplyShape.type)),
];

function mget(client: CommandClient, request: RequestArguments): void {
  new GatherArray(client, request.count - 1).read(request, false);
}

function mset(client: CommandClient, request: RequestArguments): void {
  if (request.count % 2 === 0) return client.replyError(wrongArity("mset"));
  new GatherOk(client, (request.count - 1) / 2).change(request, CommandType.put);
}

function remove(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) {
    client.write(CommandType.delete, 0, request, 1, 0, 0, ReplyShape.plain);
    return;
  }
  new GatherCount(client, request.count - 1).change(request, CommandType.delete);
}

function exists(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) {
    client.read(request, 1, ReplyShape.flag);
    return;
  }
  new GatherCount(client, request.count - 1).read(request, true);
}

/** Commands on several keys, and on keys without their values. They are not atomic across shards. */
import { NO_BYTES, Write } from "../../cluster/write.ts";
import { CommandType } from "../../record/command-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { ArgumentRange } from "../argument-range.ts";
import type { CommandClient } from "../command-client.ts";
import { ALL_KEYS, type KeyCommand, readCommand, writeCommand } from "../command-table.ts";
import { GatherArray, GatherCount, GatherOk } from "./kit/gather.ts";
import { ReplyShape } from "../reply-shape.ts";
import { wrongArity } from "../texts.ts";

const KEY = new ArgumentRange();
const VALUE = new ArgumentRange();
const WRITE = new Write();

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
  const gather = new GatherArray(client, request.count - 1);
  gather.run((place) => client.readFor(request, place + 1, false, gather, place));
}

function mset(client: CommandClient, request: RequestArguments): void {
  if (request.count % 2 === 0) return client.replyError(wrongArity("mset"));
  const gather = new GatherOk(client, (request.count - 1) / 2);
  gather.run((place) => {
    const write = WRITE.set(CommandType.put, KEY.point(request, 1 + 2 * place), VALUE.point(request, 2 + 2 * place));
    client.writeFor(write, gather, place);
  });
}

function remove(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) {
    client.write(CommandType.delete, 0, request, 1, 0, 0, ReplyShape.plain);
    return;
  }
  const gather = new GatherCount(client, request.count - 1);
  gather.run((place) =>
    client.writeFor(WRITE.set(CommandType.delete, KEY.point(request, place + 1), NO_BYTES), gather, place),
  );
}

function exists(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) {
    client.read(request, 1, ReplyShape.flag);
    return;
  }
  const gather = new GatherCount(client, request.count - 1);
  gather.run((place) => client.readFor(request, place + 1, true, gather, place));
}

/** Commands on several keys, and on keys without their values. */
import { CommandType } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys, READ_KEYS } from "../../command-api/command-rights.ts";
import type { CommandClient } from "../../command-api/command-client.ts";
import { ALL_KEYS, keyCommand, type KeyCommand } from "../../command-api/command-table.ts";
import { GatherArray, GatherCount, GatherOk } from "./gather.ts";
import { ReplyShape } from "../../command-api/reply-shape.ts";
import { wrongArity } from "../../command-api/texts.ts";

// biome-ignore format: a table
export const KEY_COMMANDS: readonly KeyCommand[] = [
  keyCommand("mget <key> [<key> ...]", -2, "The values of several keys", mget,
    { rights: READ_KEYS, flags: "readonly fast @string", keys: ALL_KEYS, docs: "string 1.0.0 O(N)",
      tips: "request_policy:multi_shard" }),
  keyCommand("mset <key> <value> [<key> <value> ...]", -3, "Sets several keys", mset,
    { rights: onKeys("put"), flags: "write denyoom @string", keys: [1, -1, 2], docs: "string 1.0.1 O(N)",
      keySpecs: "OW update", tips: "request_policy:multi_shard response_policy:all_succeeded" }),
  keyCommand("del <key> [<key> ...]", -2, "Removes keys", remove,
    { rights: onKeys("delete"), flags: "write @keyspace", keys: ALL_KEYS, docs: "generic 1.0.0 O(N)",
      keySpecs: "RM delete", tips: "request_policy:multi_shard response_policy:agg_sum" }),
  keyCommand("unlink <key> [<key> ...]", -2, "Removes keys", remove,
    { rights: onKeys("delete"), flags: "write fast @keyspace", keys: ALL_KEYS, docs: "generic 4.0.0 O(1)",
      keySpecs: "RM delete", tips: "request_policy:multi_shard response_policy:agg_sum" }),
  keyCommand("exists <key> [<key> ...]", -2, "Counts the keys that exist", exists,
    { rights: READ_KEYS, flags: "readonly fast @keyspace", keys: ALL_KEYS, docs: "generic 1.0.0 O(N)", keySpecs: "RO",
      tips: "request_policy:multi_shard response_policy:agg_sum" }),
  keyCommand("touch <key> [<key> ...]", -2, "Counts the keys that exist", exists,
    { rights: READ_KEYS, flags: "readonly fast @keyspace", keys: ALL_KEYS, docs: "generic 3.2.1 O(N)", keySpecs: "RO",
      tips: "request_policy:multi_shard response_policy:agg_sum" }),
  keyCommand("type <key>", 2, "The type of a key", (client, request) => client.read(request, 1, ReplyShape.type),
    { rights: READ_KEYS, flags: "readonly fast @keyspace", docs: "generic 1.0.0 O(1)", keySpecs: "RO" }),
];

function mget(client: CommandClient, request: RequestArguments): void {
  new GatherArray(client, request.count - 1).read(request, false);
}

function mset(client: CommandClient, request: RequestArguments): void {
  if (request.count % 2 === 0) return client.replyError(wrongArity("mset"));
  new GatherOk(client, (request.count - 1) / 2).change(request, CommandType.put);
}

function remove(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) return client.write(CommandType.delete, 0, request, 1, 0, 0, ReplyShape.plain);
  new GatherCount(client, request.count - 1).change(request, CommandType.delete);
}

function exists(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) return client.read(request, 1, ReplyShape.flag);
  new GatherCount(client, request.count - 1).read(request, true);
}

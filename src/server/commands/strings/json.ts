/** The commands on strings that hold JSON: JGET, and those of RedisJSON. keys/json/documents.ts has their functions. */
import { conditionOfSet, pathReader } from "../../../keys/json/documents.ts";
import { CommandType, MODIFIER_KEEPTTL } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { CommandClient } from "../../command-api/command-client.ts";
import { READ_KEYS } from "../../command-api/command-rights.ts";
import { keyCommand, type KeyCommand } from "../../command-api/command-table.ts";
import { ReplyShape } from "../../command-api/reply-shape.ts";
import { replyFailure, rowCommand, rowHandler } from "../../command-api/row-command.ts";
import { GatherValues } from "../keys/gather.ts";

const setPath = rowHandler("json.set");

// biome-ignore format: a table
export const JSON_COMMANDS: readonly KeyCommand[] = [
  rowCommand("jget", "A field of a JSON value, by path: name, address.city, tags[0]", { flags: "readonly fast" }),
  rowCommand("json.set", "Sets a JSON value, or the parts of it that a path matches", { flags: "write denyoom" }, set),
  rowCommand("json.get", "The parts of a JSON value that the paths match", { flags: "readonly" }),
  rowCommand("json.del", "Removes the parts of a JSON value that a path matches", { flags: "write" }),
  rowCommand("json.del", "Removes the parts of a JSON value that a path matches", { alias: "json.forget", flags: "write" }),
  rowCommand("json.numincrby", "Adds to the numbers that a path matches", { flags: "write denyoom" },
    rowHandler("json.numincrby", ReplyShape.numbers)),
  rowCommand("json.arrappend", "Appends values to the arrays that a path matches", { flags: "write denyoom" }),
  keyCommand("json.mget <key> [<key> ...] <path>", -3, "The matches of a path in several JSON values", getMany,
    { rights: READ_KEYS, flags: "readonly", keys: [1, -2, 1] }),
];

/** A whole document is a SET with KEEPTTL, which needs neither the old value nor a feature. */
function set(client: CommandClient, request: RequestArguments): void {
  if (request.byteCount(2) !== 1 || !"$.".includes(request.text(2))) return setPath(client, request);
  const condition = conditionOfSet(request);
  if (typeof condition !== "number") replyFailure(client, condition);
  else client.write(CommandType.conditionalPut, condition | MODIFIER_KEEPTTL, request, 1, 3, 0, ReplyShape.plain);
}

/** A value that is no JSON, or that lacks a legacy path, is answered like an absent key. */
function getMany(client: CommandClient, request: RequestArguments): void {
  const read = pathReader(request.text(request.count - 1));
  if (typeof read !== "function") return replyFailure(client, read);
  const gather = new GatherValues(client, request.count - 2, (reply, values) => {
    reply.array(values.length);
    // An answer can be longer than its value, so the answers have their own limit.
    let bytesLeft = client.limits.outputBytesMax;
    for (const value of values) {
      const result = bytesLeft < 0 ? null : read(value);
      if (result === null) reply.error("ERR the answers are too long together: ask for fewer keys at once");
      else if (result.kind === "error" && result.code === "TOO_LARGE") reply.error(`ERR ${result.message}`);
      else if (result.kind !== "bytes") reply.nil();
      else {
        reply.bulk(result.bytes);
        bytesLeft -= result.bytes.length;
      }
    }
  });
  gather.read(request, false);
}

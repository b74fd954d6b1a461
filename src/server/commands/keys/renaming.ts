/** RENAME, RENAMENX, COPY, MOVE, MSETNX: commands on several keys that are small transactions. */
import { equalBytes } from "../../../core/bytes/bytes.ts";
import { CommandType, MODIFIER_NX } from "../../../record/command-format.ts";
import { type TransactionOperation, TRANSACTION_OPERATIONS_MAX } from "../../../record/transaction-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys } from "../../command-api/command-rights.ts";
import type { CommandClient } from "../../command-api/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command-api/command-table.ts";
import { ReplyShape } from "../../command-api/reply-shape.ts";
import { manyKeysAtOnce, NOT_AN_INTEGER, SYNTAX, wrongArity, NO_SUCH_DATABASE } from "../../command-api/texts.ts";
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";

// biome-ignore format: a table
export const RENAMING_COMMANDS: readonly KeyCommand[] = [
  keyCommand("rename <key> <new-key>", 3, "Gives a key another name", (client, request) => rename(client, request, 0),
    { rights: onKeys("rename"), flags: "write @keyspace", keys: [1, 2, 1], docs: "generic 1.0.0 O(1)",
      keySpecs: "RW access delete; OW update" }),
  keyCommand("renamenx <key> <new-key>", 3, "Gives a key another name, if that name is free",
    (client, request) => rename(client, request, MODIFIER_NX),
    { rights: onKeys("rename"), flags: "write fast @keyspace", keys: [1, 2, 1], docs: "generic 1.0.0 O(1)",
      keySpecs: "RW access delete; OW insert" }),
  keyCommand("copy <key> <destination> [DB <number>] [REPLACE]", -3, "Copies a key", copy,
    { rights: { kind: "copy" }, flags: "write denyoom @keyspace", keys: [1, 2, 1], docs: "generic 6.2.0 O(N)",
      keySpecs: "RO access; OW update" }),
  keyCommand("move <key> <number>", 3, "Moves a key to another database", move,
    { rights: { kind: "move" }, flags: "write fast @keyspace", docs: "generic 1.0.0 O(1)" }),
  keyCommand("msetnx <key> <value> [<key> <value> ...]", -3, "Sets several keys, if none of them is there",
    setAllAbsent,
    { rights: onKeys("put"), flags: "write denyoom @string", keys: [1, -1, 2], docs: "string 1.0.1 O(N)",
      keySpecs: "OW insert", tips: "request_policy:multi_shard response_policy:agg_min" }),
];

const SAME_OBJECT = "ERR source and destination objects are the same";

function rename(client: CommandClient, request: RequestArguments, modifiers: number): void {
  transfer(client, { type: CommandType.rename, modifiers, key: request.copy(1), value: request.copy(2) });
}

function copy(client: CommandClient, request: RequestArguments): void {
  let modifiers = MODIFIER_NX;
  let database = client.bucketName;
  for (let i = 3; i < request.count; i++) {
    const option = request.word(i);
    if (option === "replace") modifiers = 0;
    else if (option === "db" && i + 1 < request.count) {
      i += 1;
      const asked = databaseAt(client, request, i);
      if (asked === null) return;
      database = asked;
    } else return client.replyError(SYNTAX);
  }
  const [key, value] = [request.copy(1), request.copy(2)];
  if (database !== client.bucketName)
    transfer(client, { type: CommandType.copy, modifiers, key, value, toBucket: database });
  else if (equalBytes(key, value)) client.replyError(SAME_OBJECT);
  else transfer(client, { type: CommandType.copy, modifiers, key, value });
}

function move(client: CommandClient, request: RequestArguments): void {
  const toBucket = databaseAt(client, request, 2);
  if (toBucket === null) return;
  if (toBucket === client.bucketName) return client.replyError(SAME_OBJECT);
  const key = request.copy(1);
  transfer(client, { type: CommandType.rename, modifiers: MODIFIER_NX, key, value: key, toBucket });
}

/** The name of the bucket with this number. Returns null after replying with an error. */
function databaseAt(client: CommandClient, request: RequestArguments, index: number): string | null {
  const number = request.integer(index);
  if (number === null) client.replyError(NOT_AN_INTEGER);
  else if (number < 0n || number >= NUMBERED_BUCKETS.length) client.replyError(NO_SUCH_DATABASE);
  else if (client.numberedBucket !== undefined) return client.numberedBucket(String(number));
  else if (String(number) === client.bucketName) return client.bucketName;
  else client.replyError("ERR a script cannot copy or move a key to another database");
  return null;
}

function transfer(
  client: CommandClient,
  fields: Omit<Extract<TransactionOperation, { kind: "write" }>, "kind" | "expiryMs">,
): void {
  client.transact({ conditions: [], operations: [{ kind: "write", expiryMs: 0, ...fields }] }, ReplyShape.only);
}

function setAllAbsent(client: CommandClient, request: RequestArguments): void {
  if (request.count % 2 === 0) return client.replyError(wrongArity("msetnx"));
  const pairCount = (request.count - 1) / 2;
  if (pairCount > TRANSACTION_OPERATIONS_MAX && client.portions().areWhole)
    return client.replyError(manyKeysAtOnce("msetnx"));
  const conditions = [];
  const operations: TransactionOperation[] = [];
  for (let i = 1; i < request.count; i += 2) {
    const key = request.copy(i);
    conditions.push({ kind: "absent", key } as const);
    const value = request.copy(i + 1);
    operations.push({ kind: "write", type: CommandType.put, modifiers: 0, key, value, expiryMs: 0 });
  }
  client.transact({ conditions, operations, isBulk: true }, ReplyShape.allOrNone);
}

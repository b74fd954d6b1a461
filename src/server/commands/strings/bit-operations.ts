/** BITOP: combines the bits of several values in one shard, atomically. */
import { Feature } from "../../../cluster/api/features.ts";
import { BitCombination, encodeCombinedBits } from "../../../record/strings/bit-combination-format.ts";
import { CommandType } from "../../../record/command-format.ts";
import { TRANSACTION_OPERATIONS_MAX } from "../../../record/transaction-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys } from "../../access/command-rights.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { ReplyShape } from "../../command/reply-shape.ts";
import { manyKeysAtOnce, NOT_AGREED, SYNTAX } from "../../command/texts.ts";

// biome-ignore format: a table
export const BIT_OPERATION_COMMANDS: readonly KeyCommand[] = [
  keyCommand("bitop AND|OR|XOR|NOT <destination> <key> [<key> ...]", -4, "Combines the bits of values into another one",
    bitOperation,
    { rights: onKeys("combineBits"), flags: "denyoom write @bitmap", keys: [2, -1, 1], docs: "bitmap 2.6.0 O(N)",
      keySpecs: "OW update; RO access" }),
];

const COMBINATIONS: ReadonlyMap<string, BitCombination> = new Map(Object.entries(BitCombination));

function bitOperation(client: CommandClient, request: RequestArguments): void {
  const combination = COMBINATIONS.get(request.word(1));
  if (combination === undefined) return client.replyError(SYNTAX);
  if (combination === BitCombination.not && request.count !== 4) {
    return client.replyError("ERR BITOP NOT must be called with a single source key.");
  }
  if (!client.isAgreed(Feature.bitOperations)) return client.replyError(NOT_AGREED);
  if (request.count - 3 > TRANSACTION_OPERATIONS_MAX) return client.replyError(manyKeysAtOnce("bitop"));
  const keys: Uint8Array[] = [];
  for (let i = 3; i < request.count; i++) keys.push(request.copy(i));
  const value = encodeCombinedBits({ combination, keys });
  const { combineBits: type } = CommandType;
  const operation = { kind: "write", type, modifiers: 0, key: request.copy(2), value, expiryMs: 0 } as const;
  client.transact({ conditions: [], operations: [operation] }, ReplyShape.only);
}

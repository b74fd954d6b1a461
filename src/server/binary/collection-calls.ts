/** Commands on one collection as the generic operation `call` (calls.ts), whose arguments lack the key. */
import { byteString } from "../../core/bytes/bytes.ts";
import { type CollectionCommand, keyPositions } from "../../keys/collections/command.ts";
import { COLLECTION_COMMANDS, isWrite, nameOf, rightsOf } from "../../keys/collections/commands.ts";
import { readWithoutCollection } from "../../keys/collections/reading.ts";
import { SORT_COMMANDS } from "../../keys/collections/sort.ts";
import { logTypeOf } from "../../keys/collections/writes.ts";
import { type NamedRow, writeRow } from "../../keys/command-table.ts";
import { hasArity, invalid } from "../../keys/command.ts";
import type { Query } from "../../keys/query.ts";
import { encodeArgs } from "../../record/collections/call-format.ts";
import { errorResult, type ErrorResult } from "../../record/result.ts";
import { Right } from "../../record/system/access-format.ts";

const NOT_ONE_KEY = invalid("the arguments are invalid or name further keys; commands on several keys need RESP");

/** By names like "hset" and "xgroup create". The patterns of SORT name further keys. */
export const COLLECTION_CALLS = new Map(
  COLLECTION_COMMANDS.filter((row) => !SORT_COMMANDS.includes(row)).map((row) => {
    const rights = rightsOf(row) | (row.showsContents === undefined ? 0 : Right.read);
    const named = { ...(isWrite(row) ? writeRow(logTypeOf(row, 1)) : { place: "shard" }), rights } as NamedRow;
    return [nameOf(row).replace("|", " "), { row, named }];
  }),
);

/** As `parsedCall`. The key goes where the command expects it: first, after a count, or before the id of a stream. */
export function parseCollectionCall(
  row: CollectionCommand,
  key: Uint8Array,
  given: readonly Uint8Array[],
  valueBytesMax: number,
): Uint8Array | Query | ErrorResult {
  if (given.reduce((sum, { length }) => sum + 4 + length, key.length) > valueBytesMax) return tooLong(valueBytesMax);
  const name = nameOf(row);
  const words = [name, ...name.split("|").slice(1), ...given.map((one) => byteString(one))];
  if (!hasArity({ count: words.length + 1 }, row.arity))
    return invalid(`wrong number of arguments; the syntax is ${row.syntax.replace("|", " ")}`);
  for (const at of [1, 2, words.length - 1]) {
    const args = words.toSpliced(at, 0, byteString(key));
    const positions = keyPositions(row, args);
    if (positions.length !== 1 || positions[0] !== at) continue;
    const logged = row.beforeLog?.(args) ?? args;
    if ("code" in logged) return logged;
    const encoded = encodeArgs(row.number, logged);
    if (logged !== args && encoded.length > valueBytesMax) return tooLong(valueBytesMax);
    return isWrite(row)
      ? encoded
      : { encoded, run: (value) => readWithoutCollection(value, { row, args }, valueBytesMax) };
  }
  return NOT_ONE_KEY;
}

function tooLong(valueBytesMax: number): ErrorResult {
  return errorResult("TOO_LARGE", `the arguments together are longer than ${valueBytesMax} bytes`);
}

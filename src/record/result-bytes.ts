/** The size of a result, as accounts count it (core/memory-pool.ts). Any thread. */
import { unreachable } from "../core/assert.ts";
import { replyBytes } from "./collections/reply-format.ts";
import { type Result, ValueInPlace } from "./result.ts";

/** An entry of a page takes about this much besides its key and value. */
const ENTRY_BYTES = 16;

export function resultBytes(result: Result): number {
  switch (result.kind) {
    case "version":
    case "stamped":
      return result instanceof ValueInPlace ? result.valueBytes : result.value.length;
    case "bytes":
      return result.bytes.length;
    case "reply":
      return replyBytes(result.reply);
    case "page":
      return result.keys.reduce((sum, key) => sum + key.length, 0);
    case "entries":
      return result.entries.reduce((sum, { key, value }) => sum + ENTRY_BYTES + key.length + value.length, 0);
    case "results":
      return result.results.reduce((sum, one) => sum + resultBytes(one), 0);
    case "written":
      return resultBytes(result.result);
    case "ok":
    case "nil":
    case "integer":
    case "error":
      return 0;
    default:
      return unreachable(result);
  }
}

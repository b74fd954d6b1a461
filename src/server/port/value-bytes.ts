/** The sizes of values in results and messages, by which the work for a client is measured. */
import { replyBytes } from "../../record/collections/reply-format.ts";
import type { Result } from "../../record/result.ts";

/** The bytes of the values in a result. */
export function valueBytesOf(result: Result): number {
  if (result.kind === "written") return valueBytesOf(result.result);
  if (result.kind === "results") return result.results.reduce((total, one) => total + valueBytesOf(one), 0);
  if (result.kind === "version" || result.kind === "stamped") return result.type === undefined ? result.valueBytes : 0;
  if (result.kind === "reply") return replyBytes(result.reply);
  return result.kind === "bytes" ? result.bytes.length : 0;
}

/** The length of all keys and values in a message. */
export function bytesIn(part: unknown): number {
  if (typeof part !== "object" || part === null) return 0;
  if (part instanceof Uint8Array) return part.length;
  return Object.values(part).reduce((total: number, inner) => total + bytesIn(inner), 0);
}

/**
 * Reads of a shard's indexes. A query travels as JSON. Its result is `bytes` with a MessagePack value of the type in
 * `IndexAnswers`, or an error. Any thread.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { text } from "../core/bytes/bytes.ts";
import type { Field } from "../core/bytes/message-fields.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import { isRecord } from "../indexing/definition.ts";
import type { IndexAnswer, IndexAnswers, IndexQuery } from "../indexing/index-reads.ts";
import { type ErrorResult, errorResult, type Result } from "../record/result.ts";

const ENCODER = new Encoder();
const DECODER = new Decoder();

/** Queries and answers come from members, so they are trusted to have their types. */
export const INDEX_QUERY: Field<IndexQuery> = {
  write: (query, into) => into.text(JSON.stringify(query)),
  read(from) {
    const query = parseIfJson(text(from.blob()));
    if (!isRecord(query)) throw from.invalid("a query of indexes that is no JSON object");
    return query as IndexQuery;
  },
};

export function encodeIndexAnswer(answer: IndexAnswers[keyof IndexAnswers]): Result {
  return { kind: "bytes", bytes: ENCODER.encode(answer) };
}

/** The answer owns its bytes. */
export function decodeIndexAnswer<Query extends IndexQuery>(result: Result): IndexAnswer<Query> | ErrorResult {
  if (result.kind === "error") return result;
  if (result.kind !== "bytes") return errorResult("PROTOCOL", `a read of indexes was answered with ${result.kind}`);
  return DECODER.decode(new Uint8Array(result.bytes)) as IndexAnswer<Query>;
}

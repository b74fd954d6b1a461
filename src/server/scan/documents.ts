/**
 * SCAN for RedisJSON's type. A document is an ordinary string, so the scan lists strings and keeps those that begin
 * like a JSON object or array. Main thread only.
 */
import { type Waiter, waiterOf } from "../../cluster/api/request.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { OPEN_BRACE, OPEN_BRACKET, skipSpace } from "../../core/bytes/json-text.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { awaited, gather, type Waiting } from "../../core/waiting.ts";
import { NAMED_ROWS } from "../../keys/command-table.ts";
import { ANY_VALUE_BYTES, finishQuery, parseCall, type Query, WordList } from "../../keys/query.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { ConnectedClient } from "../command-api/command-client.ts";

/** In lower case, as the options of SCAN have it. */
export const DOCUMENT_TYPE = "rejson-rl";

/** A short value is sent whole, so only this many are read at once. */
const KEYS_AT_ONCE = 32;
const START = parseCall(NAMED_ROWS.get("getrange")!, new WordList([utf8("0"), utf8("63")]), ANY_VALUE_BYTES) as Query;

export function isDocument(value: Uint8Array): boolean {
  return [OPEN_BRACE, OPEN_BRACKET].includes(value[skipSpace(value, 0)]!);
}

/** Throws the error of a read. */
export function* documentsAmong(client: ConnectedClient, keys: readonly Uint8Array[]): Waiting<Uint8Array[]> {
  const { coordinator, session } = client;
  const { bucket, ordering } = session;
  const documents: Uint8Array[] = [];
  for (let first = 0; first < keys.length && !client.isGone; first += KEYS_AT_ONCE) {
    const some = keys.slice(first, first + KEYS_AT_ONCE);
    const ask = (at: number, answer: (outcome: boolean | EnvelopeError) => void): void => {
      const waiter: Waiter = waiterOf((read) => answer(outcomeOf(finishQuery(START, read))));
      coordinator.keysOf(bucket).read(ordering, bucket, rangeOf(some[at]!), false, waiter, 0, START.encoded);
    };
    const outcomes = yield* awaited<(boolean | EnvelopeError)[]>((done) => {
      gather(some.length, ask, done);
      coordinator.clients.executeReads();
    });
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome instanceof EnvelopeError) throw outcome;
      if (outcome) documents.push(some[at]!);
    }
  }
  return documents;
}

/** The key may have become a collection since it was listed. */
function outcomeOf(start: Result): boolean | EnvelopeError {
  if (start.kind === "error" && start.code !== "WRONGTYPE") return new EnvelopeError(start.code, start.message);
  return start.kind === "bytes" && isDocument(start.bytes);
}

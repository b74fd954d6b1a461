/** The requests of the binary protocol about indexes, and its queries. Main thread only. */
import { unreachable } from "../../../core/assert.ts";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { stampOfNumber } from "../../../core/stamp.ts";
import { runCatching, type Waiting } from "../../../core/waiting.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import {
  type AggregateFunction,
  FIND_REQUESTS,
  type FindRequest,
  isOutdatedQuery,
  unpackVector,
} from "../../../wire/find-request-format.ts";
import { type AskedPart, parseParts, plainPart } from "../language/parts.ts";
import { sentOptions } from "../language/sent-options.ts";
import type { PartResult } from "../totals/totals.ts";
import { checkIndex, createIndex, dropIndex, type IndexStatus, listIndexes } from "./indexes.ts";
import { nearest } from "./nearest.ts";
import { explain, find, findSent, type SentQuery, type Totaled, totalsOf } from "./queries.ts";
import { inTransaction } from "./transaction-query.ts";
import type { Requester } from "./shard-reads.ts";
import { actorOf, bucketNameProblem, failureOf } from "../../../server/binary/bucket-requests.ts";
import { DONE, failure } from "../../../server/binary/replies.ts";
import { mayWrite } from "../../../server/binary/rights.ts";
import { handlersFor } from "../../../server/binary/module-requests.ts";

const OPTIONS_LENGTH_MAX = 1024 * 1024;
const VECTOR_BYTES_MAX = 64 * 1024;
const TEXT_FRAMING_BYTES = 5;
const UNPARSED: object = {};
const OUTDATED =
  "a query needs takesMissing, because an order keeps the values that lack its field; upgrade the client";

/** A further field of a request that has come through another port. */
export interface Unsent {
  /** The longest reply that the clients of that port accept. */
  readonly replyBytesMax?: number;
}

/** A request for totals, or for a single one: a count, the counts of the groups of a field, or an aggregate. */
export type TotalRequest = SentQuery &
  (
    | { readonly parts: string }
    | { readonly field?: string }
    | { readonly function: AggregateFunction; readonly field: string; readonly by: string | null }
  );

export const FIND_HANDLERS = handlersFor(FIND_REQUESTS, (session, id, sent, deadlineMs) => {
  const { coordinator, pending, sink, guard } = session;
  if (isOutdatedQuery(sent)) return sink.reply(id, failure("INVALID_ARGUMENT", OUTDATED));
  // The bytes of a request are valid only during this call.
  const hasBytes = "prefixes" in sent && sent.prefixes.length > 0;
  const request = hasBytes ? { ...sent, prefixes: sent.prefixes.map((one) => new Uint8Array(one)) } : sent;
  // The shard may parse the options of a page, so this thread does that only if it has to plan the page.
  const options =
    request.type === "find" ? (lengthProblem(request.options) ?? UNPARSED) : caught(() => optionsOf(request));
  if (options instanceof EnvelopeError) return sink.reply(id, failure(options.code, options.message));
  const problem = "transaction" in request ? bucketNameProblem(request.bucket) : null;
  if (problem !== null) return sink.reply(id, problem);
  const isWrite = mayWrite(request);
  const isAnswered = (): boolean => begun.isAnswered;
  const actor = actorOf({ coordinator, guard, isAnswered, pace: sink.pace }, request);
  const account = sink.readAccount.openRequest();
  const { replyBytesMax = session.replyBytesMax() }: FindRequest & Unsent = sent;
  const requester = { actor, bucket: request.bucket, account, isAbandoned: isAnswered, replyBytesMax };
  const begun =
    "transaction" in request
      ? pending.beginInTransaction(id, deadlineMs, false)
      : pending.beginOnIndexes(id, deadlineMs, isWrite, request.bucket);
  const done = (outcome: BinaryReply | EnvelopeError): void => {
    const reply = outcome instanceof EnvelopeError ? failureOf(request, outcome) : outcome;
    pending.finish(begun, reply);
  };
  const start = (awaitsWrites: boolean): void => {
    const asking = awaitsWrites ? { ...requester, awaitsWrites } : requester;
    if (request.type === "find") findSent(asking, request, done);
    else runCatching(findRequest(asking, request, options), done);
  };
  begun.stop = () => account.close();
  if ("transaction" in request) {
    const ask = (within: Requester): Waiting<BinaryReply> => findRequest(within, request, options);
    runCatching(inTransaction(session.transactions.find(request.transaction), requester, ask), done);
  } else if ("snapshot" in request) {
    const snapshot = { stamp: stampOfNumber(request.snapshot), owner: guard.sessionOwner };
    runCatching(findRequest({ ...requester, snapshot }, request, options), done);
  } else if (isWrite) start(false);
  else pending.afterWrites(request.bucket, start, "andIndexes");
});

export function* findRequest(requester: Requester, request: FindRequest, options: object): Waiting<BinaryReply> {
  switch (request.type) {
    case "createIndex":
      return indexesReply([yield* createIndex(requester, request.name, options)]);
    case "dropIndex":
      yield* dropIndex(requester, request.name);
      return DONE.sync;
    case "listIndexes":
      return indexesReply(yield* listIndexes(requester));
    case "verifyIndex":
      return { type: "indexReport", ...(yield* checkIndex(requester, request.name, "verify")) };
    case "find":
    case "findIn":
    case "findAt":
      return yield* find(requester, options);
    case "countFound":
    case "countFoundIn":
    case "countFoundAt":
    case "countFoundBy":
    case "countFoundByIn":
    case "aggregate":
    case "aggregateIn":
    case "totals":
    case "totalsIn":
    case "totalsAt": {
      const parts = partsAskedBy(request);
      const totaled = yield* totalsOf(requester, [...parts.values()], options, (request as SentQuery).begun);
      return totalReply(request, parts, totaled, requester.replyBytesMax);
    }
    case "explain":
      return { type: "document", json: utf8(JSON.stringify(yield* explain(requester, options))) };
    case "nearest":
      return { type: "neighbours", ...(yield* nearest(requester, options)) };
    default:
      return unreachable(request);
  }
}

/** The parts by their names. Throws INVALID_ARGUMENT and TOO_LARGE. */
export function partsAskedBy(request: TotalRequest): ReadonlyMap<string, AskedPart> {
  if ("parts" in request) {
    const problem = lengthProblem(request.parts);
    if (problem !== null) throw problem;
    return parseParts(request.parts);
  }
  const part =
    "function" in request
      ? plainPart(request.function, request.field, request.by)
      : plainPart("count", null, request.field ?? null);
  return new Map<string, AskedPart>().set("", part);
}

/** The reply of the request's own kind. Throws TOO_LARGE. */
export function totalReply(
  request: TotalRequest,
  asked: ReadonlyMap<string, AskedPart>,
  { parts, index }: Totaled,
  replyBytesMax = Number.POSITIVE_INFINITY,
): BinaryReply {
  if ("parts" in request) {
    const texts = parts.flatMap(({ values, results }) => results.concat(values ?? []));
    if (texts.reduce((sum, json) => sum + Buffer.byteLength(json) + TEXT_FRAMING_BYTES, 0) > replyBytesMax)
      throw new EnvelopeError(
        "TOO_LARGE",
        `the totals exceed the ${replyBytesMax} bytes of a reply; ask for fewer groups`,
      );
    return { type: "totaled", parts: Array.from(asked.keys(), (name, at) => ({ name, ...parts[at]! })), index };
  }
  const { values, results } = parts[0]!;
  if (!("function" in request))
    return values === null
      ? { type: "counted", count: Number(results[0]), index }
      : { type: "grouped", groups: values.map((value, at) => ({ value, count: Number(results[at]) })), index };
  return { type: "aggregated", ...shownTotal(parts[0]!), index };
}

/** Values and results are JSON. With `by`, `result` is null. */
export type ShownTotal = Pick<Extract<BinaryReply, { type: "aggregated" }>, "result" | "groups">;

/** JSON has no bigints, so a sum loses that mark and keeps its digits. */
export function shownTotal({ values, results }: PartResult): ShownTotal {
  const resultAt = (at: number): string => results[at]!.replace(/ ?n$/, "");
  const groups = values?.map((value, at) => ({ value, result: resultAt(at) })) ?? [];
  return { result: values === null ? resultAt(0) : null, groups };
}

/** Throws INVALID_ARGUMENT and TOO_LARGE. */
export function optionsOf(request: FindRequest): object {
  if (!("options" in request)) return {};
  const given = checkedOptions(request);
  if (request.type !== "nearest") return given;
  if (request.vector.length > VECTOR_BYTES_MAX) throw invalidArgument("the vector is longer than that of any index");
  return { ...given, field: request.field, vector: unpackVector(request.vector) };
}

/** Throws INVALID_ARGUMENT and TOO_LARGE. */
export function checkedOptions({ options, prefixes }: SentQuery): object {
  const problem = lengthProblem(options);
  if (problem !== null) throw problem;
  return sentOptions(options, prefixes);
}

function lengthProblem(options: string): EnvelopeError | null {
  if (options.length <= OPTIONS_LENGTH_MAX) return null;
  return new EnvelopeError("TOO_LARGE", `a query or definition has at most ${OPTIONS_LENGTH_MAX} characters`);
}

function indexesReply(all: readonly IndexStatus[]): BinaryReply {
  const indexes = all.map(({ definition: { prefix, ...definition }, ...status }) => {
    return { ...status, definition: JSON.stringify(definition), prefixes: prefix };
  });
  return { type: "indexes", indexes };
}

/** The requests of the binary protocol about indexes, and its queries. Main thread only. */
import { unreachable } from "../../../core/assert.ts";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { runCatching, type Waiting } from "../../../core/waiting.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import { jsonOfValue } from "../../../indexing/value-format.ts";
import {
  AGGREGATE_FUNCTIONS,
  FIND_REQUESTS,
  type FindRequest,
  isOutdatedQuery,
  unpackVector,
} from "../../../wire/find-request-format.ts";
import type { AskedAggregate, AskedTotal } from "../language/query.ts";
import { parseObject, sentOptions } from "../language/sent-options.ts";
import type { Answered } from "../run/race.ts";
import { checkIndex, createIndex, dropIndex, type IndexStatus, listIndexes } from "./indexes.ts";
import { nearest } from "./nearest.ts";
import { aggregatedOf, countedOf, explain, find, findSent, groupedOf, type SentQuery, totalOf } from "./queries.ts";
import { inTransaction } from "./transaction-query.ts";
import type { Requester } from "./shard-reads.ts";
import { actorOf, bucketNameProblem, failureOf } from "../../../server/binary/bucket-requests.ts";
import { DONE, failure } from "../../../server/binary/replies.ts";
import { mayWrite } from "../../../server/binary/rights.ts";
import { handlersFor } from "../../../server/binary/module-requests.ts";

const OPTIONS_LENGTH_MAX = 1024 * 1024;
const VECTOR_BYTES_MAX = 64 * 1024;
const UNPARSED: object = {};
const OUTDATED =
  "a query needs takesMissing, because an order keeps the values that lack its field; upgrade the client";

/** A further field of a request that has come through another port. */
export interface Unsent {
  /** The longest reply that the clients of that port accept. */
  readonly replyBytesMax?: number;
}

/** A request for a count, for the counts of the groups of a field, or for an aggregate. */
export type TotalRequest = SentQuery & ({ readonly field?: string } | AskedAggregate);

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
      return yield* find(requester, options);
    case "countFound":
    case "countFoundIn":
    case "countFoundBy":
    case "countFoundByIn":
    case "aggregate":
    case "aggregateIn": {
      const total = totalAskedBy(request);
      return totalReply(total, yield* totalOf(requester, total, options, (request as SentQuery).begun));
    }
    case "totals":
    case "totalsIn": {
      const parts = [];
      let index = null;
      for (const [name, part] of Object.entries(parseObject(request.parts, "the parts"))) {
        const [added] = AGGREGATE_FUNCTIONS.filter((one) => one in part);
        const by = typeof part.by === "string" ? part.by : null;
        const total: AskedTotal = added ? { function: added, field: part[added], by } : { function: "count", by };
        const answered = yield* totalOf(requester, total, options);
        const groups = answered.page.totals?.results() ?? [["", String(answered.page.matchCount)]];
        const values = by === null ? null : groups.map(([value]) => jsonOfValue(value));
        parts.push({ name, values, results: groups.map(([, result]) => result) });
        index = answered.index;
      }
      return { type: "totaled", parts, index };
    }
    case "explain":
      return { type: "document", json: utf8(JSON.stringify(yield* explain(requester, options))) };
    case "nearest":
      return { type: "neighbours", ...(yield* nearest(requester, options)) };
    default:
      return unreachable(request);
  }
}

export function totalAskedBy(request: TotalRequest): AskedTotal {
  if ("function" in request) return request;
  return { function: "count", by: request.field ?? null };
}

export function totalReply(total: AskedTotal, answered: Answered): BinaryReply {
  if (total.function !== "count") return { type: "aggregated", ...aggregatedOf(total, answered) };
  return total.by === null ? { type: "counted", ...countedOf(answered) } : { type: "grouped", ...groupedOf(answered) };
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

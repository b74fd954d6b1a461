/** Indexes and queries, as REST and gRPC share them. Main thread only. */
import { assert } from "../../../core/assert.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { ShownDefinition } from "../../../indexing/definition.ts";
import type { BinaryReply, ReplyIndex } from "../../../wire/binary-reply-format.ts";
import type { FindRequest } from "../../../wire/find-request-format.ts";
import { findRequest, optionsOf, type Unsent } from "./binary.ts";
import type { Caller } from "../../../server/http/calls/caller.ts";

const REPLIES = {
  createIndex: "indexes",
  dropIndex: "done",
  listIndexes: "indexes",
  verifyIndex: "indexReport",
  find: "found",
  countFound: "counted",
  countFoundBy: "grouped",
  aggregate: "aggregated",
  totals: "totaled",
  explain: "document",
  nearest: "neighbours",
} as const;

const QUERIES: readonly FindRequest["type"][] = [
  "find",
  "countFound",
  "countFoundBy",
  "aggregate",
  "totals",
  "explain",
  "nearest",
];

type Question<Type> = Omit<Extract<FindRequest, { type: Type }>, "type" | "deadlineMs" | "options" | "takesMissing"> &
  Unsent & {
    readonly options?: object;
  };

export async function askAbout<Type extends keyof typeof REPLIES>(
  caller: Caller,
  type: Type,
  { options, ...fields }: Question<Type>,
): Promise<Extract<BinaryReply, { type: (typeof REPLIES)[Type] }>> {
  const request = { type, deadlineMs: 0, takesMissing: true, ...fields, ...(options && { options: jsonOf(options) }) };
  const reply = await answer(caller, request as unknown as FindRequest);
  assert(reply.type === REPLIES[type], "each request about indexes has one kind of reply");
  return reply as Extract<BinaryReply, { type: (typeof REPLIES)[Type] }>;
}

/** Queries bring values, so they run in a session, which limits their memory. The rest is administration. */
function answer(caller: Caller, request: FindRequest): Promise<BinaryReply> {
  const { type, bucket } = request;
  if (QUERIES.includes(type)) return caller.ask(request);
  return caller.adminWith({
    shownAs: request,
    start: (actor, isAbandoned) => {
      const account = actor.coordinator.memory.open("passing");
      return findRequest({ actor, bucket, account, isAbandoned, isOverHttp: true }, request, optionsOf(request));
    },
  });
}

export function jsonOf(options: unknown): string {
  try {
    return JSON.stringify(options);
  } catch (cause) {
    if (cause instanceof RangeError) throw new EnvelopeError("TOO_LARGE", "the request is nested too deeply");
    throw cause;
  }
}

/** The status of an index, with its definition parsed. */
export function parsedIndex({ definition, ...status }: ReplyIndex) {
  const { fields, unique, separate, on }: ShownDefinition = JSON.parse(definition);
  return { ...status, fields: [...fields], unique, separate, ...(on && { on }) };
}

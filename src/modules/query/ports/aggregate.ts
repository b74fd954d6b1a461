/** Sums, minima, maxima and averages over the matches of a query, for all ports. Main thread only. */
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Aggregate } from "../../../indexing/query-types.ts";
import { jsonOfValue } from "../../../indexing/value-format.ts";
import type { AggregateFunction } from "../../../wire/find-request-format.ts";
import { fieldNamed, indexNamed } from "../plan/planner.ts";
import { answer, readingTask } from "./queries.ts";
import { performing, type Requester } from "./shard-reads.ts";

export interface AskedAggregate {
  readonly function: AggregateFunction;
  readonly field: string;
  readonly by: string | null;
}

/** Values and results are JSON. With `by`, `result` is null. Without it, there are no groups. */
export interface Aggregated {
  readonly result: string | null;
  /** In the order of their values. */
  readonly groups: readonly { readonly value: string; readonly result: string }[];
  readonly index: string | null;
}

/** Selects the documents that `countFound` counts. */
export function aggregate(requester: Requester, asked: AskedAggregate, options: object): Waiting<Aggregated> {
  return performing(requester, readingTask(requester, "find|count"), function* (bucket) {
    const aggregateOf = (): Aggregate => resolved(asked, bucket, options);
    const { page, index } = yield* answer(
      requester,
      bucket,
      { ...options, after: null },
      { counts: true, aggregateOf },
    );
    const results = page.totals!.results();
    if (asked.by === null) return { result: results[0]![1], groups: [], index };
    return { result: null, groups: results.map(([value, result]) => ({ value: jsonOfValue(value), result })), index };
  });
}

function resolved(asked: AskedAggregate, { indexes }: BucketRef, options: { readonly index?: unknown }): Aggregate {
  const named = options.index === undefined ? undefined : indexNamed(indexes, options.index);
  const field = fieldNamed(named, asked.field);
  // The bytes in a hash do not tell their type, so a field that its index lacks is read as a number only if it is
  // added.
  const isAdded = field.type === "any" && (asked.function === "sum" || asked.function === "average");
  return {
    function: asked.function,
    field: isAdded ? { ...field, type: "number" } : field,
    by: asked.by === null ? null : fieldNamed(named, asked.by),
  };
}

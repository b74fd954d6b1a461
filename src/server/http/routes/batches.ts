/** Routes for several operations at once. */
import { z } from "zod";
import { badRequest } from "../http-reply.ts";
import { LEVEL, OPERATION, operationOf, READ, RESULT, resultJson, TIMEOUT } from "../json-operations.ts";
import { OPERATIONS_MAX, operateAll } from "../calls/key-calls.ts";
import { type Route, route } from "../route.ts";

const OPERATIONS = z.array(OPERATION).meta({ maxItems: OPERATIONS_MAX });
const RESULTS = z
  .object({ results: z.array(RESULT).describe("One for each operation, in order.") })
  .meta({ id: "Results" });

export const BATCH_ROUTES: readonly Route[] = [
  route("batch", "POST /v1/buckets/{bucket}/batch", {
    summary: "Runs operations on keys of one bucket",
    access: "login",
    query: { ...READ, ...LEVEL, ...TIMEOUT },
    body: z.strictObject({
      operations: OPERATIONS,
      atomic: z.boolean().optional().describe("Makes it a transaction."),
    }),
    carriesValues: true,
    reply: RESULTS,
    handle: async ({ params: { bucket }, query, body, caller }) => {
      if (body.operations.some((operation) => (operation.bucket ?? bucket) !== bucket)) {
        throw badRequest("a batch stays within its bucket; /v1/transactions takes several");
      }
      const operations = body.operations.map(operationOf);
      const buckets = operations.map(() => bucket);
      const outcomes = await operateAll(caller, { ...query, buckets, operations, isAtomic: body.atomic === true });
      return { results: outcomes.map(resultJson) };
    },
  }),
  route("transact", "POST /v1/transactions", {
    summary: "Runs operations on any buckets as one step, if all their conditions hold",
    access: "login",
    query: TIMEOUT,
    body: z.strictObject({
      operations: OPERATIONS,
      bucket: z.string().optional().describe("For operations that name none."),
    }),
    carriesValues: true,
    reply: RESULTS,
    handle: async ({ body, caller }) => {
      const buckets = body.operations.map(({ bucket = body.bucket }, i) => {
        if (bucket === undefined) throw badRequest(`operations[${i}] names no bucket`);
        return bucket;
      });
      const outcomes = await operateAll(caller, {
        buckets,
        operations: body.operations.map(operationOf),
        isAtomic: true,
      });
      return { results: outcomes.map(resultJson) };
    },
  }),
];

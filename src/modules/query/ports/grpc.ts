/** The methods of envelopedb.proto for indexes and queries. Main thread only. */
import type * as proto from "../../../../packaging/generated/envelopedb_pb.js";
import { invalidArgument } from "../../../core/errors.ts";
import type { ReplyIndex } from "../../../wire/binary-reply-format.ts";
import { AGGREGATE_FUNCTIONS } from "../../../wire/find-request-format.ts";
import { PAGE_BYTES_MAX } from "../language/query.ts";
import { parseObject } from "../language/sent-options.ts";
import { shownTotal } from "./binary.ts";
import { askAbout, parsedIndex } from "./http-calls.ts";
import { entryMessage } from "../../../server/grpc/entry-message.ts";
import type { CallerOf, Methods } from "../../../server/grpc/database-service.ts";

type FindMethods = Pick<
  Methods,
  | "createIndex"
  | "listIndexes"
  | "dropIndex"
  | "verifyIndex"
  | "find"
  | "count"
  | "countBy"
  | "aggregate"
  | "totals"
  | "nearest"
>;

export function findMethods(callerOf: CallerOf): FindMethods {
  return {
    async createIndex({ bucket, name, fields, unique, prefixes }, context) {
      const options = { fields: fields.map(({ $typeName: _, $unknown: __, ...field }) => field), unique };
      const { indexes } = await askAbout(callerOf(context), "createIndex", { bucket, name, options, prefixes });
      return indexMessage(indexes[0]!);
    },
    async listIndexes({ bucket }, context) {
      return { indexes: (await askAbout(callerOf(context), "listIndexes", { bucket })).indexes.map(indexMessage) };
    },
    dropIndex: ({ bucket, name }, context) =>
      askAbout(callerOf(context), "dropIndex", { bucket, name }).then(() => ({})),
    async verifyIndex({ bucket, name }, context) {
      const { type: _, faultyKey, ...counts } = await askAbout(callerOf(context), "verifyIndex", { bucket, name });
      const wide = Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, BigInt(count)]));
      return {
        ok: counts.missing + counts.stale + counts.duplicates === 0,
        ...wide,
        faultyKey: faultyKey ?? undefined,
      };
    },
    async find(request, context) {
      const found = await askAbout(callerOf(context), "find", { ...queryOf(request), replyBytesMax: PAGE_BYTES_MAX });
      const { entries, cursor, previous, index, examined } = found;
      return {
        entries: entries.map(entryMessage),
        cursor: cursor ?? "",
        previous: previous ?? "",
        index: index ?? "",
        offset: request.offset,
        until: request.until,
        examined: BigInt(examined),
      };
    },
    async count(request, context) {
      const query = queryOf({ ...request, after: "", before: "", until: "" });
      const { count, index } = await askAbout(callerOf(context), "countFound", query);
      return { count: BigInt(count), index: index ?? "" };
    },
    async countBy(request, context) {
      const { field, scan } = request;
      const { groups, index } = await askAbout(callerOf(context), "countFoundBy", {
        ...filterOf(request, { scan }),
        field,
      });
      return { groups: groups.map(({ value, count }) => ({ value, count: BigInt(count) })), index: index ?? "" };
    },
    async aggregate(request, context) {
      const { field, by, scan } = request;
      const name = AGGREGATE_FUNCTIONS.find((one) => one === request.function);
      if (name === undefined) throw invalidArgument(`function is one of ${AGGREGATE_FUNCTIONS.join(", ")}`);
      const question = { ...filterOf(request, { scan }), function: name, field, by: by || null };
      const { result, groups, index } = await askAbout(callerOf(context), "aggregate", question);
      return { result: result ?? "", groups: [...groups], index: index ?? "" };
    },
    async totals(request, context) {
      const question = { ...filterOf(request, { scan: request.scan }), parts: request.parts };
      const reply = await askAbout(callerOf(context), "totals", question);
      const parts = reply.parts.map((part) => {
        const { result, groups } = shownTotal(part);
        return { name: part.name, result: result ?? "", groups: [...groups] };
      });
      return { parts, index: reply.index ?? "" };
    },
    async nearest(request, context) {
      const { field, vector, k, efSearch, keysOnly } = request;
      const filter = filterOf(request, { keysOnly, k: k || undefined, efSearch: efSearch || undefined });
      const { hits, index } = await askAbout(callerOf(context), "nearest", { ...filter, field, vector });
      return { hits: hits.map((hit) => ({ entry: entryMessage(hit), distance: hit.distance })), index };
    },
  };
}

/** An empty field stands for an option that is not given. */
function filterOf(
  { bucket, prefixes, where, index }: Pick<proto.FindRequest, "bucket" | "prefixes" | "where" | "index">,
  more: object,
) {
  const filter = { where: where === "" ? undefined : parseObject(where, "where"), index: index || undefined };
  return { bucket, prefixes, options: { ...filter, ...more } };
}

function queryOf(request: proto.FindRequest) {
  const { orderFields, reverse, includeMissing, limit, offset, after, before, until, scan, keysOnly } = request;
  if (request.orderBy !== "" && orderFields.length > 0)
    throw invalidArgument("order_by and order_fields exclude each other");
  const listed = orderFields.map((one) => ({ field: one.field, reverse: one.reverse }));
  const orderBy = listed.length > 0 ? listed : request.orderBy || undefined;
  const cursors = { after: after || undefined, before: before || undefined, until: until || undefined };
  const page = { limit: limit || undefined, ...cursors };
  return filterOf(request, { ...page, orderBy, offset, reverse, includeMissing, scan, keysOnly });
}

function indexMessage(index: ReplyIndex) {
  const { prefixes, keysRead, error, warning } = index;
  return {
    ...parsedIndex(index),
    prefixes: [...prefixes],
    keysRead: BigInt(keysRead),
    error: error ?? "",
    warning: warning ?? "",
  };
}

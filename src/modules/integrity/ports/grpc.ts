/** The methods of envelopedb.proto for heads, proofs and ledgers. Main thread only. */
import type * as proto from "../../../../packaging/generated/envelopedb_pb.js";
import { EMPTY_BYTES, text } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import type { CallerOf, Methods } from "../../../server/grpc/database-service.ts";
import { fittingParts } from "../../../server/grpc/entry-message.ts";
import type { Caller } from "../../../server/http/calls/caller.ts";
import type { RequestOf } from "../../../wire/binary-request-format.ts";
import { documentOf, ledgerOf, pagesOf } from "./http-calls.ts";

type IntegrityMethods = Pick<
  Methods,
  "getTrust" | "getRoot" | "prove" | "getLedger" | "ledgerRecords" | "ledgerBlocks"
>;

export function integrityMethods(callerOf: CallerOf): IntegrityMethods {
  return {
    getTrust: (_, context) => document(callerOf(context), { type: "trust", deadlineMs: 0 }),
    getRoot: (request, context) => document(callerOf(context), { type: "root", ...challengeOf(request) }),
    prove: (request, context) =>
      document(callerOf(context), { type: "prove", key: request.key, ...challengeOf(request) }),

    async getLedger({ bucket }, context) {
      const { records, blocks, batch, root, lastBlockHash, origins } = await ledgerOf(callerOf(context), bucket);
      const counts = { records: BigInt(records), blocks: BigInt(blocks), batch };
      return { ...counts, root, lastBlockHash: lastBlockHash ?? EMPTY_BYTES, origins: [...origins] };
    },

    async *ledgerRecords(request, context) {
      for await (const { records } of pagesOf(callerOf(context), { type: "records", ...walkOf(request) }))
        for (const part of fittingParts(records))
          yield { records: part.map((one) => ({ ...one, number: BigInt(one.number), timeMs: BigInt(one.timeMs) })) };
    },

    async *ledgerBlocks(request, context) {
      for await (const page of pagesOf(callerOf(context), { type: "blocks", ...walkOf(request) })) {
        const blocks = page.blocks.map(({ number, first, timeMs, ...block }) => {
          return { ...block, number: BigInt(number), first: BigInt(first), timeMs: BigInt(timeMs) };
        });
        yield { blocks };
      }
    },
  };
}

async function document(caller: Caller, request: RequestOf<"trust" | "root" | "prove">) {
  return { json: text(await documentOf(caller, request)) };
}

function challengeOf({ bucket, nonce, since }: proto.GetRootRequest | proto.ProveRequest) {
  return { deadlineMs: 0, bucket, nonce: nonce.length === 0 ? null : nonce, since: recordNumber("since", since) };
}

function walkOf({ bucket, start, limit, follow }: proto.LedgerRequest) {
  return { bucket, from: recordNumber("start", start), limit, follow };
}

function recordNumber(name: string, value: bigint): number {
  if (value > Number.MAX_SAFE_INTEGER) throw invalidArgument(`${name} is beyond the size of any ledger`);
  return Number(value);
}

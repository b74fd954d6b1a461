/**
 * Walks through the records or blocks of a ledger with requests of the binary protocol, and follows new ones. The
 * client and the HTTP port share it. Any runtime.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { BinaryReply, IntegrityReply } from "./binary-reply-format.ts";
import type { IntegrityRequest } from "./binary-request-format.ts";

export const LEDGER_WAIT_MS = 5_000;

export type LedgerPage = Extract<IntegrityReply, { readonly type: "records" | "blocks" }>;

export interface LedgerWalk<Type extends LedgerPage["type"]> {
  readonly type: Type;
  readonly bucket: string;
  readonly from: number;
  /** 0: no limit. */
  readonly limit: number;
  /** Waits for new items. Otherwise the walk ends with those that existed at its first page, or soon after. */
  readonly follow: boolean;
}

/** A page may be empty. `ask` rejects with the error of a request. */
export async function* ledgerPages<Type extends LedgerPage["type"]>(
  walk: LedgerWalk<Type>,
  ask: (request: IntegrityRequest) => Promise<BinaryReply>,
): AsyncGenerator<Extract<LedgerPage, { readonly type: Type }>> {
  const common = { deadlineMs: 0, bucket: walk.bucket };
  const type = walk.type === "records" ? "ledgerRecords" : "ledgerBlocks";
  let { from } = walk;
  let end = walk.limit === 0 ? Number.MAX_SAFE_INTEGER : Math.min(from + walk.limit, Number.MAX_SAFE_INTEGER);
  for (let last: LedgerPage | undefined; ; ) {
    const page = await ask({ type, ...common, from, limit: Math.max(1, end - from) });
    if ((page.type !== "records" && page.type !== "blocks") || page.type !== walk.type)
      throw new EnvelopeError("PROTOCOL", `the node answers with ${page.type}, where it should be ${walk.type}`);
    if (last !== undefined && (page.bucketId !== last.bucketId || page.size < last.size))
      throw new EnvelopeError("HISTORY_GONE", "the ledger was replaced while it was being read");
    last = page;
    const [batch, { length }] = page.type === "records" ? [1, page.records] : [page.batch, page.blocks];
    const present = Math.floor(page.size / batch);
    yield page as Extract<LedgerPage, { readonly type: Type }>;
    from += length;
    if (!walk.follow) end = Math.min(end, present);
    if (from >= end) return;
    if (from < present && length === 0) throw new EnvelopeError("PROTOCOL", "the node leaves out a part of the ledger");
    const wanted = Math.min((from + 1) * batch, Number.MAX_SAFE_INTEGER);
    if (from >= present) await ask({ type: "ledgerWait", ...common, size: wanted, waitMs: LEDGER_WAIT_MS });
  }
}

/** Heads, proofs and ledgers, as REST and gRPC share them. Main thread only. */
import { assert } from "../../../core/assert.ts";
import type { IntegrityReply } from "../../../wire/binary-reply-format.ts";
import type { RequestOf } from "../../../wire/binary-request-format.ts";
import { ledgerPages, type LedgerPage, type LedgerWalk } from "../../../wire/ledger-pages.ts";
import type { Caller } from "../../../server/http/calls/caller.ts";
import { SILENCE_MS_MAX } from "../../../server/http/calls/change-calls.ts";

/** The JSON of a trust file, a head or a proof, in UTF-8. */
export async function documentOf(caller: Caller, request: RequestOf<"trust" | "root" | "prove">): Promise<Uint8Array> {
  const reply = await caller.ask(request);
  assert(reply.type === "document", "heads and proofs are documents");
  return reply.json;
}

export async function ledgerOf(caller: Caller, bucket: string): Promise<Extract<IntegrityReply, { type: "ledger" }>> {
  const reply = await caller.ask({ type: "ledgerInfo", deadlineMs: 0, bucket });
  assert(reply.type === "ledger", "a question about a ledger is answered with it");
  return reply;
}

/** The first page may be empty. While it follows, so is one after each silence. */
export async function* pagesOf<Type extends LedgerPage["type"]>(
  caller: Caller,
  walk: LedgerWalk<Type>,
): AsyncGenerator<Extract<LedgerPage, { type: Type }>> {
  const { exchange, port } = caller;
  exchange.isEndless = walk.follow;
  let sentMs = Number.NEGATIVE_INFINITY;
  for await (const page of ledgerPages(walk, (request) => caller.ask(request))) {
    exchange.timer.end();
    const isEmpty = Object.values(page).some((field) => Array.isArray(field) && field.length === 0);
    if (isEmpty && port.clock.monotonicMs() - sentMs < SILENCE_MS_MAX) continue;
    yield page;
    sentMs = port.clock.monotonicMs();
    exchange.resultBytes = 0;
  }
}

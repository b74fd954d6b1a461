/**
 * The answer to a replica that asks, by a `membershipAsk` frame without a body, whether it is still a member of the group. The
 * leader answers with a `farewell` if it is not, otherwise it does not answer (group-members.ts).
 *
 *   u64 index of the committed configuration without this replica     u64 the leader's term
 */
import type { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { type LogIndex, logIndex, type Term, term } from "../../core/ids.ts";

export interface Farewell {
  readonly index: LogIndex;
  readonly term: Term;
}

export function encodeFarewell(farewell: Farewell, into: ByteWriter): void {
  into.u64(farewell.index);
  into.u64(farewell.term);
}

/** Throws PROTOCOL. */
export function decodeFarewell(from: ByteReader): Farewell {
  return { index: logIndex(from.u64()), term: term(from.u64()) };
}

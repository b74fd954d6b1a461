/**
 * A *mark* names the scripts whose writes a transaction commits, so that their node can find the commit in its own log
 * (cluster/group/commit-traces.ts). It is the key of the transaction's first condition, `absent`. No such key exists.
 *
 *   8 bytes   MAGIC
 *   u16       shard
 *   u64       term: no other leader proposes the transaction
 *   for each script: u64 id of its trace, u16 its place in that trace
 *
 * Little-endian. Any thread.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { getU64, viewOf } from "../../core/bytes/bytes.ts";
import type { ByteRange } from "../command-format.ts";
import { type Condition, firstAbsentKey } from "../transaction-format.ts";

const MAGIC = Uint8Array.of(0xff, 0x00, 0x9c, 0xe1, 0x6d, 0x61, 0x72, 0x6b);
const HEADER_BYTES = MAGIC.length + 10;
const TICKET_BYTES = 10;

/** A trace is bound to one term of one shard. */
export interface TraceName {
  readonly shard: number;
  readonly term: number;
  readonly id: number;
}

export interface Ticket {
  readonly id: number;
  readonly place: number;
}

export interface Mark extends Omit<TraceName, "id"> {
  readonly tickets: readonly Ticket[];
}

export function markCondition({ shard, term, tickets }: Mark): Condition {
  const into = new ByteWriter(HEADER_BYTES + TICKET_BYTES * tickets.length);
  into.raw(MAGIC);
  into.u16(shard);
  into.u64(term);
  for (const { id, place } of tickets) {
    into.u64(id);
    into.u16(place);
  }
  return { kind: "absent", key: into.written() };
}

/** The mark of an encoded transaction, or null. */
export function markIn(transaction: ByteRange): Mark | null {
  const key = firstAbsentKey(transaction);
  if (key === null || MAGIC.some((byte, at) => key[at] !== byte)) return null;
  if (key.length < HEADER_BYTES || (key.length - HEADER_BYTES) % TICKET_BYTES !== 0) return null;
  const view = viewOf(key);
  const tickets: Ticket[] = [];
  for (let at = HEADER_BYTES; at < key.length; at += TICKET_BYTES)
    tickets.push({ id: getU64(view, at), place: view.getUint16(at + 8, true) });
  return { shard: view.getUint16(MAGIC.length, true), term: getU64(view, MAGIC.length + 2), tickets };
}

/**
 * Reads of the hashes that a shard keeps for a bucket with integrity. A query is a row of a table. Its result is
 * `bytes` with a MessagePack value of the type in `IntegrityAnswers`, or an error. Any thread.
 */
import { encode } from "@msgpack/msgpack";
import { blob, flag, nullable, u32, u64, type ValueOf, variants } from "../core/bytes/message-fields.ts";
import { stampField } from "../core/stamp.ts";
import { decodePack } from "../record/decode-pack.ts";
import { type ErrorResult, errorResult, type Result } from "../record/result.ts";
import type { HashedPage } from "../record/system/compare-format.ts";
import type { StateTop } from "../record/system/prove-format.ts";
import type { BlockFields, RecordFields } from "../record/ledger/ledger-format.ts";

/** The numbers are on the wire: never reuse one. */
export const INTEGRITY_QUERY = variants(
  "kind",
  {},
  {
    /** The head at an earlier size, or at the present one. */
    ledgerHead: [1, { size: nullable(u64) }],
    /** The present head with its consistency from the size `since` (0: none), and the record of a key, or NO_KEY. */
    ledgerProof: [2, { key: nullable(blob), since: u64 }],
    /** At most `count` records. A page ends early when it is long, but it has one record if there is any. */
    ledgerRecords: [3, { from: u64, count: u32, withValues: flag }],
    /** At most `count` complete blocks. */
    ledgerBlocks: [4, { from: u64, count: u32 }],
    /** The head that this replica had at the `prove` with this stamp, if it remembers one. */
    stateHead: [10, { stamp: stampField }],
    /** The state bucket of the read, or all that the shard has settings of if the read's bucket is 0. */
    stateStatus: [11, {}],
    /** The hashes of the `hashPage` with this id in this entry, or null if this replica does not know them. */
    hashedPage: [20, { index: u64, id: u64 }],
    /** The ids of the state buckets that are ready and `isChanged`. */
    changedStates: [21, {}],
  },
);

export type IntegrityQuery = ValueOf<typeof INTEGRITY_QUERY>;

export interface LedgerTop {
  readonly size: number;
  readonly root: Uint8Array;
  /** A replica that has applied this entry has at least `size` records. */
  readonly index: number;
}

export interface LedgerRecord extends RecordFields {
  readonly number: number;
  /** Null unless it was asked for. */
  readonly value: Uint8Array | null;
}

/** Block `number` has the `batch` records from `number * batch` on. `root` is that of the ledger up to its end. */
export interface LedgerBlock extends BlockFields {
  readonly number: number;
  readonly hash: Uint8Array;
}

export interface StateStatus {
  readonly bucket: number;
  readonly condition: "ready" | "rebuilding" | "damaged";
  /** Whether the bucket was written or rebuilt here since the last of `comparedHeads`. */
  readonly isChanged: boolean;
  /** The heads of the last `prove` commands for the comparison, oldest first. A rebuild forgets them. */
  readonly comparedHeads: readonly StateTop[];
}

export interface IntegrityAnswers {
  readonly hashedPage: HashedPage | null;
  readonly changedStates: { readonly buckets: readonly number[] };
  readonly stateHead: { readonly head: StateTop | null };
  readonly stateStatus: { readonly buckets: readonly StateStatus[] };
  readonly ledgerHead: LedgerTop;
  readonly ledgerProof: LedgerTop & {
    readonly consistency: readonly Uint8Array[];
    /** Null if no key was asked for. */
    readonly record: LedgerRecord | null;
    readonly path: readonly Uint8Array[];
  };
  readonly ledgerRecords: { readonly size: number; readonly records: readonly LedgerRecord[] };
  readonly ledgerBlocks: { readonly size: number; readonly blocks: readonly LedgerBlock[] };
}

export type IntegrityAnswer<Query extends IntegrityQuery> = IntegrityAnswers[Query["kind"]];

export function encodeAnswer(answer: IntegrityAnswers[keyof IntegrityAnswers]): Result {
  return { kind: "bytes", bytes: encode(answer) };
}

/** The answer owns its bytes. It comes from a member, so it is trusted to have the type of its query. */
export function decodeAnswer<Query extends IntegrityQuery>(result: Result): IntegrityAnswer<Query> | ErrorResult {
  if (result.kind === "error") return result;
  if (result.kind !== "bytes") return errorResult("PROTOCOL", `a read of hashes was answered with ${result.kind}`);
  return decodePack(new Uint8Array(result.bytes), "an answer with hashes") as IntegrityAnswer<Query>;
}

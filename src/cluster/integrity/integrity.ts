/** What a client port can ask about buckets with integrity. The caller checks rights. Main thread only. */
import type { IntegrityAnswer, IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import type { Head, Proof, Trust } from "../../proofs/proof.ts";
import type { ErrorResult } from "../../record/result.ts";
import type { BucketRef } from "../api/request.ts";

/** Gets a value or an error, once. `isError` (record/result.ts) tells them apart. */
export type Outcome<Value> = (outcome: Value | ErrorResult) => void;

/** The client's part in a head. */
export interface Challenge {
  /** For a state: 16 bytes that the head must contain, which shows that it is new. */
  readonly nonce: Uint8Array | null;
  /** For a ledger: the size of a head that the client has, or 0. The new head proves that it extends that one. */
  readonly since: number;
}

export interface Integrity {
  trust(done: Outcome<Trust>): void;
  /** The first parts of origins: the present one, then those from before recoveries and forks. */
  clusters(done: Outcome<readonly string[]>): void;
  /** The origins of a bucket's heads: the present one, then those that a restored ledger had before. */
  origins(bucket: BucketRef, done: Outcome<readonly string[]>): void;
  /** The signed head, which includes every acknowledged write. */
  head(bucket: BucketRef, challenge: Challenge, done: Outcome<Head>): void;
  /** The caller must not change `key` afterwards. A key that a ledger lacks is NO_KEY. */
  prove(bucket: BucketRef, key: Uint8Array, challenge: Challenge, done: Outcome<Proof>): void;
  /** A linearizable read without signatures, such as the records and blocks of a ledger. */
  read<Query extends IntegrityQuery>(bucket: BucketRef, query: Query, done: Outcome<IntegrityAnswer<Query>>): void;
}

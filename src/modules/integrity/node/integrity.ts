/** What a client port can ask about buckets with integrity. The caller checks rights. Main thread only. */
import type { IntegrityAnswer, IntegrityQuery } from "../../../bridge/integrity-read-format.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Head, Proof, Trust } from "../../../proofs/proof.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";

/** The client's part in a head. */
export interface Challenge {
  /** For a state: 16 bytes that the head must contain, which shows that it is new. */
  readonly nonce: Uint8Array | null;
  /** For a ledger: the size of a head that the client has, or 0. The new head proves that it extends that one. */
  readonly since: number;
}

export interface Integrity {
  trust(): Waiting<Trust>;
  /** The first parts of origins: the present one, then those from before recoveries and forks. */
  clusters(): Waiting<readonly string[]>;
  /** The origins of a bucket's heads: the present one, then those that a restored ledger had before. */
  origins(bucket: BucketRef): Waiting<readonly string[]>;
  /** The signed head, which includes every acknowledged write. */
  head(bucket: BucketRef, challenge: Challenge): Waiting<Head>;
  /** The caller must not change `key` afterwards. A key that a ledger lacks is NO_KEY. */
  prove(bucket: BucketRef, key: Uint8Array, challenge: Challenge): Waiting<Proof>;
  /** A linearizable read without signatures, such as the records and blocks of a ledger. */
  read<Query extends IntegrityQuery>(bucket: BucketRef, query: Query): Waiting<IntegrityAnswer<Query>>;
}

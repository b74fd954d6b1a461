/** The interface of ledgers, states and verified reads. Types only. */
import type { Head, Proof, Trust, VerifiedHead } from "../../proofs/proof.ts";
import type { CallOptions, KeyFor } from "../entry-types.ts";

export type { Head, Proof, Trust, VerifiedHead };

export interface TrustOptions {
  /** The file that `envelopedb trust` prints: parsed, as text, or as bytes. Verified reads need it. */
  readonly trust?: Trust | string | Uint8Array | undefined;
  /** The entries of an earlier `db.heads`. Verified reads then continue from these heads. */
  readonly heads?: Iterable<readonly [bucket: string, head: VerifiedHead]> | undefined;
}

export interface VerifyOptions extends CallOptions {
  /**
   * Checks the node's answer against the trust file and the last verified head of the bucket, and rejects with
   * ProofError unless it holds. The read is always linearizable.
   */
  readonly verify?: boolean | undefined;
}

/** The calls of a bucket that was created with `integrity`. */
export interface BucketIntegrity<T, K = string, In = T> {
  /**
   * Adds a new key to a ledger, and returns the number of its record, from 0. Rejects with APPEND_ONLY if the key
   * exists. The record is added once, even if the request has to be sent again.
   */
  add(key: KeyFor<K>, value: In, options?: CallOptions): Promise<number>;
  readonly ledger: Ledger<T, K>;
  /** Returns the signed head, which includes every acknowledged write. Anybody can keep it as JSON and verify it. */
  root(options?: VerifyOptions): Promise<Head>;
  /** Like `root`, with the value of a key and its path. Rejects with ProofError if a ledger lacks the key. */
  prove(key: KeyFor<K>, options?: VerifyOptions): Promise<Proof>;
  /**
   * Accepts the present origin of a bucket that has been restored. A ledger must still extend the last verified head.
   * Otherwise this rejects with ProofError, and only `db.heads.delete(name)` gives up that head.
   */
  acceptOrigin(options?: CallOptions): Promise<VerifiedHead>;
}

export interface DatabaseIntegrity {
  /** Asks a node for the trust file. That node could lie, so keep a copy from a time when you trust it. */
  trust(options?: CallOptions): Promise<Trust>;
  /** The last verified head of each bucket. Save `JSON.stringify([...db.heads])` for the option `heads`. */
  readonly heads: Map<string, VerifiedHead>;
}

/** The contents of a ledger, as a node reports them without proofs. Hashes are SHA-256 in base64. */
export interface Ledger<T, K = string> {
  info(options?: CallOptions): Promise<LedgerInfo>;
  /** Returns undefined until the block is complete. */
  block(number: number, options?: CallOptions): Promise<LedgerBlock | undefined>;
  records(options?: LedgerOptions): AsyncIterableIterator<LedgerRecord<T, K>>;
  /** Lists complete blocks. */
  blocks(options?: LedgerOptions): AsyncIterableIterator<LedgerBlock>;
}

/** `timeoutMs` applies to each page. `signal` ends the loop with CancelledError. */
export interface LedgerOptions extends CallOptions {
  /** The first number (default: 0). */
  readonly from?: number | undefined;
  readonly limit?: number | undefined;
  /** Waits for new ones, across failovers and lost connections. Closing the database ends the loop. */
  readonly follow?: boolean | undefined;
}

export interface LedgerInfo {
  readonly records: number;
  /** The number of complete blocks. */
  readonly blocks: number;
  readonly batch: number;
  readonly root: string;
  /** Null before the first block. */
  readonly lastBlockHash: string | null;
  /** The present origin, then those that a restored ledger had before. */
  readonly origins: readonly string[];
}

export interface LedgerRecord<T, K = string> {
  readonly number: number;
  /** The leader's clock at the write. It need not rise from one record to the next. */
  readonly time: Date;
  readonly key: K;
  readonly keyBytes: Uint8Array;
  readonly value: T;
  readonly valueHash: string;
}

export interface LedgerBlock {
  readonly number: number;
  /** The block has `count` records from the number `first` on. */
  readonly first: number;
  readonly count: number;
  readonly time: Date;
  /** The hash of the block before. */
  readonly previous: string;
  /** The root of the ledger up to the end of this block. */
  readonly root: string;
  readonly hash: string;
}

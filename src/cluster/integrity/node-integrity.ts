/** Heads and proofs of a node. Main thread only. */
import type { IntegrityAnswer, IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import type { Head, Proof, Trust } from "../../proofs/proof.ts";
import { errorResult } from "../../record/result.ts";
import type { BucketRef } from "../api/request.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import { readAtLeader } from "./integrity-reads.ts";
import type { Challenge, Integrity, Outcome } from "./integrity.ts";

const NO_KEYS = errorResult("UNAVAILABLE", "the cluster has no signing keys yet");

export class NodeIntegrity implements Integrity {
  readonly #dispatcher: Dispatcher;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  trust(done: Outcome<Trust>): void {
    done(NO_KEYS);
  }

  origins(_bucket: BucketRef, done: Outcome<readonly string[]>): void {
    done(NO_KEYS);
  }

  head(_bucket: BucketRef, _challenge: Challenge, done: Outcome<Head>): void {
    done(NO_KEYS);
  }

  prove(_bucket: BucketRef, _key: Uint8Array, _challenge: Challenge, done: Outcome<Proof>): void {
    done(NO_KEYS);
  }

  read<Query extends IntegrityQuery>(bucket: BucketRef, query: Query, done: Outcome<IntegrityAnswer<Query>>): void {
    readAtLeader(this.#dispatcher, bucket, query, done);
  }
}

/** The reads and writes that the leader of a shard makes by itself in a bucket for queues. Main thread only. */
import { awaitedValue, resultOf } from "../../../cluster/api/request.ts";
import { Write } from "../../../cluster/api/write.ts";
import type { ShardGroup } from "../../../cluster/group/shard-group.ts";
import type { ModuleHost } from "../../../cluster/node-module.ts";
import { bytesOfString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { Waiting } from "../../../core/waiting.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import { OK } from "../../../record/result.ts";
import { encodeTransaction, type Transaction } from "../../../record/transaction-format.ts";
import {
  inTransactions,
  type KeySpan,
  type Move,
  type Page,
  pageOf,
  type StoredValue,
  scanOf,
  storedValueOf,
} from "./job-steps.ts";

/** It looks whether the bucket has been counted after pauses of this share of the time that it has waited. */
const COUNT_PAUSE = { share: 1 / 4, msMin: 2, msMax: 1_000 };

export class LeaderSteps {
  readonly node: ModuleHost["node"];
  readonly #dispatcher: ModuleHost["dispatcher"];
  readonly #group: ShardGroup;
  readonly #bucket: number;

  constructor({ node, dispatcher }: ModuleHost, group: ShardGroup, bucket: number) {
    this.node = node;
    this.#dispatcher = dispatcher;
    this.#group = group;
    this.#bucket = bucket;
  }

  /**
   * Sees every write that the gate has noted before. The first read waits for the log, and the second one for the
   * two-phase commits that have locks in the bucket.
   */
  *scan(span: KeySpan, entriesMax: number): Waiting<Page> {
    const { shard, admission } = this.#group;
    const bucket = this.#bucket;
    const barrier = { type: "get", bucket, key: EMPTY_BYTES, metadataOnly: true } as const;
    yield* resultOf((waiter, tag) => admission?.readLatest(barrier, waiter) || waiter.resolve(tag, OK));
    const read = { type: "scan", bucket, asOf: null, ...scanOf(span, entriesMax) } as const;
    return yield* awaitedValue<Page>((done) =>
      this.#dispatcher.submitOwn(shard, { kind: "read", read }, (result) => done(pageOf(result))),
    );
  }

  *read(name: string): Waiting<StoredValue | null> {
    const key = bytesOfString(name);
    const read = { type: "stamped", bucket: this.#bucket, key, metadataOnly: false, isWatched: false } as const;
    return yield* awaitedValue<StoredValue | null>((done) =>
      this.#dispatcher.submitOwn(this.#group.shard, { kind: "read", read }, (result) => done(storedValueOf(result))),
    );
  }

  /** Throws CONFLICT if a condition fails. */
  *transact(transaction: Transaction): Waiting {
    const { key } = transaction.operations[0]!;
    const write = new Write().set(CommandType.transaction, rangeOf(key), rangeOf(encodeTransaction(transaction)));
    write.bucket = this.#bucket;
    yield* awaitedValue((done) => this.#dispatcher.submitOwn(this.#group.shard, write, done));
  }

  *move(moves: readonly Move[]): Waiting {
    for (const operations of inTransactions(moves, this.node.commonValueBytesMax))
      yield* this.transact({ conditions: [], operations });
  }

  /** False if the bucket has certainly used less than this share of its quotas. It reads nothing. */
  mayHaveUsed(share: number): boolean {
    return this.#group.admission?.usage.mayHaveUsed(this.#bucket, share) ?? false;
  }

  /** Counts the bucket, and returns whether it has used this share of a quota. False if this node leads no longer. */
  *hasUsed(share: number): Waiting<boolean> {
    const { time } = this.node;
    for (const sinceMs = time.monotonicMs(); !this.#group.isFenced(this.#bucket); ) {
      const verdict = this.#group.admission?.usage.hasUsed(this.#bucket, share, sinceMs) ?? false;
      if (verdict !== "counting") return verdict;
      const { share: pauseShare, msMin, msMax } = COUNT_PAUSE;
      yield (resume) => time.after(Math.min(msMax, msMin + pauseShare * (time.monotonicMs() - sinceMs)), resume);
    }
    return false;
  }

  /** No quota refuses a move, but the error that it stores takes room. */
  noteGrowth(byteCount: number): void {
    this.#group.admission?.usage.noteGrowth(this.#bucket, byteCount);
  }
}

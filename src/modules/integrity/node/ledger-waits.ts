/**
 * Lets the follower of a ledger wait for new records. The shard's leader holds the request, and looks at its own
 * replica only after the shard has applied something. An answer proves nothing: the follower reads afterwards. Main
 * thread only.
 */
import { decodeWhole, encodeWhole, record, u32, u64, type ValueOf } from "../../../core/bytes/message-fields.ts";
import { awaited, run, type Waiting } from "../../../core/waiting.ts";
import { type Done, errorResult, isError, OK, orThrow, type Result } from "../../../record/result.ts";
import { CallType } from "../../../cluster/api/operation.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { NodeParts } from "../../../cluster/node-parts.ts";
import type { Dispatcher } from "../../../cluster/routing/dispatcher.ts";
import type { ShardGroup } from "../../../cluster/group/shard-group.ts";
import { readReplica, shardWithIntegrity } from "../../../cluster/compare/integrity-reads.ts";

const WAIT = record({ bucket: u32, size: u64, waitMs: u32 });
/** The least time between two looks, so that writes to other buckets of the shard cause few of them. */
const PAUSE_MS = 10;

export class LedgerWaits {
  readonly #node: NodeParts;
  readonly #dispatcher: Dispatcher;

  constructor(node: NodeParts, dispatcher: Dispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    node.groups.calls.serve(CallType.awaitLedger, ({ group, body, answer }) => {
      const wait = decodeWhole(WAIT, body);
      if (wait === null) answer(errorResult("PROTOCOL", "a malformed wait for a ledger"));
      else this.#hold(group, wait, answer);
    });
  }

  /** Returns when the ledger has `size` records or after `waitMs`, but well within `requestTimeoutMs`. */
  *until(bucket: BucketRef, size: number, waitMs: number): Waiting {
    const shard = yield* shardWithIntegrity(this.#dispatcher, bucket);
    const wait = { bucket: bucket.id, size, waitMs: Math.min(waitMs, this.#node.settings.requestTimeoutMs >>> 1) };
    const body = encodeWhole(WAIT, wait);
    const result = yield* awaited<Result>((done) => this.#dispatcher.call(shard, CallType.awaitLedger, body, done));
    // The loss of the leader only ends the wait. The caller's next read waits for another leader.
    if (!isError(result) || result.code !== "UNAVAILABLE") orThrow(result);
  }

  #hold(group: ShardGroup, { bucket, size, waitMs }: ValueOf<typeof WAIT>, answer: Done): void {
    const { clock } = this.#node.environment;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      group.applyListeners.delete(lookSoon);
      answer(OK);
    };
    const lookSoon = (): void => {
      group.applyListeners.delete(lookSoon);
      clock.after(PAUSE_MS, look);
    };
    const look = (): void => {
      if (isOver) return;
      group.applyListeners.add(lookSoon);
      run(readReplica(group, { bucket, minIndex: 0 }, { kind: "ledgerHead", size: null }), (head) => {
        // The follower's next read reports an error.
        if (isError(head) || head.size >= size) end();
      });
    };
    const timer = clock.after(waitMs, end);
    look();
  }
}

/**
 * The short path of a read that this node's replica satisfies alone. Such a read has no place in the order of its key.
 * Instead its connection counts it, and the connection's later writes wait until the count is 0. Main thread only.
 */
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { rangeOf } from "../../../record/command-format.ts";
import { expiryIn, isLiveAt } from "../../../record/quorum-version-format.ts";
import { NIL, type Result, ValueInPlace } from "../../../record/result.ts";
import { type Waiter, waiterOf } from "../../../cluster/api/request.ts";
import { KeyRead, type KeyReadRequest, readResult, summaryResult } from "./key-operations.ts";
import type { OperationRunner } from "./operation-runner.ts";
import { AskKind } from "./replica-frame-format.ts";

export class OwnRead implements Waiter {
  readonly #context: OperationRunner;
  readonly #request: KeyReadRequest;

  private constructor(context: OperationRunner, request: KeyReadRequest) {
    this.#context = context;
    this.#request = request;
  }

  /** Starts a read on the short path if it can, and otherwise in the order of its key. */
  static start(context: OperationRunner, request: KeyReadRequest): void {
    const { ordering, ref, key } = request;
    const { links, node } = context.parts;
    const ring = context.ring.current;
    const isAlone = ring?.buckets.get(ref.id)?.isSatisfiedBySelf(key, ordering.readLevel ?? ref.settings.readLevel);
    if (isAlone !== true || ordering.heldWrites !== null || context.isBusyWith(ordering.id, key))
      return context.runInOrder(new KeyRead(context, request), ordering.id, key);
    ordering.ownReadCount += 1;
    const kind = request.metadataOnly ? AskKind.summary : AskKind.get;
    const ask = {
      kind,
      epoch: ring!.epoch,
      bucket: ref.id,
      madeMs: 0,
      key,
      body: EMPTY_BYTES,
      account: ordering.account,
    };
    links.ask(node.identity.nodeId, ask, new OwnRead(context, request), 0);
  }

  /** If this replica fails, the other owners are asked. */
  resolve(_: number, result: Result): void {
    if (result.kind === "error") {
      const waiter = waiterOf((answer) => this.#finish(answer));
      return this.#context.run(new KeyRead(this.#context, { ...this.#request, waiter }));
    }
    if (result.kind === "bytes")
      return this.#finish(summaryResult(result.bytes, this.#request, this.#timeFor(result.bytes, 0)));
    if (result.kind !== "version") return this.#finish(NIL);
    const version =
      result instanceof ValueInPlace
        ? { bytes: result.source, start: result.start, end: result.end }
        : rangeOf(result.value);
    const nowMs = this.#timeFor(version.bytes, version.start);
    this.#finish(isLiveAt(nowMs, version.bytes, version.start) ? readResult(version, this.#request, nowMs) : NIL);
  }

  #timeFor(bytes: Uint8Array, start: number): number {
    return expiryIn(bytes, start) === 0 ? 0 : this.#context.expiryTimeMs();
  }

  #finish(result: Result): void {
    const { ordering, waiter, tag } = this.#request;
    waiter.resolve(tag, result);
    const { heldWrites } = ordering;
    if (--ordering.ownReadCount > 0 || heldWrites === null) return;
    ordering.heldWrites = null;
    for (const start of heldWrites) start();
  }
}

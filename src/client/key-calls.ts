/** Builds and performs the requests for operations on the keys of one bucket. */
import { EMPTY_BYTES } from "../core/bytes/bytes.ts";
import type { KeyOperation, OperationReply } from "../wire/binary-messages.ts";
import type { BinaryReply } from "../wire/binary-reply-format.ts";
import { errorFrom } from "./transport/retry-policy.ts";
import {
  type Call,
  type PlainRequest,
  plainCall,
  type RetryingCaller,
  type ReplyOf,
} from "./transport/retrying-caller.ts";
import { checkedText } from "./codec.ts";
import { locatedConflict } from "./conflicts.ts";
import type { CallOptions, CallResult, ReadMode, ReadOptions } from "./database.ts";
import { wireMode } from "./keys.ts";

export class KeyCalls {
  readonly bucket: string;
  readonly caller: RetryingCaller;
  readonly readMode: ReadMode;

  constructor(caller: RetryingCaller, bucket: string, readMode: ReadMode | undefined) {
    this.caller = caller;
    this.bucket = checkedText(bucket);
    this.readMode = readMode ?? caller.settings.read;
  }

  read<Type extends OperationReply["type"]>(
    operation: KeyOperation,
    options: ReadOptions,
    ...types: readonly Type[]
  ): Promise<ReplyOf<Type>> {
    const { mode, staleMs } = wireMode(options.read ?? this.readMode);
    const { bucket } = this;
    const isAnywhere = mode === "stale" || mode === "follower";
    const call: Call = {
      kind: "read",
      byteCount: operation.key.length,
      leader: () => (isAnywhere ? null : this.leaderOf(operation.key)),
      request: (deadlineMs) => ({ type: "operation", deadlineMs, bucket, mode, staleMs, once: null, operation }),
    };
    return this.caller.perform(call, options, types);
  }

  write<Type extends OperationReply["type"]>(
    operation: KeyOperation,
    options: CallOptions,
    ...types: readonly Type[]
  ): Promise<ReplyOf<Type>> {
    return this.send(operation, false, options, types);
  }

  /** Sends a write. With `tellsVersion`, the replies `done` and `integer` contain the new version. */
  send<Type extends OperationReply["type"]>(
    operation: KeyOperation,
    tellsVersion: boolean,
    options: CallOptions,
    types: readonly Type[],
  ): Promise<ReplyOf<Type>> {
    const { bucket } = this;
    const call: Call = {
      kind: "write",
      byteCount: bytesOf(operation),
      leader: () => this.leaderOf(operation.key),
      request: (deadlineMs, once) => ({
        type: "operation",
        deadlineMs,
        bucket,
        mode: "linearizable",
        staleMs: 0,
        once,
        operation,
        tellsVersion,
      }),
    };
    const reply = this.caller.perform(call, options, types);
    if (!isConditional(operation)) return reply;
    return reply.catch((cause: unknown) => {
      throw locatedConflict(cause, operation.key, null);
    });
  }

  /** Sends operations in one request to the leader of the first key. Unless atomic, they are all reads or all puts. */
  async batch(
    operations: readonly KeyOperation[],
    isAtomic: boolean,
    options: ReadOptions,
  ): Promise<readonly OperationReply[]> {
    const { mode, staleMs } = wireMode(options.read ?? this.readMode);
    const [first] = operations;
    if (first === undefined) return [];
    let byteCount = 0;
    for (const operation of operations) byteCount += bytesOf(operation);
    const { bucket } = this;
    const call: Call = {
      kind: isAtomic || first.type === "put" ? "write" : "read",
      byteCount,
      leader: () => this.leaderOf(first.key),
      request: (deadlineMs, once) => {
        const batch = { type: "batch", deadlineMs, bucket, mode, staleMs, once, isAtomic, operations } as const;
        return isAtomic ? { ...batch, tellsVersion: true } : batch;
      },
    };
    return (await this.caller.perform(call, options, ["results"])).results;
  }

  /** Throws INVALID_ARGUMENT in a transaction or a read of the past, which no signed head describes. */
  requirePresent(): void {}

  /** Asks the bucket's leader for a head, a proof or a part of a ledger. */
  readIntegrity<Type extends BinaryReply["type"]>(
    request: PlainRequest,
    options: CallOptions,
    ...types: readonly Type[]
  ): Promise<ReplyOf<Type>> {
    this.requirePresent();
    // A bucket with integrity lies in one shard, so any key finds it.
    const call = { ...plainCall("read", request), leader: () => this.leaderOf(EMPTY_BYTES) };
    return this.caller.perform(call, options, types);
  }

  leaderOf(key: Uint8Array): string | null {
    return this.caller.routes.leaderOf(this.bucket, key);
  }
}

export function callResult(reply: OperationReply): CallResult {
  if (reply.type === "error") throw errorFrom(reply);
  if (reply.type === "list") return reply.items.map(callResult);
  // The bytes of a reply may be a view of a whole frame.
  if (reply.type === "value") return new Uint8Array(reply.value);
  return reply.type === "integer" ? reply.value : reply.type === "absent" ? null : true;
}

export function isConditional(operation: KeyOperation): boolean {
  return "condition" in operation && operation.condition.kind !== "always";
}

export function bytesOf(operation: KeyOperation): number {
  if (operation.type === "call")
    return operation.arguments.reduce((total, one) => total + one.length, operation.key.length);
  const isLong = operation.type === "put" || operation.type === "append";
  return operation.key.length + (isLong ? operation.value.length : 0);
}

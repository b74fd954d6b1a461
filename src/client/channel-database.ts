/** A database over any kind of channel: sockets to a cluster, or calls inside the process. */
import { invalidKeep, keepFields, parseKeep } from "../core/bucket-keeps.ts";
import type { BinaryReply, BinaryRequest } from "../wire/binary-messages.ts";
import { TypedBucket } from "./bucket.ts";
import type { Caller, CallKind, ReplyOf } from "./transport/caller.ts";
import { checkedText } from "./codec.ts";
import type {
  AlterOptions,
  Bucket,
  BucketInfo,
  BucketOptions,
  Buckets,
  CallOptions,
  CreateOptions,
  Database,
  DatabaseStatus,
  Snapshot,
  Transaction,
} from "./database.ts";
import { BucketExistsError, InvalidArgumentError } from "./errors.ts";
import { KeyCalls } from "./key-calls.ts";
import { checkOptions } from "./known-options.ts";
import { HeldSnapshot } from "./past/held-snapshot.ts";
import { Transactions } from "./transaction/transactions.ts";
import { Values } from "./values.ts";

export class ChannelDatabase implements Database {
  readonly buckets: Buckets;
  readonly #caller: Caller;
  readonly #transactions: Transactions;
  readonly #snapshots = new Set<Snapshot>();

  constructor(caller: Caller) {
    this.#caller = caller;
    this.#transactions = new Transactions(caller);
    this.buckets = new ChannelBuckets(caller);
  }

  bucket<T = unknown>(name: string, options: BucketOptions<T> = {}): Bucket<T> {
    const values = new Values(options);
    return new TypedBucket(new KeyCalls(this.#caller, name, options.read), values);
  }

  snapshot(options: CallOptions = {}): Promise<Snapshot> {
    return HeldSnapshot.take(this.#caller, options, this.#snapshots);
  }

  async status(options: CallOptions = {}): Promise<DatabaseStatus> {
    const [status, known] = await Promise.all([
      ask(this.#caller, "read", (deadlineMs) => ({ type: "status", deadlineMs }), options, "status"),
      ask(this.#caller, "read", (deadlineMs) => ({ type: "topology", deadlineMs }), options, "topology"),
    ]);
    const { members, leaders } = known.topology;
    return {
      node: status.node,
      members: members.map(({ name, clientAddress, isConnected }) => ({
        name,
        clientAddress: clientAddress === "" ? null : clientAddress,
        isConnected,
      })),
      leaders: leaders.map((place) => members[place]?.name ?? null),
      figures: new Map(status.figures),
    };
  }

  transaction<R>(work: (tx: Transaction) => R | PromiseLike<R>, options: CallOptions = {}): Promise<R> {
    return this.#transactions.run(work, options);
  }

  async close(): Promise<void> {
    await Promise.all([...Array.from(this.#snapshots, (snapshot) => snapshot.close()), this.#transactions.close()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

class ChannelBuckets implements Buckets {
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  async create(name: string, given: CreateOptions = {}): Promise<void> {
    checkOptions("buckets.create", given);
    const { durability, ifAbsent, history, changes, ...options } = given;
    const keeps = { historyMs: keptMs("history", history), changesMs: keptMs("changes", changes) };
    // Older nodes know only `createBucket`.
    const isPlain = !keeps.historyMs && !keeps.changesMs;
    const bucket = checkedText(name);
    const request = (deadlineMs: number): BinaryRequest => ({
      ...(isPlain ? { type: "createBucket" } : { type: "configureBucket", ...keeps }),
      deadlineMs,
      bucket,
      durability: checkedText(durability ?? ""),
    });
    try {
      await ask(this.#caller, "admin", request, options, "done");
    } catch (cause) {
      if (ifAbsent !== true || !(cause instanceof BucketExistsError)) throw cause;
    }
  }

  async alter(name: string, given: AlterOptions): Promise<void> {
    checkOptions("buckets.alter", given);
    const { history, changes, ...options } = given;
    const keeps = { historyMs: keptMs("history", history), changesMs: keptMs("changes", changes) };
    const request = { type: "configureBucket", bucket: checkedText(name), durability: null, ...keeps } as const;
    await ask(this.#caller, "admin", (deadlineMs) => ({ ...request, deadlineMs }), options, "done");
  }

  async drop(name: string, options: CallOptions = {}): Promise<void> {
    const bucket = checkedText(name);
    await ask(this.#caller, "admin", (deadlineMs) => ({ type: "dropBucket", deadlineMs, bucket }), options, "done");
  }

  async empty(name: string, options: CallOptions = {}): Promise<void> {
    const bucket = checkedText(name);
    await ask(this.#caller, "admin", (deadlineMs) => ({ type: "emptyBucket", deadlineMs, bucket }), options, "done");
  }

  async list(options: CallOptions = {}): Promise<readonly BucketInfo[]> {
    const request = (deadlineMs: number): BinaryRequest => ({ type: "listBuckets", deadlineMs });
    const { buckets } = await ask(this.#caller, "read", request, options, "buckets");
    return buckets.map(({ name, durability, historyMs, changesMs }) => ({
      name,
      durability,
      ...keepFields(historyMs || null, changesMs || null),
    }));
  }

  async count(name: string, options: CallOptions = {}): Promise<number> {
    const bucket = checkedText(name);
    const request = (deadlineMs: number): BinaryRequest => ({
      type: "describeBucket",
      deadlineMs,
      bucket,
      countKeys: true,
    });
    const { buckets } = await ask(this.#caller, "read", request, options, "buckets");
    return buckets[0]?.keyCount ?? 0;
  }
}

/** Null if the setting is not given. */
function keptMs(setting: string, given: unknown): number | null {
  if (given === undefined) return null;
  const ms = parseKeep(given);
  if (ms === null) throw new InvalidArgumentError(invalidKeep(setting));
  return ms;
}

/** A call that any node can answer. */
async function ask<Type extends BinaryReply["type"]>(
  caller: Caller,
  kind: CallKind,
  request: (deadlineMs: number) => BinaryRequest,
  options: CallOptions,
  type: Type,
): Promise<ReplyOf<Type>> {
  checkOptions("call", options);
  return caller.perform({ kind, byteCount: 0, leader: () => null, request }, options, [type]);
}

/**
 * Writes the keys of a tool through sessions of the binary protocol. A request without an answer is repeated at the
 * next target under the same sequence number, so the abandoned copy has no effect, however late it arrives.
 *
 * The keys of each shard go in atomic batches, one after the other, so the later of two writes to a key wins.
 */
import { RetryingCaller } from "../../client/transport/retrying-caller.ts";
import type { Channel, ChannelEvents } from "../../client/transport/channel.ts";
import { KeyCalls } from "../../client/key-calls.ts";
import { openSocketChannel } from "../../client/transport/open-socket.ts";
import { errorFrom } from "../../client/transport/retry-policy.ts";
import { type Settings, settingsOf } from "../../client/settings.ts";
import type { Target } from "../../client/target.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { outcomeOf, type RetryOptions, withRetries } from "../resp/retries.ts";
import type { KeyWrite } from "../export/key-entry.ts";
import { bytesOf } from "./rounds.ts";
import { connectOptions } from "../login.ts";

/** A session keeps the results of this many writes (RESULT_BYTES_MAX), and can therefore answer a repeated batch. */
const BATCH_KEYS_MAX = 256;
const BATCH_BYTES_MAX = 1024 * 1024;
/** A quota counts an overwrite as growth until the bucket is counted again, so a refusal may pass within this time. */
const QUOTA_WAIT_MS = 10_000;
const SESSION_TTL_MS_MIN = 120_000;
/** These refusals may concern only some keys of a batch. Every other error ends the tool's work. */
const OF_KEYS: ReadonlySet<ErrorCode> = new Set([
  "TOO_LARGE",
  "INVALID_ARGUMENT",
  "QUOTA_EXCEEDED",
  "CROSS_SHARD",
  "APPEND_ONLY",
]);

export interface LinkOptions extends RetryOptions {
  readonly targets: readonly Target[];
  /** Null: the server's default bucket. */
  readonly bucket: string | null;
  readonly connectTimeoutMs: number;
  readonly replyTimeoutMs: number;
}

type Operation = Parameters<KeyCalls["send"]>[0];

export class SessionWriter {
  readonly #options: LinkOptions;
  readonly #calls: KeyCalls;
  readonly #closing = new AbortController();
  readonly #call: { readonly signal: AbortSignal } = { signal: this.#closing.signal };

  private constructor(options: LinkOptions, calls: KeyCalls) {
    this.#options = options;
    this.#calls = calls;
  }

  /** Uses one target at a time. Addresses that the cluster reports are ignored: from here they may lead elsewhere. */
  static async open(options: LinkOptions, bucket: string): Promise<SessionWriter> {
    const { targets } = options;
    const settings = settingsFor(options);
    let opened = 0;
    const open = (_: string, events: ChannelEvents): Promise<Channel> =>
      openSocketChannel(settings, targets[opened++ % targets.length]!.address, {
        closed: (reason) => events.closed(reason),
        learned: (topology) =>
          events.learned({ ...topology, members: topology.members.map((one) => ({ ...one, clientAddress: "" })) }),
      });
    const retrying = (error: EnvelopeError, channel: Channel): void => {
      options.onRetry(`${channel.node}: ${error.code} ${error.message}`);
      if (targets.length > 1) channel.close("the next target is tried");
    };
    const caller = await withRetries(options, () => RetryingCaller.connect(settings, open, retrying));
    return new SessionWriter(options, new KeyCalls(caller, bucket, undefined));
  }

  /** For each key, null if it was written, or the reason of its refusal. */
  async write(writes: readonly KeyWrite[]): Promise<(string | null)[]> {
    const problems = new Map<KeyWrite, string>();
    const { routes } = this.#calls.caller;
    // Until the bucket's seed is known, all keys form one group, whose batches are transactions over shards.
    const groups = Map.groupBy(writes, ({ key }) => routes.shardOf(this.#calls.bucket, key));
    await Promise.all(
      Array.from(groups.values(), async (group) => {
        for (const batch of batchesOf(group)) await this.#writeBatch(batch, problems);
      }),
    );
    return writes.map((write) => problems.get(write) ?? null);
  }

  /** Null if the bucket does not exist. */
  async bucketId(): Promise<number | null> {
    const { caller, bucket } = this.#calls;
    const request = (deadlineMs: number) => ({ type: "describeBucket", deadlineMs, bucket, countKeys: false }) as const;
    const call = { kind: "read", byteCount: 0, leader: () => null, request } as const;
    const reply = await outcomeOf(caller.perform(call, this.#call, ["buckets"]));
    if (!(reply instanceof EnvelopeError)) return reply.buckets[0]?.id ?? null;
    if (reply.code === "NO_BUCKET") return null;
    throw reply;
  }

  /** Closes the sessions, after which unanswered writes cannot take effect any more. */
  close(): Promise<void> {
    this.#closing.abort();
    return this.#calls.caller.close();
  }

  /** A refused batch is halved until the refusal belongs to one key. */
  async #writeBatch(batch: readonly KeyWrite[], problems: Map<KeyWrite, string>): Promise<void> {
    const refusal = await outcomeOf(withRetries(this.#options, () => this.#send(batch.map(operationOf))));
    if (refusal === undefined) return;
    if (!OF_KEYS.has(refusal.code)) throw refusal;
    if (batch.length === 1 && refusal.code === "QUOTA_EXCEEDED") await this.#awaitQuota(batch[0]!);
    else if (batch.length === 1) problems.set(batch[0]!, `${refusal.code} ${refusal.message}`);
    else {
      await this.#writeBatch(batch.slice(0, batch.length / 2), problems);
      await this.#writeBatch(batch.slice(batch.length / 2), problems);
    }
  }

  /** A quota that stays used up ends the work, so that an import can be resumed at this key. */
  async #awaitQuota(write: KeyWrite): Promise<void> {
    const giveUpAfterMs = Math.min(QUOTA_WAIT_MS, this.#options.giveUpAfterMs);
    await withRetries({ ...this.#options, giveUpAfterMs }, async () => {
      const refusal = await outcomeOf(this.#send([operationOf(write)]));
      if (refusal === undefined) return;
      throw refusal.code === "QUOTA_EXCEEDED" ? new EnvelopeError("UNAVAILABLE", refusal.message) : refusal;
    });
  }

  async #send(operations: readonly Operation[]): Promise<void> {
    try {
      // A single write may be longer than a transaction.
      if (operations.length === 1) await this.#calls.write(operations[0]!, this.#call, "done", "flag");
      else {
        const failed = (await this.#calls.batch(operations, true, this.#call)).find((one) => one.type === "error");
        if (failed !== undefined) throw errorFrom(failed);
      }
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      // `withRetries` would repeat these under a new sequence number.
      if (cause.retry === "unknown") throw new EnvelopeError("DEADLINE_EXCEEDED", `no progress: ${cause.message}`);
      // The client does not wait for room on a disk, but a tool does.
      throw cause.code === "DISKFULL" ? new EnvelopeError("UNAVAILABLE", cause.message) : cause;
    }
  }
}

function settingsFor({ targets, giveUpAfterMs, connectTimeoutMs }: LinkOptions): Settings {
  return settingsOf({
    ...connectOptions(targets.slice(0, 1)),
    clientName: "envelopedb-tool",
    connectTimeoutMs,
    timeoutMs: Math.max(1, giveUpAfterMs),
    // A session takes new writes for half of its life, and each of them may be repeated until the tool gives up.
    sessionTtlMs: Math.max(SESSION_TTL_MS_MIN, 2 * giveUpAfterMs),
  });
}

function* batchesOf(writes: readonly KeyWrite[]): Generator<readonly KeyWrite[]> {
  let first = 0;
  let byteCount = 0;
  for (const [i, write] of writes.entries()) {
    byteCount += bytesOf(write);
    if (i === first || (i - first < BATCH_KEYS_MAX && byteCount <= BATCH_BYTES_MAX)) continue;
    yield writes.slice(first, i);
    first = i;
    byteCount = bytesOf(write);
  }
  yield writes.slice(first);
}

function operationOf({ key, value, expiryMs }: KeyWrite): Operation {
  const condition = { kind: "always" } as const;
  if (value === null) return { type: "delete", key, condition, returnOld: false };
  const expiry = expiryMs === 0 ? ({ kind: "none" } as const) : ({ kind: "at", ms: expiryMs } as const);
  return { type: "put", key, value, expiry, condition, returnOld: false };
}

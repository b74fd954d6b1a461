/**
 * Implements `Snapshot` (database.ts). It renews its lease until it is closed, so the snapshots of a dead program end
 * soon.
 */
import type { PastPoint } from "../../wire/binary-request-format.ts";
import { TypedBucket } from "../bucket.ts";
import { type PlainRequest, plainCall, type RetryingCaller, type ReplyOf } from "../transport/retrying-caller.ts";
import type { BucketOptions, CallOptions, Snapshot, SnapshotBucket } from "../database.ts";
import { EnvelopeError, HistoryGoneError } from "../errors.ts";
import { checkOptions } from "../known-options.ts";
import { Values } from "../values.ts";
import { snapshotBucket } from "./past-bucket.ts";
import { PastCalls, timeOfVersion } from "./past-calls.ts";
import { jsonFields } from "../result-json.ts";

const LEASE_MS = 60_000;
const RENEW_MS = 10_000;
const RELEASE_MS = 1_000;

export class HeldSnapshot implements Snapshot {
  readonly version: bigint;
  readonly time: Date;
  readonly #caller: RetryingCaller;
  readonly #taken: ReplyOf<"snapshot">;
  readonly #open: Set<Snapshot>;
  readonly #timer: ReturnType<typeof setInterval>;
  /** A transaction's function has taken it, and so reads the present through `db`. */
  readonly #isGuarded: boolean;
  #closed: Promise<void> | null = null;

  private constructor(caller: RetryingCaller, taken: ReplyOf<"snapshot">, open: Set<Snapshot>) {
    this.version = taken.version;
    this.time = timeOfVersion(taken.version);
    this.#caller = caller;
    this.#taken = taken;
    this.#isGuarded = caller.outerCalls.isGuarded;
    this.#open = open.add(this);
    this.#timer = setInterval(() => this.#renew(), RENEW_MS);
    this.#timer.unref?.();
  }

  /** The snapshot is in `open` until it is closed. */
  static async take(caller: RetryingCaller, options: CallOptions, open: Set<Snapshot>): Promise<Snapshot> {
    checkOptions("call", options);
    const call = plainCall("read", { type: "takeSnapshot", leaseMs: LEASE_MS });
    return jsonFields(new HeldSnapshot(caller, await caller.perform(call, options, ["snapshot"]), open));
  }

  bucket<T = unknown, K = string>(name: string, options: BucketOptions<T, K> = {}): SnapshotBucket<T, K> {
    const values = new Values(options);
    if (this.#isGuarded) this.#caller.outerCalls.noteRead(name);
    const calls = new PastCalls(this.#caller, name, () => this.#point());
    return snapshotBucket(new TypedBucket(calls, values), calls, values) as SnapshotBucket<T, K>;
  }

  close(): Promise<void> {
    clearInterval(this.#timer);
    this.#open.delete(this);
    const { version, id } = this.#taken;
    this.#closed ??= this.#send({ type: "releaseSnapshot", version, id }, RELEASE_MS).then(() => undefined);
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The client checks for a closed snapshot, because the nodes still answer while another holder shares the moment. */
  #point(): PastPoint {
    if (this.#closed !== null) throw new HistoryGoneError("the snapshot was closed or has expired");
    return { kind: "snapshot", value: this.version };
  }

  async #renew(): Promise<void> {
    const { version, id } = this.#taken;
    const error = await this.#send({ type: "renewSnapshot", version, id, leaseMs: LEASE_MS }, RENEW_MS);
    if (error?.code === "HISTORY_GONE") await this.close();
  }

  /**
   * Returns the error, if any. The node that took the snapshot is preferred, because it counts the snapshots of each
   * user.
   */
  async #send(request: PlainRequest, timeoutMs: number): Promise<EnvelopeError | null> {
    try {
      const call = plainCall("read", request, this.#taken.node);
      // Open calls may need the snapshot while the database closes.
      await this.#caller.openCalls.resume({ timeoutMs }, () => this.#caller.perform(call, { timeoutMs }, ["done"]));
      return null;
    } catch (cause) {
      if (cause instanceof EnvelopeError) return cause;
      throw cause;
    }
  }
}

/** The requests that read one bucket at one moment. */
import type { KeyOperation, OperationReply, ScanReplyEntry } from "../../wire/binary-messages.ts";
import type { PastPoint } from "../../wire/binary-request-format.ts";
import { type Call, type RetryingCaller, expected, bucketRead, type ReplyOf } from "../transport/retrying-caller.ts";
import type { CallOptions, CountOptions, PastTime, ScanOptions } from "../database.ts";
import { InvalidArgumentError, ProtocolError } from "../errors.ts";
import { KeyCalls, type QueryFields, type QueryReply } from "../key-calls.ts";
import { checkedInstant, checkedVersion } from "../keys.ts";
import { checkOptions } from "../known-options.ts";
import { errorFrom, isOutdated } from "../transport/retry-policy.ts";
import { scanPages, wireScan } from "../scan.ts";

const OUTDATED = "the node runs 0.11.0, whose snapshots have no queries; upgrade every member";

export class PastCalls extends KeyCalls {
  readonly #point: () => PastPoint;

  /** `point` throws if the moment has been closed. */
  constructor(caller: RetryingCaller, bucket: string, point: () => PastPoint) {
    super(caller, bucket);
    this.#point = point;
  }

  override requirePresent(): void {
    throw new InvalidArgumentError("a read of a snapshot or of history cannot be verified: proofs show the present");
  }

  override async read<Type extends OperationReply["type"]>(
    operation: KeyOperation,
    options: CallOptions,
    ...types: readonly Type[]
  ): Promise<ReplyOf<Type>> {
    const [reply] = await this.batch([operation], false, options);
    if (reply === undefined) throw new ProtocolError("the node answers a read with no result");
    if (reply.type === "error") throw errorFrom(reply);
    return expected(reply, types);
  }

  /** Only the node knows whether a `call` writes, and it refuses one that does. */
  override transmit<Type extends OperationReply["type"]>(
    operation: KeyOperation,
    _tellsVersion: boolean,
    options: CallOptions,
    types: readonly Type[],
  ): Promise<ReplyOf<Type>> {
    return this.read(operation, options, ...types);
  }

  /** The batch must have at least one operation. */
  override async batch(
    operations: readonly KeyOperation[],
    _isAtomic: boolean,
    options: CallOptions,
  ): Promise<readonly OperationReply[]> {
    const at = this.#point();
    const call: Call = {
      kind: "read",
      failsAsWhole: true,
      byteCount: operations.reduce((sum, { key }) => sum + key.length, 0),
      leader: () => this.leaderOf(operations[0]!.key),
      request: (deadlineMs) => ({ type: "readAt", deadlineMs, bucket: this.bucket, at, operations }),
    };
    return (await this.caller.perform(call, options, ["results"])).results;
  }

  /** Only the buckets of a snapshot have queries. */
  override async query<Type extends QueryReply>(
    fields: QueryFields,
    options: CallOptions,
    type: Type,
  ): Promise<ReplyOf<Type>> {
    const request = { ...fields, type: `${fields.type}At`, snapshot: this.#point().value };
    try {
      return await super.query(request as QueryFields, options, type);
    } catch (cause) {
      // With the node's own message, a total would try the requests of that release.
      throw cause instanceof ProtocolError && isOutdated(cause)
        ? new ProtocolError(OUTDATED, cause.retry, cause)
        : cause;
    }
  }

  pages(options: ScanOptions, since: PastPoint | null): AsyncIterable<readonly ScanReplyEntry[]> {
    this.caller.outerCalls.noteCall();
    return scanPages(
      this.caller,
      { ...wireScan(this.bucket, options), type: "scanAt", at: this.#point(), since },
      options,
    );
  }

  async count(options: CountOptions = {}): Promise<number> {
    checkOptions("count", options);
    const { bucket, prefix, lower, upper } = wireScan(this.bucket, options);
    const call = bucketRead(this.caller, { type: "countAt", bucket, at: this.#point(), prefix, lower, upper });
    return Number((await this.caller.perform(call, options, ["integer"])).value);
  }
}

export function pointOf(time: PastTime): PastPoint {
  if (typeof time === "bigint") return { kind: "version", value: checkedVersion(time, "a bigint as a moment") };
  const ms = time instanceof Date ? time.getTime() : time;
  if (typeof ms !== "number" || !Number.isSafeInteger(Math.floor(ms)) || ms < 0) {
    throw new InvalidArgumentError("a moment is a Date or milliseconds since 1970, or a version");
  }
  return { kind: "time", value: BigInt(Math.floor(checkedInstant(ms))) };
}

/** The upper 48 bits of a version are milliseconds since 1970. */
export function timeOfVersion(version: bigint): Date {
  return new Date(Number(version >> 16n));
}

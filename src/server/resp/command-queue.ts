/**
 * The commands that a client has queued between MULTI and EXEC, packed into one array until they run.
 * Limited in number and bytes; after one refused command the whole transaction fails. Main thread only.
 */
import { catching, type Waiting } from "../../core/waiting.ts";
import { TRANSACTION_KEYS_MAX } from "../../record/transaction-format.ts";
import { copyBytes, copyWithRoom, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { RequestArguments } from "../../wire/request-arguments.ts";
import type { ConnectedClient, QueuedCommands } from "../command-api/command-client.ts";
import { type CommandInfo, runsAsScript } from "../command-api/command-info.ts";
import { pastKeyCount } from "../commands/keys/read-past.ts";
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import { bucketName, selectedName } from "../access/bucket-name.ts";
import { status } from "../command-api/replies.ts";
import { replyOutcome, selectionProblem } from "../admin/login-actor.ts";

const BYTES_AT_FIRST = 256;
/** The memory of a number in an array. */
const LENGTH_BYTES = 8;
/** EXEC runs all their handlers at once, which takes some tens of milliseconds. */
export const QUEUED_COMMANDS_MAX = 32_768;
/** A name, and a key and a value for each operation. */
const ARGUMENTS_MAX = 3 * TRANSACTION_KEYS_MAX;
const MANY_KEYS_QUEUED = `ERR too many arguments for a transaction, the limit is ${ARGUMENTS_MAX}`;

/** Reads of the past are no part of the transaction, so its limit on values does not cover them. */
const PAST_KEYS_MAX = 64;
const MANY_PAST_KEYS = `ERR a transaction reads at most ${PAST_KEYS_MAX} keys of the past`;

export class CommandQueue implements QueuedCommands {
  count = 0;
  /** Whether a command was refused, so that EXEC does nothing. */
  isSpoiled = false;
  /** The bucket that the last queued SELECT or USE will choose. */
  bucket: string | null = null;
  /** The size of all arguments. */
  byteCount = 0;
  /** Whether all commands only use keys, run scripts or publish, and which of that they do. */
  isOnData = true;
  writes = false;
  hasScript = false;
  publishes = false;
  #bytes: Uint8Array = EMPTY_BYTES;
  #usedBytes = 0;
  /** For each command the number of its arguments, and then their lengths. */
  readonly #lengths: number[] = [];
  #argumentCount = 0;
  #pastKeyCount = 0;
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Queues a command. Returns an error reply if it is refused. */
  add(entry: CommandInfo, request: RequestArguments): string | null {
    const problem = this.#problemWith(entry, request);
    if (problem === null) {
      this.#pack(request);
      const isScript = runsAsScript(entry, request);
      this.isOnData &&= entry.isOnKeys || isScript || entry.order !== undefined;
      this.writes ||= entry.isWrite;
      this.hasScript ||= isScript;
      this.publishes ||= entry.order === "message";
    } else this.isSpoiled = true;
    return problem;
  }

  get heldBytes(): number {
    return this.#bytes.length + this.#lengths.length * LENGTH_BYTES;
  }

  /** Each request stays valid. */
  *requests(): Generator<RequestArguments, void> {
    const lengths = this.#lengths;
    for (let at = 0, start = 0; at < lengths.length; ) {
      const request = new RequestArguments();
      let end = 0;
      for (let left = lengths[at++]!; left > 0; left--) {
        request.push(end, end + lengths[at]!);
        end += lengths[at++]!;
      }
      request.bytes = this.#bytes.subarray(start, start + end);
      start += end;
      yield request;
    }
  }

  #pack(request: RequestArguments): void {
    if (this.byteCount > this.#bytes.length) {
      const roomBytes = Math.max(BYTES_AT_FIRST, this.byteCount, Math.min(this.#bytesMax, 2 * this.#usedBytes));
      this.#bytes = copyWithRoom(this.#bytes.subarray(0, this.#usedBytes), roomBytes);
    }
    this.count += 1;
    this.#lengths.push(request.count);
    for (let i = 0; i < request.count; i++) {
      copyBytes(request.bytes, request.starts[i]!, request.ends[i]!, this.#bytes, this.#usedBytes);
      this.#lengths.push(request.byteCount(i));
      this.#usedBytes += request.byteCount(i);
    }
  }

  #problemWith(entry: CommandInfo, request: RequestArguments): string | null {
    if (entry.exclusive && !entry.selectsBucket && entry.isQueued?.(request) !== true)
      return `ERR Command not allowed inside a transaction: '${entry.name}' is about more than keys of one shard`;
    if (entry.name === "read") this.#pastKeyCount += pastKeyCount(request);
    if (this.#pastKeyCount > PAST_KEYS_MAX) return MANY_PAST_KEYS;
    this.#argumentCount += request.count;
    if (this.#argumentCount > ARGUMENTS_MAX) return MANY_KEYS_QUEUED;
    if (this.count >= QUEUED_COMMANDS_MAX)
      return `ERR too many commands in a transaction, the limit is ${QUEUED_COMMANDS_MAX}`;
    for (let i = 0; i < request.count; i++) this.byteCount += request.byteCount(i);
    return this.byteCount > this.#bytesMax
      ? `ERR the transaction is too large, the limit is ${this.#bytesMax} bytes`
      : null;
  }
}

// SELECT and USE between MULTI and EXEC. EXEC runs all handlers at once, so the bucket is looked up when the command is
// queued.

/**
 * Answers the queued command. A missing or forbidden bucket fails the transaction, whose writes would go to the wrong
 * one.
 */
export function queueSelection(client: ConnectedClient, queue: CommandQueue, request: RequestArguments): void {
  replyOutcome(client, checkSelection(client, queue, request), () => status("QUEUED"));
}

function* checkSelection(
  { coordinator, login }: ConnectedClient,
  queue: CommandQueue,
  request: RequestArguments,
): Waiting {
  const isNumber = request.word(0) === "select";
  const name = isNumber ? NUMBERED_BUCKETS[Number(request.integer(1) ?? -1)] : bucketName(request.view(1));
  // As in Redis, an invalid argument is an error of this command alone, at EXEC.
  if (name === undefined || name === null) return;
  const chosen = (): string => (isNumber ? selectedName(coordinator, name) : name);
  queue.bucket = chosen();
  const error = yield* catching(coordinator.buckets.lookUp(name));
  const problem = selectionProblem(login, chosen()) ?? error;
  if (problem === undefined) return;
  queue.isSpoiled = true;
  throw problem;
}

/**
 * The transactions of one connection: its watched keys, the commands queued since MULTI, the transactions that EXEC has
 * started, and the interactive transaction since BEGIN. Main thread only.
 */
import { type BucketRef, type Waiter, waiterOf } from "../../cluster/api/request.ts";
import type { Publication } from "../../cluster/changes/changes-frame-format.ts";
import type { InteractiveTransaction } from "../../cluster/interactive/interactive.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import {
  type Condition,
  encodeTransaction,
  type Transaction,
  type TransactionOperation,
} from "../../record/transaction-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { RespWriter } from "../../wire/resp-writer.ts";
import type { ConnectedClient, QueuedCommands, TransactionState } from "../command-api/command-client.ts";
import { CommandQueue, queueSelection } from "./command-queue.ts";
import type { CommandInfo } from "../command-api/command-info.ts";
import { EXECUTED_COMMAND_BYTES, type UnderwayAccount } from "../port/underway.ts";
import type { ClientOutbox } from "./client-outbox.ts";
import type { ReplyStream } from "./reply-stream.ts";
import { TransactionRun } from "./transaction-run.ts";
import type { WatchList } from "../command-api/watch-list.ts";
import type { Invocation } from "../command-api/scripting.ts";

/** This bit marks the tags of replies within a transaction. It lies above the bits that a reply stream uses. */
export const WITHIN_TRANSACTION = 0x4000_0000;
/** What a running command counts towards `clientMemoryBytes` besides its arguments. */
const COMMAND_BYTES = 256;
const MULTI_REPLY_BYTES = "+OK\r\n".length;
const QUEUED_REPLY_BYTES = "+QUEUED\r\n".length;

type TransactingClient = ConnectedClient & { readonly underway: UnderwayAccount; readonly outbox: ClientOutbox };

export class ClientTransactions implements TransactionState {
  open: InteractiveTransaction | null = null;
  last: InteractiveTransaction | null = null;
  /** While the handlers of queued commands run, this collects their reads, writes and replies. */
  gathering: TransactionRun | null = null;
  /** The unsent replies only acknowledge a transaction that is under way. They leave with its reply, in one write. */
  holdsReplies = false;
  readonly #client: TransactingClient;
  readonly #replies: ReplyStream;
  readonly #newReplies: (firstTag: number) => ReplyStream;
  #watches: WatchList | null = null;
  #queue: CommandQueue | null = null;
  /** The transactions without a reply, oldest first. */
  readonly #runs: TransactionRun[] = [];
  /** The memory of the commands of those transactions. */
  #runBytes = 0;
  #readCount = 0;
  /** The tags of replies keep counting through all runs, so a tag names its run, and a late reply finds none. */
  #nextTag = 0;

  constructor(client: TransactingClient, replies: ReplyStream, newReplies: (firstTag: number) => ReplyStream) {
    this.#client = client;
    this.#replies = replies;
    this.#newReplies = newReplies;
  }

  /** The keys that are watched for the next transaction. */
  get watches(): WatchList | null {
    return this.#watches;
  }

  set watches(watches: WatchList | null) {
    this.#client.port.traffic.watchingCount += Number(watches !== null) - Number(this.#watches !== null);
    this.#watches = watches;
  }

  /** The memory of queued commands, of watches and of the transactions under way. */
  get heldBytes(): number {
    const waitingBytes = this.queuedBytes + (this.watches?.heldBytes ?? 0);
    return waitingBytes + this.#runBytes + (this.last?.heldBytes ?? 0);
  }

  /** The memory of running transactions, plus the expected size of their reads. */
  get expectedBytes(): number {
    return this.#runBytes + this.#readCount * this.#client.account.expectedBytes;
  }

  /** The commands since MULTI. */
  get queue(): CommandQueue | null {
    return this.#queue;
  }

  get isGathering(): boolean {
    return this.gathering !== null;
  }

  /** Commands since MULTI; null: there was none. */
  get queuedCount(): number | null {
    return this.#queue?.count ?? null;
  }

  get queuedBytes(): number {
    return this.#queue === null ? 0 : this.#queue.heldBytes;
  }

  /** The bucket in which the next command will run. */
  get bucketName(): string {
    return this.#queue?.bucket ?? this.#client.bucketName;
  }

  get bucket(): BucketRef {
    const name = this.#queue?.bucket ?? null;
    return name === null ? this.#client.session.bucket : this.#client.coordinator.buckets.ref(name);
  }

  get isQueueing(): boolean {
    return this.#queue !== null;
  }

  beginQueue(): void {
    this.#queue = new CommandQueue(this.#client.port.settings.valueBytesMax);
  }

  /** Ends the queueing and returns the queue; null if MULTI was not sent. */
  endQueue(): CommandQueue | null {
    const queue = this.#queue;
    this.#queue = null;
    return queue;
  }

  /** Queues or refuses a command within a transaction. Returns false if the command must run now. */
  takes(entry: CommandInfo, request: RequestArguments): boolean {
    if (this.open !== null && !entry.afterBegin) {
      this.spoilQueue();
      this.#client.replyError(`ERR '${entry.name}' is not allowed between BEGIN and COMMIT`);
      return true;
    }
    if (this.#queue === null || entry.immediate) return false;
    const client = this.#client;
    const problem = this.#queue.add(entry, request);
    if (problem !== null) client.replyError(problem);
    else if (entry.selectsBucket) queueSelection(client, this.#queue, request);
    else {
      client.begin().simple("QUEUED");
      client.end();
    }
    return true;
  }

  /** The error for a command that is refused early. A refused EXEC also discards the transaction. */
  refusal(entry: CommandInfo, text: string): string {
    if (entry.name !== "exec") return text;
    this.#queue = null;
    this.watches = null;
    return `EXECABORT Transaction discarded because of: ${text.replace(/^ERR /, "")}`;
  }

  /** A command was refused before it could be queued or run, so the transaction would lack a part. */
  spoilQueue(): void {
    this.open?.fail("has had a command refused");
    if (this.#queue !== null) this.#queue.isSpoiled = true;
  }

  /** Executes the queued commands under these conditions, and answers EXEC. */
  run(queue: QueuedCommands, conditions: readonly Condition[]): void {
    const { count, byteCount, heldBytes } = queue;
    const client = this.#client;
    const { session } = client;
    const acknowledgedBytes = MULTI_REPLY_BYTES + count * QUEUED_REPLY_BYTES;
    const holdsReplies = this.#replies.openCount === 0 && this.#replies.unsentBytes <= acknowledgedBytes;
    this.holdsReplies ||= holdsReplies;
    const slot = client.defer();
    client.underway.add(slot, heldBytes + count * EXECUTED_COMMAND_BYTES);
    const replies = this.#newReplies(this.#nextTag);
    const run = new TransactionRun(replies, (write) => {
      if (client.isGone) return;
      if (holdsReplies) this.holdsReplies = false;
      this.#runs.splice(this.#runs.indexOf(run), 1);
      this.#runBytes -= runBytes;
      this.#readCount -= readCount;
      client.answer(slot, write);
    });
    this.#runs.push(run);
    const first = session.bucket;
    this.gathering = run;
    // Commands such as COMMAND DOCS reply at once, and with much more than they ask.
    const { outputBytesMax } = client.limits;
    const isTooLarge = (): boolean => replies.unsentBytes > outputBytesMax;
    for (const request of queue.requests()) if (!isTooLarge()) this.#gather(run, request);
    this.gathering = null;
    this.#nextTag = replies.lastTag + 1;
    const readCount = replies.openReadCount;
    const runBytes = heldBytes + count * COMMAND_BYTES + replies.heldBytes;
    this.#readCount += readCount;
    this.#runBytes += runBytes;
    const last = session.bucket;
    if (last !== first) {
      // A queued SELECT lasts only if the transaction commits.
      client.useBucket(first);
      run.effects.push(() => client.isGone || client.useBucket(last));
    }
    const { steps } = run;
    if (queue.publishes) {
      const writes = steps.some(({ kind }) => kind !== "read");
      client.outbox.expect(slot, byteCount);
      run.inTurn = (conclude) => client.outbox.inTurn(slot, writes, conclude);
    } else if (!client.outbox.isEmpty) run.effects.push(() => client.outbox.succeeded(slot));
    if (isTooLarge())
      run.resolve(
        0,
        errorResult("TOO_LARGE", `the replies take more than ${outputBytesMax} bytes; nothing was written`),
      );
    else if (steps.length + conditions.length === 0) run.decided();
    else if (steps.every((step) => step.kind !== "script")) {
      client.keys.transact(session.ordering, session.bucket, { conditions, operations: steps }, run, 0);
    } else {
      const finish = (result: Result): void => run.resolve(0, result);
      client.port.scripts.submit({ caller: client, bucket: client.bucketName, steps, conditions, byteCount, finish });
    }
  }

  gatherScript(invocation: Invocation, done: (result: Result) => void): void {
    const run = this.gathering!;
    run.add({ ...invocation, earlierEffects: run.effects.splice(0) }, waiterOf(done), 0);
  }

  afterExec(followUp: (next: () => void) => void): void {
    this.gathering!.followUps.push((next) => followUp(() => this.#client.port.clock.soon(next)));
  }

  publish(message: Publication): void {
    const { outbox } = this.#client;
    if (this.gathering === null) return outbox.publish(message);
    const tag = this.#client.defer();
    // A queued command owns its bytes.
    this.gathering.effects.push(() => outbox.send(message, tag));
  }

  /** Adds several operations as one. The result is that of `Coordinator.transact`. */
  addAll(transaction: Transaction, waiter: Waiter, tag: number): void {
    const [first] = transaction.operations;
    if (this.open !== null) {
      this.open.execute(this.#client.bucketName, [transaction], 0, (result) => waiter.resolve(tag, onlyResult(result)));
    } else if (first?.kind === "write" && first.toBucket !== undefined) {
      // An encoded transaction has no names of buckets.
      this.add(first, { resolve: (_, result) => waiter.resolve(tag, { kind: "results", results: [result] }) }, 0);
    } else {
      const [key, value] = [first?.key ?? EMPTY_BYTES, encodeTransaction(transaction)];
      this.add({ kind: "write", type: CommandType.transaction, modifiers: 0, key, value, expiryMs: 0 }, waiter, tag);
    }
  }

  /** Whether operations belong to a transaction, and go to `add`. */
  get isInside(): boolean {
    return this.gathering !== null || this.open !== null;
  }

  add(operation: TransactionOperation, waiter: Waiter, tag: number): void {
    if (this.gathering !== null) return this.gathering.add(inBucket(operation, this.#client.bucketName), waiter, tag);
    const resolve = (_: number, result: Result): void => waiter.resolve(tag, onlyResult(result));
    this.addAll({ conditions: [], operations: [operation] }, { resolve }, 0);
  }

  /** Passes a result to the reply stream of its transaction. */
  resolve(tag: number, result: Result): void {
    const run = this.#runOf(tag);
    run?.replies.resolve(tag - WITHIN_TRANSACTION, result);
  }

  answer(tag: number, write: (reply: RespWriter) => void, readBytes: number): void {
    const run = this.#runOf(tag);
    run?.replies.answer(tag - WITHIN_TRANSACTION, write, readBytes);
    run?.finishIfDone();
  }

  /** Resets the connection's state. Transactions under way are still answered. */
  drop(): void {
    this.open?.rollBack("has lost its client");
    this.open = null;
    this.last = null;
    this.watches = null;
    this.#queue = null;
  }

  /** The connection is gone. */
  end(): void {
    this.drop();
    for (const { replies } of this.#runs.splice(0)) replies.abandon();
  }

  /** Runs the handler of a queued command. One that replies nothing has a null in its place. */
  #gather(run: TransactionRun, request: RequestArguments): void {
    const { openCount, unsentBytes } = run.replies;
    this.#client.runInner(request);
    if (run.replies.openCount === openCount && run.replies.unsentBytes === unsentBytes) {
      run.replies.begin({ version: this.#client.session.version, replies: "on" }).nil();
      run.replies.end();
    }
    run.replied();
  }

  #runOf(tag: number): TransactionRun | null {
    return this.#runs.find(({ replies }) => replies.isOpen(tag - WITHIN_TRANSACTION)) ?? null;
  }
}

/** A spread would take several times as long. */
function inBucket(operation: TransactionOperation, bucket: string): TransactionOperation {
  if (operation.kind === "read")
    return { kind: "read", key: operation.key, metadataOnly: operation.metadataOnly, query: operation.query, bucket };
  const { type, modifiers, key, value, expiryMs, toBucket } = operation;
  return { kind: "write", type, modifiers, key, value, expiryMs, toBucket, bucket };
}

function onlyResult(result: Result): Result {
  return result.kind === "results" ? result.results[0]! : result;
}

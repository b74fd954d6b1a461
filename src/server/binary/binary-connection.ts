/**
 * A connection of the binary protocol. It decodes frames into requests for its session, and sends replies in the order
 * in which they are ready.
 *
 *   bytes → magic → frames → (expand) → decode → session ──reply──▶ output ──▶ socket
 *
 * An invalid message is answered with an error. If the framing itself is broken, the client gets the reason (with
 * request id 0), and the connection is closed. port-connection.ts has the rules that both protocols share. Main thread
 * only.
 */
import { crc32Range } from "../../core/bytes/crc32.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Timer } from "../../env/clock.ts";
import type { Connection, SendOutcome } from "../../env/network.ts";
import {
  BINARY_MAGIC,
  type BinaryFrame,
  BinaryFrameReader,
  compressedParts,
  NO_REQUEST,
} from "../../wire/binary-format.ts";
import type { CompressionName } from "../../wire/binary-messages.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import { type BinaryRequest, decodeRequest } from "../../wire/binary-request-format.ts";
import { expand } from "../../wire/body-compression.ts";
import { PackReader } from "../../wire/message-pack.ts";
import type { ShownClient } from "../command-api/command-client.ts";
import { ANYBODY } from "../access/principal.ts";
import { draftBuckets, operationCountOf } from "./rights.ts";
import { RequestTimer } from "./request-timer.ts";
import type { ConnectionPort } from "../connection/connection-port.ts";
import { LONG_REPLY_BYTES } from "../port/client-memory.ts";
import { errorReply } from "../command-api/texts.ts";
import { type OwedReplies, PortConnection } from "../connection/port-connection.ts";
import { type BinaryServices, BinarySession } from "./binary-session.ts";
import type { ReplySink } from "./pending-requests.ts";
import { FrameOutput, type WriterPool } from "./frame-output.ts";
import { LoginGuard } from "./login-guard.ts";
import { ARGUMENT_BYTES, OPERATION_BYTES } from "../port/underway.ts";
import { failure, TOO_MANY_REQUESTS } from "./replies.ts";
import type { Pace } from "../port/turn-shares.ts";

const ARGUMENTS_PER_OPERATION = 4;
const REQUEST_BYTES = ARGUMENTS_PER_OPERATION * ARGUMENT_BYTES;
/** In microseconds (connection-share.ts). */
const TRACE_COST = 5;
/** The largest frame of a client that has not been welcomed. */
const UNAUTHENTICATED_FRAME_BYTES_MAX = 16 * 1024;
/** Requests before the login until the connection is closed. */
const UNAUTHENTICATED_REQUESTS_MAX = 100;
/** A client whose pings are not read hears nothing for at most twice this time. */
const PONG_MS = 200;

/** The interface of the port for connections of the binary protocol. */
export interface BinaryPort extends ConnectionPort {
  readonly binary: BinaryServices & { readonly writers: WriterPool };
}

/** The thread needs one reader, because each body is decoded before the next one is read. */
const BODY = new PackReader();

export class BinaryConnection extends PortConnection implements OwedReplies, ReplySink {
  declare readonly port: BinaryPort;
  /** Requests, including invalid ones. */
  commandCount = 0;
  readonly session: BinarySession;
  protected readonly replies = this;
  readonly #frames = new BinaryFrameReader(crc32Range);
  readonly #output: FrameOutput;
  readonly #timer: RequestTimer;
  #magicBytes = 0;
  /** The expanded size of the last request. */
  #bodyBytes = 0;
  /** The arrival time of the oldest unparsed bytes, on the monotonic clock. */
  #receivedMs = 0;
  #pongTimer: Timer | null = null;
  /** Whether there has been a reply since that timer was set. */
  #hasReplied = false;

  constructor(id: number, port: BinaryPort, connection: Connection) {
    super(id, port, connection);
    this.#timer = new RequestTimer(port.operations, this);
    this.#output = new FrameOutput(port.binary.writers);
    this.#frames.frameBytesMax = UNAUTHENTICATED_FRAME_BYTES_MAX;
    this.session = new BinarySession(port.binary, this, new LoginGuard(this.login));
  }

  get unansweredCount(): number {
    return this.session.pending.count;
  }

  get unsentBytes(): number {
    return this.#output.unsentBytes;
  }

  /** The pages of a scan count here too, because a client that grants no credits keeps them for any time. */
  get requestBytes(): number {
    const { scans, transactions, waits, messages } = this.session;
    return this.keptBytes + scans.heldBytes + transactions.heldBytes + waits.heldBytes + messages.heldBytes;
  }

  get arrivingBytes(): number {
    return this.#frames.heldBytes;
  }

  get announcedBytes(): number {
    return this.#frames.announcedBytes;
  }

  get completedCount(): number {
    return this.commandCount;
  }

  protected get hasFurtherInput(): boolean {
    return this.#frames.hasMore;
  }

  protected get underwayCount(): number {
    return this.session.pending.keyWeight;
  }

  protected isUnanswered(id: number): boolean {
    return this.session.pending.isUnderway(id);
  }

  protected get mayHoldLocks(): boolean {
    return this.session.transactions.count > 0;
  }

  protected addLastError(code: ErrorCode, message: string): void {
    this.reply(NO_REQUEST, failure(code, message));
  }

  protected get outputBytes(): number {
    return this.#output.heldBytes;
  }

  protected readonly queuedBytes = 0;

  get shown(): ShownClient {
    const { clientName, clientVersion, lastRequest, keys } = this.session;
    const library = [clientName, clientVersion] as const;
    return {
      ...{ name: clientName, bucket: keys.bucketName, lastCommand: lastRequest, library, protocol: "protocol=binary" },
      ...{ inputBytes: this.keptBytes, queuedCount: null, queuedBytes: 0 },
    };
  }

  /** A connection has one hello, so a client without a login must reconnect when the node begins to require one. */
  principalChanged(): void {
    this.session.rightsChanged();
    if (this.login.isUnauthenticated && this.session.isGreeted)
      this.dismiss("a user was added, so a login is required now");
    else this.share.become(this.login.tenantName(this.session.keys.bucketName));
  }

  /**
   * The client cannot log in again to ask for the outcome of a write. So each request that has begun is answered, and a
   * last error says that no other was executed.
   */
  dismiss(reason: string): void {
    if (this.isGone) return;
    this.port.log.info("client closed", { client: this.id, address: this.remoteAddress, reason });
    const refusal = failure("UNAUTHENTICATED", `the connection is closed: ${reason}`);
    const doubt = failure("UNKNOWN_OUTCOME", `${refusal.message}; the request may have been executed`);
    this.session.pending.giveUpAll(doubt, failure("UNAVAILABLE", refusal.message, "safe"));
    this.reply(NO_REQUEST, refusal);
    this.giveUp();
  }

  // ── for the connection ──

  override endInput(): void {
    this.session.transactions.stop();
    super.endInput();
  }

  override finish(): void {
    if (!this.isGone) this.session.scans.stop();
    this.session.watches.stop();
    this.session.waits.stop();
    this.session.messages.stop();
    super.finish();
  }

  get openCount(): number {
    return this.session.pending.weight;
  }

  get openReadCount(): number {
    return this.session.pending.openReadCount;
  }

  get readAccount(): MemoryAccount {
    return this.account;
  }

  get pace(): Pace {
    return this.share;
  }

  protected get keptBytes(): number {
    return this.#frames.heldBytes;
  }

  protected get isHeldUp(): boolean {
    return this.session.isBeingGreeted || this.session.keys.isInsideBatch;
  }

  /** A client sends its calls for all buckets over one connection, so a backlog of one bucket must not block it. */
  protected override get isOverdue(): boolean {
    const { clock, intake } = this.port;
    return clock.monotonicMs() - this.#receivedMs > intake.shares.delayMsMax;
  }

  /**
   * The client's pings are not answered now, so it gets pongs unasked. They also find a client that has gone: a closed
   * socket looks like a half-closed one until a write fails, and its reads would keep their places in the pool.
   */
  protected override stoppedTaking(): void {
    if (this.#pongTimer !== null || this.isGone) return;
    this.#hasReplied = false;
    this.#pongTimer = this.port.clock.after(PONG_MS, () => {
      this.#pongTimer = null;
      const isSilent = !this.#hasReplied && this.unsentBytes === 0;
      const isWaiting = this.unansweredCount > 0 || this.keptBytes > 0 || this.arrival.isKeptWaiting;
      if (isSilent && isWaiting && this.session.isGreeted) this.reply(NO_REQUEST, { type: "pong" });
      if (!this.isTaking) this.stoppedTaking();
    });
  }

  protected get isInsideRequest(): boolean {
    return this.#magicBytes < BINARY_MAGIC.length || this.#frames.insideFrame;
  }

  protected take(bytes: Uint8Array): boolean {
    if (!this.#takeMagic(bytes)) {
      this.abort("its first bytes are not the magic of the binary protocol");
      return false;
    }
    if (!this.isStalled) this.#receivedMs = this.lastInputMs;
    this.#timer.seal();
    return true;
  }

  protected sendReplies(bytesMax: number): SendOutcome {
    return this.#output.send(this.connection, bytesMax);
  }

  protected repliesLeft(): void {
    this.#timer.sent();
    if (this.isFull) return;
    this.session.scans.resume();
    this.session.watches.resume();
    this.session.messages.resume();
  }

  protected inputEnded(): void {
    this.session.scans.endAccounts();
  }

  protected answerAsUnknown(): void {
    this.session.pending.giveUpAll();
  }

  /** An idle reader and an empty output hold no memory. */
  protected giveBack(): void {}

  protected release(): void {
    this.#timer.endAnswered(this.port.clock.monotonicMs());
    this.#pongTimer?.cancel();
    this.#output.release();
    this.session.end();
  }

  // ── from the session ──

  reply(id: number, reply: BinaryReply): void {
    if (this.isGone) return;
    if (reply.type === "error") this.port.traffic.noteError(errorReply(reply.code, ""));
    this.#timer.replied(id, reply);
    this.#hasReplied = true;
    const before = this.#output.unsentBytes;
    this.#output.add(id, reply);
    if (this.#output.unsentBytes - before > LONG_REPLY_BYTES) this.settle();
    this.touch();
  }

  agreed(compression: CompressionName | null): void {
    this.#output.compression = compression;
    this.#frames.frameBytesMax = this.port.binary.limits.frameBytesMax;
  }

  /** The port executes reads before it flushes. */
  gathering(): void {
    this.touch();
  }

  eased(): void {
    if (this.isStalled) this.touch();
  }

  get isFull(): boolean {
    return this.#output.unsentBytes > this.port.outputPauseBytes;
  }

  // ── requests in ──

  /** Feeds the bytes after the magic to the frame reader. Returns false if the magic is wrong. */
  #takeMagic(bytes: Uint8Array): boolean {
    let offset = 0;
    while (this.#magicBytes < BINARY_MAGIC.length && offset < bytes.length) {
      if (bytes[offset] !== BINARY_MAGIC[this.#magicBytes]) return false;
      this.#magicBytes += 1;
      offset += 1;
    }
    this.#frames.feed(offset === 0 ? bytes : bytes.subarray(offset));
    return true;
  }

  /** Returns false if no frame is complete, or if the framing is broken. */
  protected takeRequest(): boolean {
    try {
      const frame = this.#frames.next();
      if (frame === null) return false;
      this.commandCount += 1;
      const request = this.#decoded(frame);
      if (request !== null && this.#isCounted(frame, request)) {
        if (this.session.isGreeted) this.#timer.begin(frame.requestId, request);
        this.session.handle(frame.requestId, request, this.#receivedMs);
        const objectBytes = "operations" in request ? request.operations.length * OPERATION_BYTES : REQUEST_BYTES;
        this.underway.add(frame.requestId, this.#bodyBytes + objectBytes);
      }
      if (this.login.isUnauthenticated && this.commandCount > UNAUTHENTICATED_REQUESTS_MAX) this.finish();
      return true;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.reply(NO_REQUEST, failure(cause.code, cause.message));
      this.finish();
      return false;
    }
  }

  /** Counts the request towards the rate. Returns false if it exceeds the rate and has been refused. */
  #isCounted({ requestId, body }: BinaryFrame, request: BinaryRequest): boolean {
    if (request.type === "trace") {
      // A trace frame belongs to the next request, so it does not count towards the rate.
      this.share.worked(TRACE_COST);
      return true;
    }
    if (this.#isWithinRate(request, body.length)) return true;
    // Credits and cancellations have no reply, so they cannot be refused.
    if (request.type === "credit" || request.type === "cancel") return true;
    // If a rollback were refused, the transaction would keep its locks until its timeout.
    if (request.type === "rollback") return true;
    this.reply(requestId, TOO_MANY_REQUESTS);
    return false;
  }

  /** Without a login each bucket is a tenant, so the writes of a draft may count for several. */
  #isWithinRate(request: BinaryRequest, byteCount: number): boolean {
    const { share, login } = this;
    const argumentCount = operationCountOf(request) * ARGUMENTS_PER_OPERATION;
    if ("bucket" in request) share.become(login.tenantName(request.bucket));
    const written = request.type === "submit" || request.type === "begin" ? draftBuckets(request) : null;
    if (written === null || written.length === 0) return share.command(argumentCount, byteCount);
    const buckets = [written[0]!.bucket];
    if (login.principal === ANYBODY)
      for (const { bucket } of written) if (!buckets.includes(bucket)) buckets.push(bucket);
    // A refused draft is sent again, so it must not use up the rates of its other buckets.
    const refusing =
      buckets.length > 1 ? buckets.find((one) => share.shares.refuses(login.tenantName(one))) : undefined;
    for (const bucket of refusing === undefined ? buckets : [refusing]) {
      share.become(login.tenantName(bucket));
      if (!share.command(argumentCount / buckets.length, byteCount / buckets.length)) return false;
    }
    return true;
  }

  /** Decodes the request in a frame. Returns null after replying with an error. */
  #decoded(frame: BinaryFrame): BinaryRequest | null {
    const { type, requestId } = frame;
    try {
      const body = this.#bodyOf(frame);
      this.#bodyBytes = body.length;
      const request = decodeRequest(type, BODY.over(body), this.port.binary.limits.operationsMax);
      if (request === null) this.reply(requestId, failure("PROTOCOL", `a request of unknown type ${type}`));
      return request;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.reply(requestId, failure(cause.code, cause.message));
      return null;
    }
  }

  #bodyOf({ isCompressed, body }: BinaryFrame): Uint8Array {
    if (!isCompressed) return body;
    const { compression } = this.#output;
    if (compression === null) throw new EnvelopeError("PROTOCOL", "a compressed body, and none was agreed upon");
    const { expandedBytes, compressed } = compressedParts(body, this.port.binary.limits.frameBytesMax);
    return expand(compression, compressed, expandedBytes);
  }
}

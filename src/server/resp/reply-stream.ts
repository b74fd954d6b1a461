/**
 * The replies of one connection, from slots to socket, in request order. An answer for the oldest open slot is written
 * straight to the output. An earlier answer for another slot waits there. The shape of a slot decides the content and
 * the encoding of its reply:
 *
 *   bit    7      6       5       4       3…0
 *        RESP3  silent  value  look-up  ReplyShape
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { EMPTY_BYTES, text, utf8 } from "../../core/bytes/bytes.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Connection, SendOutcome } from "../../env/network.ts";
import type { Result } from "../../record/result.ts";
import type { BufferPool } from "../../wire/buffer-pool.ts";
import { RespWriter } from "../../wire/resp-writer.ts";
import { errorReply } from "../command-api/texts.ts";
import { isNoError, ReplyShape, writeResult } from "../command-api/reply-shape.ts";
import type { Session } from "../port/session.ts";
import type { Traffic } from "../port/traffic.ts";
import { valueBytesOf } from "../port/value-bytes.ts";
import { SlotRing } from "./slot-ring.ts";
import type { MessageQueue } from "../messages/message-queue.ts";

const OK_LINE = utf8("+OK\r\n");

/** The answer of a slot that holds the place of a message. */
const MESSAGE = new Uint8Array(0);
/** A message is copied, which is quicker than sharing it, if the unsent output stays as short as this. */
const COPIED_BYTES_MAX = 4096;

const MINUS = 0x2d;
const NO_SLOT = -1;
/** More than the first word of any error. */
const ERROR_BYTES_NOTED = 64;
const SHAPE_MASK = 0x0f;
/** The result counts as a hit or a miss. The caller of `open` adds this bit to its shape. */
export const SHAPE_LOOK_UP = 0x10;
/** The reply may be as large as a value. */
const SHAPE_VALUE = 0x20;
const SHAPE_SILENT = 0x40;
const SHAPE_RESP3 = 0x80;

type ReplyChoices = Pick<Session, "version" | "replies">;

interface ReplyPort {
  readonly output: { readonly pool: BufferPool; readonly scratch: RespWriter };
  readonly coordinator: Coordinator;
  readonly traffic: Traffic;
}

export class ReplyStream {
  readonly #slots: SlotRing;
  readonly #output: RespWriter;
  /** Shared by all connections, used within one call only. */
  readonly #scratch: RespWriter;
  readonly #coordinator: Coordinator;
  readonly #traffic: Traffic;
  /** Bytes at the front of the output that the socket has taken. */
  #sent = 0;
  /** What leaves before the output. Null until the first message that is shared. */
  messages: MessageQueue | null = null;
  /** Open slots whose answers may be as large as a value. */
  openReadCount = 0;
  readonly #account: MemoryAccount;
  /** Where `begin` put the reply that `end` completes. */
  #replying: "output" | "slot" | "nowhere" = "nowhere";
  #begunAt = 0;
  /** Gets the outcome of one reply, whose slot is `#listenedTag`, or NO_SLOT while it has none. */
  #listener: ((error: string | null) => void) | null = null;
  #listenedTag = NO_SLOT;

  constructor(
    { output: { pool, scratch }, coordinator, traffic }: ReplyPort,
    account: MemoryAccount,
    firstTag: number,
  ) {
    this.#account = account;
    this.#slots = new SlotRing(firstTag);
    this.#output = new RespWriter(pool);
    this.#scratch = scratch;
    this.#coordinator = coordinator;
    this.#traffic = traffic;
  }

  /** Commands without an answer, and answers that wait for one. */
  get openCount(): number {
    return this.#slots.count;
  }

  get unsentBytes(): number {
    return this.#output.length - this.#sent + this.#slots.waitingBytes + (this.messages?.byteCount ?? 0);
  }

  /** The memory of the unsent replies. The port counts that of the messages. */
  get heldBytes(): number {
    return this.#output.bytes.length + this.#slots.waitingBytes;
  }

  /** The part of that memory which waits for an earlier reply. */
  get queuedBytes(): number {
    return this.#slots.waitingBytes;
  }

  /** Frees the memory that many open commands needed. */
  giveBack(): void {
    this.#slots.giveBack();
  }

  /** Takes the next slot; its tag names it to `resolve` or `answer`. */
  open(shape: number, isValue: boolean, { version, replies }: ReplyChoices): number {
    let full = shape;
    if (isValue) {
      full |= SHAPE_VALUE;
      this.openReadCount += 1;
    }
    if (version === 3) full |= SHAPE_RESP3;
    if (replies === "off" || replies === "skip") full |= SHAPE_SILENT;
    const tag = this.#slots.open(full);
    if (this.#listener !== null && this.#listenedTag === NO_SLOT) this.#listenedTag = tag;
    return tag;
  }

  /** `tell` gets the error text of the next reply, or null for success, as soon as that reply is known. */
  listenToNext(tell: (error: string | null) => void): void {
    this.#listener = tell;
    this.#listenedTag = NO_SLOT;
  }

  resolve(tag: number, result: Result): void {
    const slots = this.#slots;
    const shape = slots.shapeOf(tag);
    if ((shape & SHAPE_VALUE) !== 0) this.#readAnswered(valueBytesOf(result));
    if ((shape & SHAPE_LOOK_UP) !== 0) this.#traffic.noteLookUp(result);
    if (result.kind === "error" && !isNoError(shape & SHAPE_MASK, result.code)) {
      this.#traffic.noteError(errorReply(result.code, ""));
    }
    if (tag !== slots.head) {
      this.#keep(tag, shape, result);
      return;
    }
    if ((shape & SHAPE_SILENT) === 0) this.#word(this.#output, shape, result);
    this.#advance();
  }

  /** Answers an open slot with the output of `write`. `readBytes` is the size of the values that were read for it. */
  answer(tag: number, write: (reply: RespWriter) => void, readBytes = 0): void {
    const slots = this.#slots;
    const shape = slots.shapeOf(tag);
    const isHead = tag === slots.head;
    const writer = isHead ? this.#output : this.#emptyScratch();
    writer.version = (shape & SHAPE_RESP3) === 0 ? 2 : 3;
    const before = writer.length;
    write(writer);
    this.#noteError(writer, before);
    if (tag === this.#listenedTag) this.#tell(writer, before);
    if ((shape & SHAPE_VALUE) !== 0) this.#readAnswered(readBytes);
    if ((shape & SHAPE_SILENT) !== 0) writer.length = before;
    if (!isHead) {
      slots.keep(tag, writer.bytes.slice(0, writer.length));
      return;
    }
    this.#advance();
  }

  /** Answers every slot that has no answer with an error. No result may come afterwards. */
  failAll(error: string): void {
    while (this.#slots.count > 0) this.answer(this.#slots.head, (reply) => reply.error(error));
  }

  /** Replaces `answer` when the client has gone. Only a listener still needs the outcome. */
  answerUnsent(tag: number, write: (reply: RespWriter) => void): void {
    if (tag !== this.#listenedTag) return;
    const writer = this.#emptyScratch();
    write(writer);
    this.#tell(writer, 0);
  }

  writesError(write: (reply: RespWriter) => void): boolean {
    const writer = this.#emptyScratch();
    write(writer);
    return writer.bytes[0] === MINUS;
  }

  /** A writer for a reply that is known now and takes the next place; `end` completes it. */
  begin({ version, replies }: ReplyChoices): RespWriter {
    const isSilent = replies === "off" || replies === "skip";
    this.#replying = isSilent ? "nowhere" : this.#slots.count === 0 ? "output" : "slot";
    const writer = this.#replying === "output" ? this.#output : this.#emptyScratch();
    writer.version = version;
    this.#begunAt = writer.length;
    return writer;
  }

  end(): void {
    const writer = this.#replying === "output" ? this.#output : this.#scratch;
    this.#noteError(writer, this.#begunAt);
    if (this.#listener !== null && this.#listenedTag === NO_SLOT) this.#tell(writer, this.#begunAt);
    if (this.#replying !== "slot") return;
    this.#slots.keep(this.#slots.open(ReplyShape.plain), this.#scratch.bytes.slice(0, this.#scratch.length));
  }

  /**
   * Hands the output to the socket, at most `bytesMax` of it: "sent" all of it, "full", there is "more" than was to be
   * sent, or the connection is "gone".
   */
  send(connection: Connection, bytesMax: number): SendOutcome {
    const { messages } = this;
    if (messages === null || messages.byteCount === 0) return this.#sendOutput(connection, bytesMax);
    const before = messages.byteCount;
    const outcome = messages.send(connection, bytesMax);
    return outcome === "sent" ? this.#sendOutput(connection, bytesMax - before + messages.byteCount) : outcome;
  }

  #sendOutput(connection: Connection, bytesMax: number): SendOutcome {
    const output = this.#output;
    const all = output.length - this.#sent;
    const unsent = Math.min(all, bytesMax);
    const taken = unsent === 0 ? 0 : connection.write(output.bytes, this.#sent, unsent);
    if (taken < 0) return "gone";
    this.#sent += taken;
    if (taken === all) {
      this.release();
      return "sent";
    }
    if (this.#sent * 2 > output.length) {
      output.dropFront(this.#sent);
      this.#sent = 0;
    }
    return taken === unsent ? "more" : "full";
  }

  /** The tag of the oldest open slot, or of the next one if none is open. */
  get firstTag(): number {
    return this.#slots.head;
  }

  /** The tag of the newest slot, which may have been answered. */
  get lastTag(): number {
    return this.#slots.tail - 1;
  }

  /** Adds an encoded message after all replies, also those that are still to come. It keeps the bytes. */
  push(bytes: Uint8Array, newQueue: () => MessageQueue): void {
    const slots = this.#slots;
    if (slots.count === 0 && this.unsentBytes + bytes.length <= COPIED_BYTES_MAX) return this.#output.encoded(bytes);
    this.messages ??= newQueue();
    this.messages.add(bytes);
    if (slots.count === 0) this.#admitMessage();
    else slots.keep(slots.open(ReplyShape.plain), MESSAGE);
  }

  /** Whether this is the tag of a slot that is still open. */
  isOpen(tag: number): boolean {
    return this.#slots.has(tag);
  }

  /** Announces values of about so many bytes, so that long replies are not copied at each doubling. */
  expect(byteCount: number): void {
    this.#output.reserve(byteCount + (byteCount >>> 4));
  }

  /** Moves all replies to another writer. No slot may be open, and nothing may have been sent. */
  moveTo(reply: RespWriter): void {
    reply.takeFrom(this.#output);
  }

  /** Drops all replies, including the pending ones. */
  abandon(): void {
    this.#slots.clear();
    this.openReadCount = 0;
    this.release();
  }

  /** Drops the unsent output. */
  release(): void {
    this.#output.release();
    this.#sent = 0;
  }

  #readAnswered(byteCount: number): void {
    this.openReadCount -= 1;
    this.#account.note(byteCount);
  }

  /** Counts the reply, which lies in the writer from `start` on, if it is an error. */
  #noteError({ bytes, length }: RespWriter, start: number): void {
    if (bytes[start] !== MINUS || length === start) return;
    this.#traffic.noteError(text(bytes.subarray(start + 1, Math.min(length, start + ERROR_BYTES_NOTED))).trimEnd());
  }

  /** Passes the outcome of the reply that begins at `start` to the listener. */
  #tell({ bytes, length }: RespWriter, start: number): void {
    const tell = this.#listener;
    this.#listener = null;
    this.#listenedTag = NO_SLOT;
    tell?.(bytes[start] === MINUS ? text(bytes.subarray(start + 1, length)).trimEnd() : null);
  }

  #emptyScratch(): RespWriter {
    this.#scratch.length = 0;
    return this.#scratch;
  }

  #word(writer: RespWriter, shape: number, result: Result): void {
    const form = shape & SHAPE_MASK;
    writer.version = (shape & SHAPE_RESP3) === 0 ? 2 : 3;
    writeResult(writer, form, result, form >= ReplyShape.ttlSeconds ? this.#timeOf(result) : 0);
  }

  #timeOf(result: Result): number {
    return (result.kind === "version" && result.nowMs) || this.#coordinator.wallMs();
  }

  #keep(tag: number, shape: number, result: Result): void {
    if ((shape & SHAPE_SILENT) !== 0) this.#slots.keep(tag, EMPTY_BYTES);
    else if (result.kind === "ok" && (shape & SHAPE_MASK) === ReplyShape.plain) this.#slots.keep(tag, OK_LINE);
    else {
      const writer = this.#emptyScratch();
      this.#word(writer, shape, result);
      this.#slots.keep(tag, writer.bytes.slice(0, writer.length));
    }
  }

  /** Call it after the head is written. Writes the answers that have waited for the head. */
  #advance(): void {
    for (let answer = this.#slots.pop(); answer !== null; answer = this.#slots.pop()) {
      if (answer === MESSAGE) this.#admitMessage();
      else this.#output.encoded(answer);
    }
  }

  #admitMessage(): void {
    const { bytes, length } = this.#output;
    this.messages!.admit(length === this.#sent ? EMPTY_BYTES : bytes.slice(this.#sent, length));
    this.release();
  }
}

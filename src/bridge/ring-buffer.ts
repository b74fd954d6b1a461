/**
 * A one-way queue of messages between two threads, in one SharedArrayBuffer: single producer, single consumer.
 *
 *     byte
 *        0      4  published: bytes the producer has ever put in, modulo 2^32        written by the producer
 *       64      4  consumed: bytes the consumer has ever taken out, modulo 2^32      written by the consumer
 *      128      4  asleep: 1 while the consumer sleeps on this word                  consumer sets, producer clears
 *      192      4  starved: 1 while the producer waits for room                      producer sets, consumer clears
 *      256      N  data, N a power of two; byte k of the stream lies at k modulo N
 *
 * The stream is a sequence of messages, each a u32 length and its bytes. The end of a `flush` (one Atomics.store) need
 * not be the end of a message. A message larger than the free room, or than the ring, is sent in consecutive pieces
 * without anything in between, so the consumer assembles one message at a time. Differences of the counters are taken
 * modulo 2^32, so the counters may wrap.
 *
 * The producer encodes into its own queue and copies it to the ring at `flush`; bytes without room stay in the queue.
 * The consumer copies all available bytes at once and frees the room immediately. The messages it passes on are views
 * of that copy, which the receiver may keep. A copy of which it keeps nothing serves the next batch too.
 * Long messages avoid both copies: attached bytes go straight to the ring if it has room, and a message that the
 * receiver only borrows is read in the ring.
 *
 * No wake-up is lost, because the four words are accessed only by Atomics, which have one total order. The consumer
 * sets `asleep`, checks `published` again, then sleeps; the producer stores `published`, then checks `asleep`. One of
 * the two sees the other's store. `starved` works the same in the other direction. A thread that waits for room sleeps
 * on the `asleep` word of its incoming ring (ring-port.ts), so it sleeps in one place per pair. The consumer may clear
 * `starved` some time after it has made room, when the ring is full again. It then clears a later request, and its
 * wake-up may come before the producer sleeps. So a producer sleeps only while `starved` is still set. If it is
 * cleared, there was room since, and the producer tries again.
 */
import { assert } from "../core/assert.ts";
import { ByteWriter } from "../core/bytes/byte-writer.ts";
import { copyBytes, EMPTY_BYTES, readU32 } from "../core/bytes/bytes.ts";
import { freeBytes, unclearedBytes } from "../core/bytes/slab-bytes.ts";

const PUBLISHED = 0;
const CONSUMED = 16;
const ASLEEP = 32;
const STARVED = 48;
const HEADER_BYTES = 256;
const RING_BYTES_MIN = 1024;
const RING_BYTES_MAX = 2 ** 30;
const LENGTH_BYTES = 4;
const LONG_MESSAGE_BYTES = 16 * 1024;
const SPARE_FACTOR_MAX = 32;
const QUEUE_BYTES_AT_FIRST = 64 * 1024;
/** A queue that has grown beyond this for one large message is freed. */
const QUEUE_BYTES_KEPT = 8 * 1024 * 1024;

/** Allocates a ring with at least `ringBytes` of data. */
export function createRing(ringBytes: number): SharedArrayBuffer {
  assert(ringBytes <= RING_BYTES_MAX, "a ring has at most 1 GiB");
  const dataBytes = 2 ** Math.ceil(Math.log2(Math.max(ringBytes, RING_BYTES_MIN)));
  return new SharedArrayBuffer(HEADER_BYTES + dataBytes);
}

/** The size of a ring, and the bytes in it that are not consumed yet. For the thread at either end. */
export function ringFill(ring: SharedArrayBuffer): { readonly capacityBytes: number; readonly usedBytes: number } {
  const words = new Int32Array(ring, 0, HEADER_BYTES >>> 2);
  const usedBytes = (Atomics.load(words, PUBLISHED) - Atomics.load(words, CONSUMED)) >>> 0;
  return { capacityBytes: ring.byteLength - HEADER_BYTES, usedBytes };
}

/** Whether the consumer's thread sleeps on the ring, and has not been woken. */
export function isAsleep(ring: SharedArrayBuffer): boolean {
  return Atomics.load(new Int32Array(ring, 0, HEADER_BYTES >>> 2), ASLEEP) === 1;
}

export class RingProducer {
  /** Messages are encoded here, between `open` and `close`. */
  readonly writer: ByteWriter;
  readonly #words: Int32Array;
  readonly #data: Uint8Array;
  queueBytesMax: number;
  #published: number;
  /** Bytes at the start of the writer that are already in the ring. */
  #sent = 0;
  #opened = -1;
  readonly #attached: Uint8Array[] = [];
  #attachedBytes = 0;

  /** `queueBytesMax` limits the bytes outside the ring. No message may be opened while there are more. */
  constructor(ring: SharedArrayBuffer, queueBytesMax: number) {
    this.#words = new Int32Array(ring, 0, HEADER_BYTES >>> 2);
    this.#data = new Uint8Array(ring, HEADER_BYTES);
    this.#published = Atomics.load(this.#words, PUBLISHED);
    this.queueBytesMax = queueBytesMax;
    this.writer = new ByteWriter(QUEUE_BYTES_AT_FIRST);
  }

  /** Bytes that are not in the ring yet. */
  get queuedBytes(): number {
    return this.writer.length - this.#sent;
  }

  /** Whether no message may be opened until the consumer has made room. */
  get full(): boolean {
    return this.queuedBytes > this.queueBytesMax;
  }

  /** Whether more bytes are queued than an empty ring can take. */
  get overflows(): boolean {
    return this.queuedBytes > this.#data.length;
  }

  /** Begins a message. The caller writes it to `writer` and calls `close`. */
  open(): void {
    assert(this.#opened < 0, "one message is open at a time");
    assert(!this.full, "a ring that is full is given nothing");
    this.#opened = this.writer.reserve(LENGTH_BYTES);
  }

  /** Adds bytes, which must not change until `close`, to the end of the message. Only `attach` may follow. */
  attach(bytes: Uint8Array): void {
    if (this.#attachedBytes === 0 && bytes.length < LONG_MESSAGE_BYTES) return this.writer.raw(bytes);
    this.#attached.push(bytes);
    this.#attachedBytes += bytes.length;
  }

  close(): void {
    assert(this.#opened >= 0, "a message was opened");
    const { writer } = this;
    writer.patchU32(this.#opened, writer.length + this.#attachedBytes - this.#opened - LENGTH_BYTES);
    this.#opened = -1;
    if (this.#attachedBytes === 0) return;
    if (this.queuedBytes + this.#attachedBytes <= this.#roomBytes()) {
      this.#put(writer.bytes, this.#sent, this.queuedBytes);
      for (const bytes of this.#attached) this.#put(bytes, 0, bytes.length);
      this.#clearQueue();
      this.#publish();
    } else for (const bytes of this.#attached) writer.raw(bytes);
    this.#attached.length = 0;
    this.#attachedBytes = 0;
  }

  /**
   * Copies as much of the queue to the ring as fits, and wakes the consumer if it sleeps. False if some bytes remain;
   * the consumer then wakes this thread when it has made room.
   */
  flush(): boolean {
    assert(this.#opened < 0, "no message is half-written");
    if (this.queuedBytes === 0) return true;
    this.#fill();
    while (this.queuedBytes > 0) {
      Atomics.store(this.#words, STARVED, 1);
      // The consumer may have made room before it could see `starved`, or may already have cleared it.
      if (this.#fill()) continue;
      this.#dropSent();
      return false;
    }
    this.#clearQueue();
    return true;
  }

  /** Wakes the consumer's thread if it sleeps. */
  wake(): void {
    if (Atomics.load(this.#words, ASLEEP) === 0) return;
    if (Atomics.exchange(this.#words, ASLEEP, 0) === 1) Atomics.notify(this.#words, ASLEEP);
  }

  /** Whether another `flush` may succeed: there is room, or there was some since the last one. */
  get mayContinue(): boolean {
    return this.#roomBytes() > 0 || Atomics.load(this.#words, STARVED) === 0;
  }

  #clearQueue(): void {
    const { bytes } = this.writer;
    const isTooLarge = bytes.length > QUEUE_BYTES_KEPT;
    this.writer.reset(isTooLarge ? QUEUE_BYTES_AT_FIRST : QUEUE_BYTES_KEPT);
    if (isTooLarge) freeBytes(bytes);
    this.#sent = 0;
  }

  #roomBytes(): number {
    return this.#data.length - ((this.#published - Atomics.load(this.#words, CONSUMED)) | 0);
  }

  /** Copies as many bytes as fit and publishes them. False if there was no room. */
  #fill(): boolean {
    const byteCount = Math.min(this.#roomBytes(), this.queuedBytes);
    if (byteCount === 0) return false;
    this.#put(this.writer.bytes, this.#sent, byteCount);
    this.#sent += byteCount;
    this.#publish();
    return true;
  }

  #put(bytes: Uint8Array, offset: number, byteCount: number): void {
    const start = this.#published & (this.#data.length - 1);
    const beforeEnd = Math.min(byteCount, this.#data.length - start);
    copyBytes(bytes, offset, offset + beforeEnd, this.#data, start);
    if (beforeEnd < byteCount) copyBytes(bytes, offset + beforeEnd, offset + byteCount, this.#data, 0);
    this.#published = (this.#published + byteCount) | 0;
  }

  #publish(): void {
    Atomics.store(this.#words, PUBLISHED, this.#published);
    this.wake();
  }

  /** Moves the rest to the front of the queue when it is the smaller part, so that the queue stays limited. */
  #dropSent(): void {
    if (this.#sent * 2 < this.writer.length) return;
    const remaining = this.queuedBytes;
    this.writer.bytes.copyWithin(0, this.#sent, this.writer.length);
    this.writer.length = remaining;
    this.#sent = 0;
  }
}

/** Receives a message, `bytes[start, end)`, and may keep it unless it returns NOT_KEPT. */
export type Receive = (bytes: Uint8Array, start: number, end: number) => unknown;
export const NOT_KEPT = Symbol("not kept");
/** Whether the message that begins at `start` will not be kept. */
export type IsLent = (bytes: Uint8Array, start: number) => boolean;

export class RingConsumer {
  readonly #words: Int32Array;
  readonly #data: Uint8Array;
  #consumed: number;
  /** An incomplete message, and how much of it has arrived. */
  #assembly: Uint8Array | null = null;
  #assembledBytes = 0;
  /** A length field that arrived in parts. */
  readonly #length = new Uint8Array(LENGTH_BYTES);
  #lengthBytes = 0;
  #draining = false;
  /** The memory of the last batch, if no message in it was kept. */
  #spare: Uint8Array = EMPTY_BYTES;

  constructor(ring: SharedArrayBuffer) {
    this.#words = new Int32Array(ring, 0, HEADER_BYTES >>> 2);
    this.#data = new Uint8Array(ring, HEADER_BYTES);
    this.#consumed = Atomics.load(this.#words, CONSUMED);
  }

  get hasBytes(): boolean {
    return Atomics.load(this.#words, PUBLISHED) !== this.#consumed;
  }

  /**
   * Reads all published bytes and passes each complete message to `receive`. Returns their number. `receive` may send
   * and flush, but not drain, because later messages would overtake the rest of the batch.
   */
  drain(receive: Receive, isLent?: IsLent): number {
    assert(!this.#draining, "a drain is not entered twice");
    const byteCount = (Atomics.load(this.#words, PUBLISHED) - this.#consumed) | 0;
    if (byteCount === 0) return 0;
    assert(byteCount > 0 && byteCount <= this.#data.length, "a ring holds no more than its size");
    this.#draining = true;
    try {
      const mayLend = isLent !== undefined && byteCount >= LONG_MESSAGE_BYTES;
      return mayLend ? this.#takeAndLend(byteCount, receive, isLent) : this.#take(byteCount, receive);
    } finally {
      this.#draining = false;
    }
  }

  /** Whether the producer has waited for room since the last call and must be woken. */
  takeStarved(): boolean {
    return Atomics.load(this.#words, STARVED) === 1 && Atomics.exchange(this.#words, STARVED, 0) === 1;
  }

  /** Marks this thread as asleep. The caller checks for work once more before it sleeps. */
  layDown(): void {
    Atomics.store(this.#words, ASLEEP, 1);
  }

  getUp(): void {
    Atomics.store(this.#words, ASLEEP, 0);
  }

  /** Blocks until a producer wakes the thread or the time has passed. Call `layDown` first. */
  sleep(timeoutMs: number): void {
    Atomics.wait(this.#words, ASLEEP, 1, timeoutMs);
  }

  /** Resolves when this thread is woken; null if it has already been. Call `layDown` first. */
  sleepAsync(): Promise<unknown> | null {
    // No timeout: a finite one leaks memory in Bun (oven-sh/bun#34456).
    const waiting = Atomics.waitAsync(this.#words, ASLEEP, 1);
    return waiting.async ? waiting.value : null;
  }

  /** Wakes this thread's own `sleepAsync`, so that existing work is handled as a separate event. */
  wakeSelf(): void {
    if (Atomics.exchange(this.#words, ASLEEP, 0) === 1) Atomics.notify(this.#words, ASLEEP);
  }

  #takeAndLend(byteCount: number, receive: Receive, isLent: IsLent): number {
    let messageCount = 0;
    for (let left = byteCount; left > 0; ) {
      let taken = this.#bytesToCopy(left, isLent);
      if (taken > 0) messageCount += this.#take(taken, receive);
      else {
        const start = this.#consumed & (this.#data.length - 1);
        taken = LENGTH_BYTES + readU32(this.#data, start);
        receive(this.#data, start + LENGTH_BYTES, start + taken);
        this.#consume(taken);
        messageCount += 1;
      }
      left -= taken;
    }
    return messageCount;
  }

  /** How many of the next bytes lie before a long, lent message that is whole and does not wrap around. */
  #bytesToCopy(byteCount: number, isLent: IsLent): number {
    if (this.#assembly !== null) return Math.min(byteCount, this.#assembly.length - this.#assembledBytes);
    const first = this.#consumed & (this.#data.length - 1);
    const limit = Math.min(first + byteCount, this.#data.length);
    for (let start = first; this.#lengthBytes === 0 && start + LENGTH_BYTES <= limit; ) {
      const end = start + LENGTH_BYTES + readU32(this.#data, start);
      if (end > limit) return Math.min(byteCount, end - first);
      if (end - start >= LONG_MESSAGE_BYTES && isLent(this.#data, start + LENGTH_BYTES)) return start - first;
      start = end;
    }
    return byteCount;
  }

  #take(byteCount: number, receive: Receive): number {
    if (this.#assembly !== null && this.#assembly.length - this.#assembledBytes >= byteCount) {
      // Copies a piece of a large message directly to its place.
      this.#copyOut(this.#assembly, this.#assembledBytes, byteCount);
      this.#assembledBytes += byteCount;
      return this.#finishAssembly(receive);
    }
    // A kept message holds on to the whole array, so a much larger one is not used.
    const fits = byteCount <= this.#spare.length && this.#spare.length <= SPARE_FACTOR_MAX * byteCount;
    if (!fits) this.#spare = unclearedBytes(byteCount);
    const batch = this.#spare.length === byteCount ? this.#spare : this.#spare.subarray(0, byteCount);
    this.#copyOut(batch, 0, byteCount);
    return this.#parse(batch, receive);
  }

  #copyOut(target: Uint8Array, offset: number, byteCount: number): void {
    const start = this.#consumed & (this.#data.length - 1);
    const beforeEnd = Math.min(byteCount, this.#data.length - start);
    copyBytes(this.#data, start, start + beforeEnd, target, offset);
    if (beforeEnd < byteCount) copyBytes(this.#data, 0, byteCount - beforeEnd, target, offset + beforeEnd);
    this.#consume(byteCount);
  }

  #consume(byteCount: number): void {
    this.#consumed = (this.#consumed + byteCount) | 0;
    Atomics.store(this.#words, CONSUMED, this.#consumed);
  }

  #parse(batch: Uint8Array, receive: Receive): number {
    let messageCount = 0;
    let offset = 0;
    while (offset < batch.length) {
      if (this.#assembly !== null || this.#lengthBytes > 0 || batch.length - offset < LENGTH_BYTES) {
        offset = this.#assemble(batch, offset);
        messageCount += this.#finishAssembly(receive);
        continue;
      }
      const start = offset + LENGTH_BYTES;
      const end = start + readU32(batch, offset);
      if (end > batch.length) {
        offset = this.#assemble(batch, offset);
        continue;
      }
      if (receive(batch, start, end) !== NOT_KEPT) this.#spare = EMPTY_BYTES;
      messageCount += 1;
      offset = end;
    }
    return messageCount;
  }

  /**
   * Adds bytes of `batch` to an incomplete message, first its length and then its content. Returns the offset after
   * them.
   */
  #assemble(batch: Uint8Array, start: number): number {
    let offset = start;
    if (this.#assembly === null) {
      while (this.#lengthBytes < LENGTH_BYTES && offset < batch.length) {
        this.#length[this.#lengthBytes++] = batch[offset++]!;
      }
      if (this.#lengthBytes < LENGTH_BYTES) return offset;
      this.#assembly = unclearedBytes(readU32(this.#length, 0));
      this.#assembledBytes = 0;
      this.#lengthBytes = 0;
    }
    const end = Math.min(batch.length, offset + this.#assembly.length - this.#assembledBytes);
    copyBytes(batch, offset, end, this.#assembly, this.#assembledBytes);
    this.#assembledBytes += end - offset;
    return end;
  }

  /** Passes on the assembled message if it is complete. Returns the number of messages. */
  #finishAssembly(receive: Receive): number {
    const message = this.#assembly;
    if (message === null || this.#assembledBytes < message.length) return 0;
    this.#assembly = null;
    receive(message, 0, message.length);
    return 1;
  }
}

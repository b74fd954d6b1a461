/**
 * Messages that wait for their receivers. All receivers share one copy, which counts once in the node's pool, and each
 * has a queue of references:
 *
 *   queue of a receiver:   message ─ earlier replies ─ message ─ … │ the connection's later replies
 *                          ▲ sent so far
 *
 * Most senders cannot wait, such as other nodes and the expiry of keys. So beyond the limit for all messages, the
 * receivers that are farthest behind are closed. Main thread only.
 */
import { noteAllocated } from "../../core/bytes/allocation.ts";
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Connection, SendOutcome } from "../../env/network.ts";
import type { ClientMemory } from "../port/client-memory.ts";

/** The memory of a shared message besides its bytes, and that of a reference to it. */
const MESSAGE_BYTES = 128;
const REFERENCE_BYTES = 16;
/** All messages may take this share of `clientMemoryBytes`. */
const MEMORY_SHARE = 1 / 2;
/** Shorter messages are gathered, so that they leave in one write. */
const GATHERED = new Uint8Array(64 * 1024);

type MessageMemory = Pick<ClientMemory, "bytesMax" | "addShared">;

/** The messages of all receivers of a node. */
export class SharedMessages {
  heldBytes = 0;
  /** The queues that have something to send. */
  readonly queues = new Set<MessageQueue>();
  readonly #holderCounts = new Map<Uint8Array, number>();
  readonly #memory: MessageMemory;

  constructor(memory: MessageMemory) {
    this.#memory = memory;
  }

  hold(bytes: Uint8Array): void {
    const count = this.#holderCounts.get(bytes) ?? 0;
    this.#holderCounts.set(bytes, count + 1);
    if (count === 0) noteAllocated(bytes.length);
    this.#count(REFERENCE_BYTES + (count === 0 ? MESSAGE_BYTES + bytes.length : 0));
  }

  release(bytes: Uint8Array): void {
    const count = this.#holderCounts.get(bytes)! - 1;
    if (count > 0) this.#holderCounts.set(bytes, count);
    else this.#holderCounts.delete(bytes);
    this.#count(-REFERENCE_BYTES - (count === 0 ? MESSAGE_BYTES + bytes.length : 0));
  }

  /** Closes receivers until the messages fit. A socket that sends a single message is not behind. */
  relieve(): void {
    const bytesMax = MEMORY_SHARE * this.#memory.bytesMax;
    if (this.heldBytes <= bytesMax) return;
    const behind = [...this.queues].filter(({ count, stillSinceMs }) => count > 1 || stillSinceMs !== null);
    for (const queue of behind.sort((a, b) => b.byteCount - a.byteCount)) {
      if (this.heldBytes <= bytesMax) return;
      queue.onOverflow(
        `messages hold ${this.heldBytes} bytes, the limit is ${bytesMax}, and this client is farthest behind`,
      );
    }
  }

  /** Drops the messages of subscriptions that have taken none since this time. Their sockets show no backlog. */
  dropStill(sinceMs: number): void {
    for (const queue of this.queues)
      if (queue.stillSinceMs !== null && queue.stillSinceMs <= sinceMs) queue.onOverflow("it takes no messages");
  }

  #count(byteCount: number): void {
    this.heldBytes += byteCount;
    this.#memory.addShared(byteCount);
  }
}

export class MessageQueue {
  /** The unsent bytes, also of messages that wait for a reply. */
  byteCount = 0;
  /** All bytes that have left. */
  sentBytes = 0;
  /** It has made a publisher wait in vain, and has not caught up since (publisher-pace.ts). */
  isSlow = false;
  /** Since when a subscription of the binary protocol has taken no message. Null in the queue of a connection. */
  stillSinceMs: number | null = null;
  /** Closes the receiver, or drops its messages. */
  readonly onOverflow: (reason: string) => void;
  readonly #shared: SharedMessages;
  /** The pieces from `#first` on can be sent, and `#offset` bytes of the first one have left. */
  #pieces: Uint8Array[] = [];
  #first = 0;
  #offset = 0;
  /** The messages that wait for an earlier reply, the next one at `#firstWaiting`. */
  #waiting: Uint8Array[] = [];
  #firstWaiting = 0;

  constructor(shared: SharedMessages, onOverflow: (reason: string) => void) {
    this.#shared = shared;
    this.onOverflow = onOverflow;
  }

  get count(): number {
    return this.#pieces.length - this.#first + this.#waiting.length - this.#firstWaiting;
  }

  /** Keeps a message until `admit` lets it leave. Its bytes must not change. */
  add(message: Uint8Array): void {
    this.#hold(message);
    this.#waiting.push(message);
  }

  /** Lets the oldest waiting message leave, after `replies`, which it keeps. */
  admit(replies: Uint8Array): void {
    if (replies.length > 0) {
      this.#hold(replies);
      this.#pieces.push(replies);
    }
    this.#pieces.push(this.#nextWaiting());
  }

  /** Removes the oldest message, for a receiver that frames it itself and never calls `admit`. */
  take(): Uint8Array {
    const message = this.#nextWaiting();
    this.byteCount -= message.length;
    this.sentBytes += message.length;
    this.#shared.release(message);
    if (this.count === 0) this.clear();
    return message;
  }

  /** Hands the admitted pieces to the socket, at most `bytesMax` of them. */
  send(connection: Connection, bytesMax: number): SendOutcome {
    for (let left = bytesMax; this.#first < this.#pieces.length; ) {
      if (left === 0) return "more";
      const bytes = this.#nextBytes(left);
      const taken = connection.write(bytes, 0, bytes.length);
      if (taken < 0) return "gone";
      this.#advance(taken);
      if (taken < bytes.length) return "full";
      left -= taken;
    }
    return "sent";
  }

  clear(): void {
    for (const bytes of this.#pieces.slice(this.#first)) this.#shared.release(bytes);
    for (const bytes of this.#waiting.slice(this.#firstWaiting)) this.#shared.release(bytes);
    this.#pieces = [];
    this.#waiting = [];
    this.#first = 0;
    this.#firstWaiting = 0;
    this.#offset = 0;
    this.byteCount = 0;
    this.isSlow = false;
    this.#shared.queues.delete(this);
  }

  #hold(bytes: Uint8Array): void {
    if (this.byteCount === 0) this.#shared.queues.add(this);
    this.byteCount += bytes.length;
    this.#shared.hold(bytes);
  }

  #nextWaiting(): Uint8Array {
    const message = this.#waiting[this.#firstWaiting]!;
    // The place must not keep the bytes alive.
    this.#waiting[this.#firstWaiting++] = EMPTY_BYTES;
    if (2 * this.#firstWaiting >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#firstWaiting);
      this.#firstWaiting = 0;
    }
    return message;
  }

  #nextBytes(bytesMax: number): Uint8Array {
    const first = this.#pieces[this.#first]!.subarray(this.#offset);
    if (first.length >= GATHERED.length) return first.subarray(0, Math.min(first.length, bytesMax));
    const lengthMax = Math.min(GATHERED.length, bytesMax);
    let length = 0;
    for (let i = this.#first; i < this.#pieces.length && length < lengthMax; i++) {
      const piece = i === this.#first ? first : this.#pieces[i]!;
      const byteCount = Math.min(piece.length, lengthMax - length);
      copyBytes(piece, 0, byteCount, GATHERED, length);
      length += byteCount;
    }
    return GATHERED.subarray(0, length);
  }

  #advance(byteCount: number): void {
    this.byteCount -= byteCount;
    this.sentBytes += byteCount;
    this.#offset += byteCount;
    while (this.#first < this.#pieces.length && this.#offset >= this.#pieces[this.#first]!.length) {
      const piece = this.#pieces[this.#first]!;
      // The place must not keep the bytes alive.
      this.#pieces[this.#first++] = EMPTY_BYTES;
      this.#offset -= piece.length;
      this.#shared.release(piece);
    }
    if (this.byteCount === 0) this.clear();
    else if (2 * this.#first > this.#pieces.length) {
      this.#pieces = this.#pieces.slice(this.#first);
      this.#first = 0;
    }
  }
}

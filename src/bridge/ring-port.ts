/**
 * The two rings between main and one worker, as each side uses them. A side sends with `open`, `close` and `flush`,
 * receives with `drain`, and sleeps on its incoming ring. It is woken for messages, and when the other side has made
 * room for its queued messages.
 *
 * Main never blocks: messages without room wait in its queue, and `congested` reports this. Whenever main is woken it
 * drains replies, which needs no room. So a worker that blocks in `open` until its replies have room always continues,
 * and two full rings cannot deadlock.
 */
import { assert } from "../core/assert.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { createRing, type IsLent, type Receive, RingConsumer, RingProducer } from "./ring-buffer.ts";

export interface RingPair {
  readonly requests: SharedArrayBuffer;
  readonly replies: SharedArrayBuffer;
}

export function createRingPair(ringBytes: number): RingPair {
  return { requests: createRing(ringBytes), replies: createRing(ringBytes) };
}

class RingPort {
  protected readonly incoming: RingConsumer;
  protected readonly outgoing: RingProducer;
  #congested = false;

  constructor(incoming: SharedArrayBuffer, outgoing: SharedArrayBuffer, queueBytesMax: number) {
    this.incoming = new RingConsumer(incoming);
    this.outgoing = new RingProducer(outgoing, queueBytesMax);
  }

  /** The current message is encoded here, after `open`. */
  get writer(): ByteWriter {
    return this.outgoing.writer;
  }

  /** See RingProducer. */
  readonly attach = (bytes: Uint8Array): void => this.outgoing.attach(bytes);

  /** Ends a message. The next `flush` sends it. */
  close(): void {
    this.outgoing.close();
  }

  /** Sends the messages written since the last call. Those without room stay queued for a later call. */
  flush(): void {
    this.#congested = !this.outgoing.flush();
  }

  /** Whether messages are queued, or will be after the next `flush`. */
  get congested(): boolean {
    return this.#congested || this.outgoing.overflows;
  }

  /** Bytes of messages that are not in the ring yet. */
  get queuedBytes(): number {
    return this.outgoing.queuedBytes;
  }

  /** Whether there are messages to drain, or queued ones that could be sent. */
  get hasWork(): boolean {
    return this.incoming.hasBytes || (this.outgoing.queuedBytes > 0 && this.outgoing.mayContinue);
  }

  /** Passes every received message to `receive`, which may keep the bytes. Returns their number. */
  drain(receive: Receive, isLent?: IsLent): number {
    const messageCount = this.incoming.drain(receive, isLent);
    if (this.incoming.takeStarved()) this.outgoing.wake();
    return messageCount;
  }
}

/** Main's side. */
export class MainRingPort extends RingPort {
  #closed = false;

  /** `queueBytesMax` limits the queue. Callers check `congested` and stop long before that. */
  constructor(pair: RingPair, queueBytesMax: number) {
    super(pair.replies, pair.requests, queueBytesMax);
  }

  set queueBytesMax(byteCount: number) {
    this.outgoing.queueBytesMax = byteCount;
  }

  /** Begins a message. */
  open(): void {
    this.outgoing.open();
  }

  /**
   * Calls `wake` whenever messages have arrived or room was made; it drains and flushes. Each call is a separate event
   * of the loop, so a busy worker cannot block main's sockets. At most one wait is pending. Call this once.
   */
  listen(wake: () => void): void {
    let woken: Promise<unknown> | null = null;
    while (woken === null) {
      this.incoming.layDown();
      woken = this.incoming.sleepAsync();
    }
    void woken.then(() => {
      this.incoming.getUp();
      if (this.#closed) return;
      wake();
      this.listen(wake);
    });
    if (this.hasWork) this.incoming.wakeSelf();
  }

  /**
   * Ends `listen` and its pending wait, which would otherwise keep the ring and everything its callback references
   * alive.
   */
  stopListening(): void {
    this.#closed = true;
    this.incoming.wakeSelf();
  }
}

/** The worker's side. */
export class WorkerRingPort extends RingPort {
  /** `queueBytesMax`: while more than this is queued, `open` blocks. */
  constructor(pair: RingPair, queueBytesMax: number) {
    super(pair.requests, pair.replies, queueBytesMax);
  }

  /** Begins a message, after main has read enough of the earlier ones. */
  open(): void {
    while (this.outgoing.full) {
      this.flush();
      if (this.outgoing.full) this.waitForRoom();
    }
    this.outgoing.open();
  }

  /**
   * Sleeps until a message arrives, queued replies can be sent, or the time has passed. `other` is a further source of
   * work, whose thread wakes this ring.
   */
  wait(timeoutMs: number, other?: { readonly hasWork: boolean }): void {
    assert(timeoutMs >= 0, "a wait has a length");
    this.incoming.layDown();
    if (!this.hasWork && other?.hasWork !== true) this.incoming.sleep(timeoutMs);
    this.incoming.getUp();
  }

  /** Sleeps until queued replies can be sent. Ignores received requests, which the worker cannot process now. */
  waitForRoom(): void {
    this.incoming.layDown();
    if (!this.outgoing.mayContinue) this.incoming.sleep(Number.POSITIVE_INFINITY);
    this.incoming.getUp();
  }
}

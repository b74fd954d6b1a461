/**
 * The room for requests that are arriving, or have arrived and wait. It decides which sockets are read. A client that
 * finds no room is not read, so its socket's buffer holds it back.
 *
 *   short ──holds more──▶ waiting ──room or overdraft──▶ admitted ──request complete, or too slow──▶ short or waiting
 *
 *   - A connection that holds little needs no room. Any other one reserves all that its request announces, in turn.
 *   - A transaction or pipeline announces little of its length. So while room is scarce, a reservation covers a read.
 *   - A request frees its memory only when it is complete, so one connection may overdraw the room. A transaction is
 *     one request from MULTI to EXEC.
 *   - A waiting request passes those that are much larger: it *borrows* from a reserve (core/size-reserve.ts).
 *   - A slow client loses its reservation while others wait.
 *   - One read brings up to READ_BYTES, so thousands of connections could overrun the room with their first reads.
 *     When that begins, the port is *crowded*: sockets are only peeked at, and those with many bytes wait unread.
 *
 * underway.ts limits the requests that have been taken from here. Main thread only.
 */
import { RESERVE_SHARE, SizeReserve } from "../../core/size-reserve.ts";
import type { Clock } from "../../env/clock.ts";

/** So many bytes of a connection never wait for room. */
export const SHORT_BYTES = 8 * 1024;
/** The most that the runtime delivers from a socket at once. */
const READ_BYTES = 512 * 1024;
/** A client is slow if it brings fewer bytes in this time. */
const PROGRESS_BYTES_MIN = 64 * 1024;
const SLOW_MS = 250;
/** Each change of the overdrawer leaves half a request. So beyond this multiple of the room, a turn lasts longer. */
const OVERRUN_FACTOR = 2;
const SLOW_MS_WHEN_OVERRUN = 3000;
/** The port becomes crowded when requests exceed the room by this share of its capacity. */
const CROWDED_SHARE = 1 / 2;
/** The port stays crowded until no connection has waited for room during this time. */
const CROWDED_MS = 1000;
/** In a crowd, so many connections with short requests are still read at once. */
const TRUSTED_MAX = 32;
/** A request borrows a second time only while the borrowed bytes are below this share of their limit. */
const GROWING_SHARE = 3 / 4;
const WATCH_MS = 50;
/** The pause between two rounds of peeks, which is at least five times their duration. */
const PEEK_MS_MIN = 2;
const PEEK_MS_PER_SOCKET = 0.005;

export interface Sender {
  /** The memory of its requests that have not been taken. */
  readonly arrivingBytes: number;
  /** What that will be when its present request is complete, as far as that is known. */
  readonly announcedBytes: number;
  /** Changes whenever a request or a whole transaction has been taken. */
  readonly completedCount: number;
  /**
   *   reading   It needs further bytes.
   *   stalled   It takes no request at present, for a reason of its own.
   *   delayed   The same, because the node is busy.
   *   exempt    Its wait could keep others waiting, or never end. Only client-memory.ts limits it.
   */
  readonly inputState: "reading" | "stalled" | "delayed" | "exempt";
  /** Stops or continues the reading of its socket. */
  holdInput(isHeld: boolean): void;
  /** See `Connection.peek`. */
  peek(bytesMax: number): number | null;
}

/** The account of one sender. Only `Arrivals` changes it. */
export class Arrival {
  readonly sender: Sender;
  state: "free" | "waiting" | "admitted" | "watched" | "trusted" | "stalled" | "ended" = "free";
  heldBytes = 0;
  /** The bytes that it waits for, or has reserved. They include those that it holds. */
  wantedBytes = 0;
  chargedBytes = 0;
  completedCount = 0;
  progressBytes = 0;
  /** The start of its state, or its last progress, on the monotonic clock. */
  sinceMs = 0;
  isHeld = false;
  /** While it is admitted through the reserve: the size of its request at that time, and its bytes in the reserve. */
  loan: { readonly sizeBytes: number; readonly byteCount: number } | null = null;
  /** The part of `heldBytes` that has arrived during loans. It stays when a request turns out to be long. */
  borrowedBytes = 0;
  /** The sender's `completedCount` at its last loan for a request that had begun. */
  borrowedAtCount = -1;

  constructor(sender: Sender) {
    this.sender = sender;
  }

  /** The length of its present request, as far as that is known. Its buffer may be larger. */
  get sizeBytes(): number {
    return this.sender.announcedBytes || this.heldBytes;
  }

  /** Whether the node, and not the client, keeps the present request incomplete. */
  get isKeptWaiting(): boolean {
    return this.isHeld && this.sender.peek(1) !== 0;
  }
}

export class Arrivals {
  /** The bytes that are held or reserved. */
  bytes = 0;
  #capacityBytes = Number.POSITIVE_INFINITY;
  /** The part of the capacity that may be used at present. */
  #bytesMax = Number.POSITIVE_INFINITY;
  readonly #clock: Pick<Clock, "monotonicMs" | "after" | "soon">;
  readonly #all = new Set<Arrival>();
  /** The accounts by their states, each in the order of arrival. */
  readonly #in: Partial<Record<Arrival["state"], Set<Arrival>>>;
  readonly #waiting = new Set<Arrival>();
  readonly #admitted = new Set<Arrival>();
  readonly #watched = new Set<Arrival>();
  readonly #trusted = new Set<Arrival>();
  /** The waiting ones that hold a part of their request. */
  readonly #begun = new Set<Arrival>();
  #overdrawer: Arrival | null = null;
  /** The present loans. The governor does not scale it, because small requests must go on. */
  readonly #reserve = new SizeReserve();
  /** The sum over all accounts. No loan begins while it exceeds `#bytesMax`. */
  #borrowedBytes = 0;
  /** When the head of the queue was last served, and when the queue was last seen with an entry. */
  #servedMs = 0;
  #waitedMs = 0;
  #isCrowded = false;
  #isServeDue = false;
  #isWatching = false;

  constructor(clock: Pick<Clock, "monotonicMs" | "after" | "soon">) {
    this.#clock = clock;
    this.#in = { waiting: this.#waiting, admitted: this.#admitted, watched: this.#watched, trusted: this.#trusted };
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  resize(capacityBytes: number, share: number): void {
    this.#capacityBytes = capacityBytes;
    this.#bytesMax = capacityBytes * share;
    this.#reserve.capacityBytes = capacityBytes * RESERVE_SHARE;
    this.#serveSoon();
  }

  /** Call `update` when the sender is ready to be held. */
  open(sender: Sender): Arrival {
    const arrival = new Arrival(sender);
    this.#all.add(arrival);
    return arrival;
  }

  /** The sender is not limited any more. */
  close(arrival: Arrival): void {
    if (!this.#all.delete(arrival)) return;
    this.#setHeld(arrival, 0, 0);
    this.#enter(arrival, "ended");
  }

  /** Call it when bytes have arrived, when requests were taken, and when the sender's `inputState` has changed. */
  update(arrival: Arrival, receivedBytes = 0): void {
    const { sender, state } = arrival;
    const heldBytes = sender.arrivingBytes;
    if (state === "ended" || (heldBytes + arrival.heldBytes === 0 && state === "free" && !this.#isCrowded)) return;
    const { inputState } = sender;
    this.#setHeld(arrival, inputState === "exempt" ? 0 : heldBytes, receivedBytes);
    arrival.progressBytes += receivedBytes;
    if (inputState === "exempt") this.#enter(arrival, "free");
    else if (!this.#keepsPlace(arrival, receivedBytes)) this.#place(arrival, receivedBytes);
    this.#charge(arrival);
    if (receivedBytes > SHORT_BYTES && !this.#isCrowded) this.#checkCrowd();
  }

  #setHeld(arrival: Arrival, heldBytes: number, receivedBytes: number): void {
    const borrowedBytes = Math.min(heldBytes, arrival.borrowedBytes + (arrival.loan === null ? 0 : receivedBytes));
    this.#borrowedBytes += borrowedBytes - arrival.borrowedBytes;
    arrival.borrowedBytes = borrowedBytes;
    arrival.heldBytes = heldBytes;
  }

  #keepsPlace(arrival: Arrival, receivedBytes: number): boolean {
    const { sender, state, heldBytes } = arrival;
    const isSame = sender.completedCount === arrival.completedCount;
    // A paused socket may still deliver what it has decrypted, and that may complete the request.
    if (state === "waiting") return isSame && (receivedBytes === 0 || heldBytes > SHORT_BYTES);
    if (state !== "admitted") return receivedBytes === 0 && state === "trusted" && heldBytes <= SHORT_BYTES;
    if (!isSame) return false;
    if (arrival === this.#overdrawer || sender.inputState !== "reading") return true;
    if (arrival.loan !== null) return arrival.sizeBytes <= arrival.loan.sizeBytes;
    return Math.max(heldBytes, sender.announcedBytes) <= arrival.wantedBytes;
  }

  #place(arrival: Arrival, receivedBytes: number): void {
    const { sender, heldBytes } = arrival;
    if (sender.inputState !== "reading") return this.#enter(arrival, this.#isCrowded ? "stalled" : "free");
    if (heldBytes > SHORT_BYTES) return this.#ask(arrival);
    if (!this.#isCrowded) return this.#enter(arrival, "free");
    const hasPlace = arrival.state === "trusted" || this.#trusted.size < TRUSTED_MAX;
    this.#enter(arrival, hasPlace && receivedBytes > 0 && receivedBytes <= SHORT_BYTES ? "trusted" : "watched");
  }

  #ask(arrival: Arrival): void {
    if (arrival === this.#overdrawer) this.#overdrawer = null;
    arrival.wantedBytes = Math.max(arrival.heldBytes, arrival.sender.announcedBytes);
    if (this.#isCrowded || this.#waiting.size > 0 || !this.#fits(arrival))
      arrival.wantedBytes = Math.max(arrival.wantedBytes, arrival.heldBytes + READ_BYTES);
    if (this.#waiting.size === 0 && this.#fits(arrival)) return this.#enter(arrival, "admitted");
    if (this.#waiting.size === 0) this.#servedMs = this.#clock.monotonicMs();
    this.#enter(arrival, "waiting");
    if (arrival.heldBytes > SHORT_BYTES) this.#begun.add(arrival);
    this.#serveSoon();
    this.#watchLater();
  }

  #fits({ wantedBytes, chargedBytes }: Arrival): boolean {
    return this.bytes - chargedBytes + wantedBytes <= this.#bytesMax;
  }

  #enter(arrival: Arrival, state: Arrival["state"], loan: Arrival["loan"] = null): void {
    if (arrival.loan !== null) this.#reserve.count(arrival.loan.sizeBytes, -arrival.loan.byteCount);
    if (loan !== null) this.#reserve.count(loan.sizeBytes, loan.byteCount);
    arrival.loan = loan;
    if (arrival.state === "waiting") this.#begun.delete(arrival);
    if (arrival.state !== state) this.#in[arrival.state]?.delete(arrival);
    this.#in[state]?.add(arrival);
    arrival.state = state;
    if (state !== "free") arrival.sinceMs = this.#clock.monotonicMs();
    arrival.progressBytes = 0;
    arrival.completedCount = arrival.sender.completedCount;
    if (arrival === this.#overdrawer && state !== "admitted") this.#overdrawer = null;
    this.#charge(arrival);
    if (this.#overdrawer === null) this.#serveSoon();
    const isHeld = state === "waiting" || state === "watched" || state === "stalled";
    if (isHeld === arrival.isHeld) return;
    arrival.isHeld = isHeld;
    arrival.sender.holdInput(isHeld);
  }

  #charge(arrival: Arrival): void {
    const chargedBytes = Math.max(arrival.heldBytes, arrival.state === "admitted" ? arrival.wantedBytes : 0);
    if (chargedBytes < arrival.chargedBytes) this.#serveSoon();
    this.bytes += chargedBytes - arrival.chargedBytes;
    arrival.chargedBytes = chargedBytes;
  }

  // ── the queue ──

  #serveSoon(): void {
    if (this.#isServeDue || this.#waiting.size === 0) return;
    this.#isServeDue = true;
    this.#clock.soon(() => {
      const nowMs = this.#clock.monotonicMs();
      this.#serve(nowMs);
      this.#lend(nowMs, false);
      this.#lend(nowMs, true);
      this.#isServeDue = false;
    });
  }

  #serve(nowMs: number): void {
    for (const head of this.#waiting) {
      while (head.state === "waiting" && !this.#fits(head)) {
        if (this.#overdrawer !== null) return;
        // Requests that have begun free memory when they end. New ones must still get a turn among endless pipelines.
        const isHeadDue = nowMs - this.#servedMs > SLOW_MS && !this.#isOverrun;
        const next = isHeadDue ? head : (this.#begun.values().next().value ?? head);
        if (this.#admit(next, nowMs)) this.#overdrawer = next;
      }
      if (head.state === "waiting") this.#admit(head, nowMs);
      this.#servedMs = nowMs;
    }
  }

  /** Admits waiting requests through the reserve: either those that have borrowed before, or the others. */
  #lend(nowMs: number, isGrowing: boolean): void {
    if (this.#borrowedBytes > this.#bytesMax * (isGrowing ? GROWING_SHARE : 1)) return;
    for (const arrival of this.#waiting) {
      if (!this.#reserve.admits(0, READ_BYTES, false)) return;
      if (isGrowing !== (arrival.borrowedAtCount === arrival.completedCount)) continue;
      const { sizeBytes } = arrival;
      const byteCount = Math.max(sizeBytes, READ_BYTES);
      if (!this.#reserve.admits(sizeBytes, byteCount, isGrowing)) continue;
      if (this.#admit(arrival, nowMs, { sizeBytes, byteCount }) && sizeBytes > 0)
        arrival.borrowedAtCount = arrival.completedCount;
    }
  }

  /** A client that has sent nothing during its wait gets no reservation, and asks again with its next bytes. */
  #admit(arrival: Arrival, nowMs: number, loan: Arrival["loan"] = null): boolean {
    const isSilent = nowMs - arrival.sinceMs >= SLOW_MS && arrival.sender.peek(1) === 0;
    if (isSilent) this.#dismiss(arrival);
    else this.#enter(arrival, "admitted", loan);
    return !isSilent;
  }

  #dismiss(arrival: Arrival): void {
    this.#enter(arrival, this.#isCrowded ? "watched" : "free");
  }

  get #isOverrun(): boolean {
    return this.bytes - (this.#overdrawer?.chargedBytes ?? 0) > OVERRUN_FACTOR * this.#capacityBytes;
  }

  #watchLater(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const peekMs = Math.max(PEEK_MS_MIN, this.#watched.size * PEEK_MS_PER_SOCKET);
    this.#clock.after(this.#isCrowded ? peekMs : WATCH_MS, () => {
      const nowMs = this.#clock.monotonicMs();
      if (this.#waiting.size > 0) this.#dismissSlow(nowMs);
      if (this.#isCrowded) this.#watchCrowd(nowMs);
      this.#isWatching = false;
      if (this.#waiting.size > 0 || this.#isCrowded) this.#watchLater();
    });
  }

  #dismissSlow(nowMs: number): void {
    this.#waitedMs = nowMs;
    const slowMs = this.#isOverrun ? SLOW_MS_WHEN_OVERRUN : SLOW_MS;
    for (const arrival of this.#admitted) {
      const { inputState } = arrival.sender;
      if (arrival.progressBytes >= PROGRESS_BYTES_MIN || inputState === "delayed") {
        arrival.progressBytes = 0;
        arrival.sinceMs = nowMs;
      } else if (nowMs - arrival.sinceMs < (arrival.loan === null ? slowMs : SLOW_MS)) continue;
      // After a long turn of the node, the bytes may wait in the socket.
      else if (inputState !== "reading" || (arrival.sender.peek(SHORT_BYTES) ?? 0) < SHORT_BYTES)
        this.#dismiss(arrival);
    }
  }

  // ── crowds ──

  #checkCrowd(): void {
    const excessBytes = this.bytes - (this.#overdrawer?.chargedBytes ?? 0) - this.#bytesMax;
    if (excessBytes <= CROWDED_SHARE * this.#capacityBytes || this.#all.size <= TRUSTED_MAX) return;
    this.#isCrowded = true;
    this.#waitedMs = this.#clock.monotonicMs();
    for (const arrival of this.#all) {
      const lacksRoomToRead = arrival.state === "admitted" && arrival.wantedBytes - arrival.heldBytes <= SHORT_BYTES;
      if (arrival.state === "free") this.update(arrival);
      else if (lacksRoomToRead && arrival !== this.#overdrawer) this.#place(arrival, 0);
    }
    this.#watchLater();
  }

  #watchCrowd(nowMs: number): void {
    if (this.#waiting.size === 0 && nowMs - this.#waitedMs >= CROWDED_MS) {
      this.#isCrowded = false;
      for (const arrival of this.#all) if (arrival.state !== "admitted") this.#enter(arrival, "free");
      return;
    }
    for (const arrival of this.#trusted) if (nowMs - arrival.sinceMs >= SLOW_MS) this.#enter(arrival, "watched");
    for (const arrival of this.#watched) {
      if (arrival.sender.inputState === "reading") this.#peekAt(arrival);
      else this.update(arrival);
    }
  }

  /** A socket that cannot be peeked at is read. */
  #peekAt(arrival: Arrival): void {
    const { sender, heldBytes } = arrival;
    const byteCount = sender.peek(SHORT_BYTES + 1);
    if (byteCount === 0) return;
    if (byteCount === null || heldBytes + byteCount <= SHORT_BYTES) this.#enter(arrival, "trusted");
    else this.#ask(arrival);
  }
}

/**
 * The memory of a node for the results of reads, from the store to the socket. Each reader has an *account*
 * in the pool. A read reserves bytes there before its result is copied, and waits while there is no room.
 *
 *   reserved ──result──▶ output ──socket──▶ free       Reserved bytes and output are *moving*: they end by themselves.
 *                 └────▶ kept ──last read──▶ output    Kept bytes end only if their request gets further room.
 *
 *   - Waiting accounts are served in turn, and each has at most a window of moving bytes.
 *   - A request of several reads has an account of its own, which shares the window of its connection.
 *   - An eighth of the pool is a reserve for accounts that hold little.
 *   - A waiting account passes those that are much larger (size-reserve.ts).
 *   - If waiting would free no room, one account may overdraw the pool until its request is answered. So a request
 *     larger than the pool runs alone, and requests that each keep a part cannot block each other.
 *
 * docs/internals/memory-pool.md follows a read through it. Main thread only.
 */
import { MEDIUM_BYTES_MAX, RESERVE_SHARE, SizeReserve } from "./size-reserve.ts";
import { awaited, type Waiting } from "./waiting.ts";

/** A result of this size needs no reservation, because it takes about as much memory as its request. */
const FREE_BYTES = 1024;
/** An account that holds at most this may use the reserve. */
const SMALL_BYTES = 64 * 1024;
/** FREE_BYTES and SMALL_BYTES shrink with a pool below this size, which only the simulator has. */
const FULL_SCALE_BYTES = 1024 * 1024;
/** The moving bytes of one account, beyond which its reads wait. */
const WINDOW_BYTES_MAX = 16 * 1024 * 1024;
const WINDOW_SHARE = 1 / 4;
/** A result is copied several times on its way. Results pass one at a time, so only the last needs room for that. */
const TRANSIT_COPIES = 3;
/** With so few moving bytes, waiting for them makes no room. */
const STILL_SHARE = 1 / 4;
/** Reads of unknown size get an offer only while the pool is this empty, so that offers never make others wait. */
const OFFERS_SHARE = 1 / 2;
const FAR_OVERDRAWN_FACTOR = 2;
const BEGIN_BYTES_MAX = 1024 * 1024;
/** The margin of an offer over the size of recent results. */
const OFFER_FACTOR = 1.25;
const EXPECTED_BYTES_AT_FIRST = 128 * 1024;
/** An account that makes no use of its overdraft for this time may be waiting for another one, and loses it. */
const STALL_MS = 1000;
const WATCH_MS = 250;

/** What the store's side of a read needs of an account. */
export interface ReadAccount {
  /** A result up to this size needs no reservation. */
  readonly freeBytes: number;
  /**
   * Reserves bytes for a read whose size is unknown, and returns their number, which may be 0. `pageBytes` is the
   * usual size of a page for a read of many keys, and 0 for any other read.
   */
  offer(pageBytes: number): number;
  /** Reserves the bytes if there is room now. */
  take(byteCount: number): boolean;
  /**
   * Calls `done` with true when the bytes are reserved, or with false if the reader has gone. The
   * reads of an account are served in the order of `sequence`.
   */
  wait(byteCount: number, sequence: number, done: (isReserved: boolean) => void): void;
  /** Ends a reservation, directly before a result of `resultBytes` is delivered. */
  end(reservedBytes: number, resultBytes: number): void;
  /** Ends a reservation that has brought no result. */
  release(reservedBytes: number): void;
}

/** An account in which a result can also wait for others. */
export type KeepingAccount = ReadAccount & Pick<MemoryAccount, "keep" | "waitedUntilMs">;

/** For reads that must never wait: the node's own records, and reads whose memory another account covers. */
export const UNCHARGED: KeepingAccount = {
  freeBytes: 2 ** 31,
  offer: () => 0,
  take: () => true,
  wait: (_bytes, _sequence, done) => done(true),
  end: () => undefined,
  release: () => undefined,
  keep: () => undefined,
  waitedUntilMs: Number.NEGATIVE_INFINITY,
};

/**
 * What becomes of a delivered result.
 *
 *   passing     It is not counted any more: its receiver drops it, or counts it in another account.
 *   request     It is kept until `close`.
 *   connection  It is output until the next `settle`.
 *   peer        The same. Its reads wait only for its window, because two full nodes would wait for each other.
 */
export type AccountKind = "passing" | "request" | "connection" | "peer";

interface PoolClock {
  monotonicMs(): number;
  soon(run: () => void): void;
  after(delayMs: number, run: () => void): unknown;
}

interface WaitingRead {
  readonly byteCount: number;
  readonly sequence: number;
  readonly done: (isReserved: boolean) => void;
}

export class MemoryAccount implements ReadAccount {
  /** The bytes for which its reads wait. */
  waitingBytes = 0;
  /** Its owner may ask for a window below that of the pool. */
  windowBytesMax = WINDOW_BYTES_MAX;
  /** Asks the owner of a connection's account for a `settle`, because a result may become no reply at once. */
  readonly #onDelivered: (() => void) | undefined;
  readonly kind: AccountKind;
  readonly #pool: MemoryPool;
  /** The connection of a request. */
  readonly #parent: MemoryAccount | null;
  /** The open requests of a connection, the oldest first, and the bytes that they hold. */
  #requests: Set<MemoryAccount> | null = null;
  #requestBytes = 0;
  /** The size of recent results; -1 before the first. */
  #recentBytes = -1;
  #isClosed = false;
  #reservedBytes = 0;
  #outputBytes = 0;
  /** Replies that cannot leave before an earlier one. */
  #queuedBytes = 0;
  #keptBytes = 0;
  /** The most that it has held and waited for since it was last small. A long pipeline holds only a part at a time. */
  #peakBytes = 0;
  #waiting: WaitingRead[] | null = null;
  #servedMs = Number.NEGATIVE_INFINITY;

  constructor(pool: MemoryPool, kind: AccountKind, parent: MemoryAccount | null, onDelivered?: () => void) {
    this.#onDelivered = onDelivered;
    this.#pool = pool;
    this.#parent = parent;
    this.kind = kind;
  }

  /** The account for one request of this connection. The caller closes it. */
  openRequest(): MemoryAccount {
    const request = new MemoryAccount(this.#pool, "request", this);
    this.#requests ??= new Set();
    this.#requests.add(request);
    return request;
  }

  /** The size of recent results; 0 if there was none. */
  get recentBytes(): number {
    return Math.max(0, this.#recentBytes);
  }

  /** The likely size of the next result. It saves waits, and no limit depends on it. */
  get expectedBytes(): number {
    return this.#recentBytes < 0 ? EXPECTED_BYTES_AT_FIRST : this.#recentBytes;
  }

  /** When the last wait of one of its reads has ended; infinite while one waits. */
  get waitedUntilMs(): number {
    return this.#waiting === null ? this.#servedMs : Number.POSITIVE_INFINITY;
  }

  get hasWaitingRequest(): boolean {
    return this.#requests?.values().some((request) => request.isWaiting) === true;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  get freeBytes(): number {
    return this.#pool.freeBytes;
  }

  get heldBytes(): number {
    return this.#reservedBytes + this.#outputBytes + this.#queuedBytes + this.#keptBytes;
  }

  get outputBytes(): number {
    return this.#outputBytes;
  }

  /** Whether its window has room for another result. The oldest request that holds bytes waits only for the socket. */
  get hasWindow(): boolean {
    const parent = this.#parent;
    const windowBytes = (parent ?? this).#windowBytes;
    if (this.#reservedBytes + this.#outputBytes + this.#queuedBytes >= windowBytes) return false;
    if (parent === null || parent.#outputBytes + parent.#requestBytes < windowBytes) return true;
    if (parent.#outputBytes >= windowBytes) return false;
    if (this.#pool.overdrawer === this) return true;
    return parent.#requests!.values().find((request) => request === this || request.heldBytes > 0) === this;
  }

  /** Whether a result is on its way to the reader. */
  get isReading(): boolean {
    return this.#reservedBytes > 0;
  }

  /** Whether it has a request that has got a part of its results. */
  get isInsideRequest(): boolean {
    return this.#reservedBytes > 0 || this.#queuedBytes + this.#keptBytes > this.#pool.smallBytes;
  }

  offer(pageBytes: number): number {
    const firstBytes = this.#pool.smallBytes >> 1;
    const recentBytes = (this.#parent ?? this).#recentBytes;
    const likelyBytes = Math.ceil(recentBytes * OFFER_FACTOR) + (pageBytes === 0 ? 0 : firstBytes);
    const wantedBytes = recentBytes < 0 ? pageBytes || firstBytes : Math.min(likelyBytes, pageBytes || likelyBytes);
    if (wantedBytes <= this.freeBytes || !this.#mayTake) return 0;
    const byteCount = this.#pool.mayOffer(this, wantedBytes) ? wantedBytes : Math.min(wantedBytes, firstBytes);
    if (!this.#pool.mayOffer(this, byteCount)) return 0;
    this.#change(byteCount, 0, 0, 0);
    return byteCount;
  }

  take(byteCount: number): boolean {
    if (!this.#mayTake || !this.#pool.admits(this, byteCount)) return false;
    this.#change(byteCount, 0, 0, 0);
    return true;
  }

  wait(byteCount: number, sequence: number, done: (isReserved: boolean) => void): void {
    this.#waiting ??= [];
    const place = this.#waiting.findLastIndex((earlier) => earlier.sequence <= sequence) + 1;
    this.#waiting.splice(place, 0, { byteCount, sequence, done });
    this.waitingBytes += byteCount;
    this.#pool.enqueue(this);
  }

  end(reservedBytes: number, resultBytes: number): void {
    (this.#parent ?? this).note(resultBytes);
    this.#pool.chargedBytes += resultBytes;
    const heldBytes = this.#isClosed || this.kind === "passing" ? 0 : resultBytes;
    if (this.kind === "request") this.#change(-reservedBytes, 0, 0, heldBytes);
    else this.#change(-reservedBytes, heldBytes, 0, 0);
    if (heldBytes > 0) this.#onDelivered?.();
  }

  release(reservedBytes: number): void {
    this.#change(-reservedBytes, 0, 0, 0);
  }

  /** Learns the size of a result. The expected size rises at once and falls slowly. */
  note(resultBytes: number): void {
    if (resultBytes >= this.#recentBytes) this.#recentBytes = resultBytes;
    else this.#recentBytes -= (this.#recentBytes - resultBytes) >> 3;
  }

  /** Counts results that a request keeps until it has all of them. A negative number gives them back. */
  keep(byteCount: number): void {
    if (!this.#isClosed) this.#change(0, 0, 0, byteCount);
  }

  /** Keeps more bytes if there is room for them now. */
  tryKeep(byteCount: number): boolean {
    if (!this.#mayTake || !this.#pool.admits(this, byteCount)) return false;
    this.keep(byteCount);
    return true;
  }

  /**
   * Sets the kept bytes of a window (transfer-window.ts), or returns false. Like an offer, a window grows only while
   * the pool is less than half full.
   */
  keepWindow(byteCount: number): boolean {
    const moreBytes = byteCount - this.#keptBytes;
    if (moreBytes > 0 && !this.#pool.mayOffer(this, moreBytes)) return false;
    this.keep(moreBytes);
    return true;
  }

  /**
   * Waits before the first read of a request until there is room for a result like the recent ones. Otherwise the
   * shards would begin thousands of reads only to defer them.
   */
  *begin(): Waiting {
    if (!this.tryBegin()) yield* this.keepInTurn(this.#beginBytes);
  }

  /** Does what `begin` does if that needs no wait. */
  tryBegin(): boolean {
    return this.#beginBytes <= this.freeBytes || this.tryKeep(this.#beginBytes);
  }

  /** Keeps more bytes once there is room for them, unless the reader goes. */
  *keepInTurn(byteCount: number): Waiting {
    if (this.tryKeep(byteCount) || !(yield* awaited<boolean>((done) => this.wait(byteCount, 0, done)))) return;
    this.#change(-byteCount, 0, 0, this.#isClosed ? 0 : byteCount);
  }

  /** Sets the measured memory of replies: those that the socket may take, and those that wait for an earlier one. */
  settle(outputBytes: number, queuedBytes: number): void {
    if (this.#isClosed || (outputBytes === this.#outputBytes && queuedBytes === this.#queuedBytes)) return;
    this.#change(0, outputBytes - this.#outputBytes, queuedBytes - this.#queuedBytes, 0);
  }

  /** The reader has gone, or has all its results. Reservations still end with their reads. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#change(0, -this.#outputBytes, -this.#queuedBytes, -this.#keptBytes);
    if (this.#parent !== null) this.#parent.#requests!.delete(this);
    for (const request of this.#requests ?? []) request.close();
    if (this.#waiting !== null) this.#pool.serveSoon();
  }

  // ── for the pool ──

  /** The size of the first waiting read; 0 if there is none, or if it waits for the account's own window. */
  get dueBytes(): number {
    // The first waiting read may be the one behind which the others are queued.
    const isFirst = this.#parent === null && this.#reservedBytes === 0 && this.#outputBytes < this.#windowBytes;
    return this.hasWindow || isFirst ? (this.#waiting?.[0]?.byteCount ?? 0) : 0;
  }

  /** The size of its transfer: at least what its connection will hold when the waiting reads are served. */
  get sizeBytes(): number {
    const connection = this.#parent ?? this;
    return Math.max(this.#peakBytes, connection.heldBytes + connection.#requestBytes + this.waitingBytes);
  }

  /** Whether it holds earlier results, after which any number may follow. A script keeps room for its reply. */
  get isGrowing(): boolean {
    return this.#outputBytes + this.#queuedBytes > this.#pool.smallBytes || this.#keptBytes > MEDIUM_BYTES_MAX;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** A request within a request, such as the commit of a script, has the overdraft of the outer one. */
  get mayOverdraw(): boolean {
    const { overdrawer } = this.#pool;
    return overdrawer === this || (overdrawer?.kind === "request" && overdrawer === this.#parent);
  }

  /** Ends the wait of the first read. */
  serveFirst(nowMs: number): void {
    this.#servedMs = nowMs;
    const { byteCount, done } = this.#waiting!.shift()!;
    if (this.#waiting!.length === 0) this.#waiting = null;
    this.waitingBytes -= byteCount;
    if (!this.#isClosed) this.#change(byteCount, 0, 0, 0);
    done(!this.#isClosed);
  }

  get #beginBytes(): number {
    const recentBytes = (this.#parent ?? this).#recentBytes;
    return recentBytes < 0 ? this.#pool.smallBytes : Math.min(recentBytes, BEGIN_BYTES_MAX);
  }

  get #windowBytes(): number {
    const { smallBytes, capacityBytes } = this.#pool;
    return Math.max(2 * smallBytes, Math.min(WINDOW_BYTES_MAX, this.windowBytesMax, capacityBytes * WINDOW_SHARE));
  }

  get #mayTake(): boolean {
    return this.#waiting === null && !this.#isClosed && this.hasWindow;
  }

  #change(reserved: number, output: number, queued: number, kept: number): void {
    const before = this.heldBytes;
    this.#reservedBytes += reserved;
    this.#outputBytes += output;
    this.#queuedBytes += queued;
    this.#keptBytes += kept;
    if (this.#parent !== null) this.#parent.#requestBytes += reserved + output + queued + kept;
    const after = this.heldBytes;
    const { bySize, smallBytes } = this.#pool;
    bySize.count(this.#peakBytes, -before);
    this.#peakBytes = Math.max(after > smallBytes ? this.#peakBytes : 0, after + this.waitingBytes);
    bySize.count(this.#peakBytes, after);
    this.#pool.changed(this, before, reserved + output);
  }
}

export class MemoryPool {
  /** The bytes that all accounts hold. */
  heldBytes = 0;
  /** The reads that wait for room, and all that have waited. */
  waitingCount = 0;
  waitCount = 0;
  /** The bytes of all results so far, except for short ones that have needed no reservation. */
  chargedBytes = 0;
  /** The calls of `reverseQueue`. Writes that wait for the pool have their own queues, which follow it. */
  reversalCount = 0;
  /**
   * Called regularly while reads wait for room or the pool is overdrawn. It gets the time at which the call was due,
   * which leaves out a pause of the process. The client port sets it (client-memory.ts).
   */
  onShortage: (dueMs: number) => void = () => undefined;
  /** The same for the messages that wait for subscriptions, which an embedded database has without a port. */
  shedMessages: (dueMs: number) => void = () => undefined;
  freeBytes = 0;
  smallBytes = 0;
  /** The held bytes, by the sizes of their transfers. */
  readonly bySize = new SizeReserve();
  readonly #clock: PoolClock;
  #capacityBytes = 0;
  /** The capacity together with the bytes that are set aside. */
  #wholeBytes = 0;
  #asideBytes = 0;
  #movingBytes = 0;
  /** The bytes of the accounts that hold little. */
  #reserveUsedBytes = 0;
  /** The accounts with waiting reads, the next one first. */
  readonly #queue = new Set<MemoryAccount>();
  /** An account waits for the pool, and not only for its own window. Only much smaller ones pass it. */
  #isShort = false;
  #isReserveShort = false;
  #overdrawer: MemoryAccount | null = null;
  /** When the overdrawer was last active, and when the queue last advanced. */
  #overdrawnMs = 0;
  #servedMs = 0;
  #isServeDue = false;
  #isWatching = false;

  constructor(capacityBytes: number, clock: PoolClock) {
    this.#clock = clock;
    this.resize(capacityBytes);
  }

  get capacityBytes(): number {
    return this.#capacityBytes;
  }

  /** Whether only small requests find room. */
  get isFull(): boolean {
    return this.#isShort || this.heldBytes > this.#commonBytes;
  }

  /** Whether so many bytes are moving that waiting for them makes room. The others may stay for any time. */
  get isDraining(): boolean {
    return this.#movingBytes > this.#capacityBytes * STILL_SHARE;
  }

  /**
   * Whether writes with long replies must wait: more is held than fits, and waiting makes room. Bytes that do not move
   * may be waiting for such a write themselves.
   */
  get isOverdrawn(): boolean {
    return this.heldBytes > this.#capacityBytes && this.isDraining;
  }

  /** Whether writes must wait whose long replies are only a guess. Slow readers of values do not cause that. */
  get isFarOverdrawn(): boolean {
    return this.heldBytes > FAR_OVERDRAWN_FACTOR * this.#capacityBytes && this.isDraining;
  }

  /** Whether a write with a reply of this size must wait. Like a read, it does not wait for much larger results. */
  delaysReply(byteCount: number): boolean {
    return this.isOverdrawn && !this.#passesLarger(byteCount, byteCount, false);
  }

  resize(capacityBytes: number): void {
    const scale = Math.min(1, capacityBytes / FULL_SCALE_BYTES);
    this.#capacityBytes = Math.max(capacityBytes - this.#asideBytes, capacityBytes / 2);
    this.#wholeBytes = capacityBytes;
    this.bySize.capacityBytes = this.#capacityBytes * RESERVE_SHARE;
    this.freeBytes = Math.ceil(FREE_BYTES * scale);
    this.smallBytes = Math.ceil(SMALL_BYTES * scale);
    if (this.#queue.size > 0) this.serveSoon();
  }

  /** Takes bytes out of the pool for a table that stays. A negative number gives them back. */
  setAside(byteCount: number): void {
    this.#asideBytes += byteCount;
    this.resize(this.#wholeBytes);
  }

  open(kind: AccountKind, onDelivered?: () => void): MemoryAccount {
    return new MemoryAccount(this, kind, null, onDelivered);
  }

  /** Puts the accounts that have begun to wait last at the front. */
  reverseQueue(): void {
    this.reversalCount += 1;
    const accounts = [...this.#queue].reverse();
    this.#queue.clear();
    for (const account of accounts) this.#queue.add(account);
  }

  // ── for accounts ──

  get overdrawer(): MemoryAccount | null {
    return this.#overdrawer;
  }

  mayOffer(account: MemoryAccount, byteCount: number): boolean {
    if (account.kind === "peer" || this.#fitsReserve(account, byteCount)) return true;
    return !this.#isShort && this.heldBytes + byteCount <= this.#capacityBytes * OFFERS_SHARE;
  }

  admits(account: MemoryAccount, byteCount: number): boolean {
    if (account.kind === "peer" || this.#fitsReserve(account, byteCount)) return true;
    return !this.#isShort && this.heldBytes + TRANSIT_COPIES * byteCount <= this.#commonBytes;
  }

  enqueue(account: MemoryAccount): void {
    if (this.#queue.size === 0) this.#servedMs = this.#clock.monotonicMs();
    this.#queue.add(account);
    this.waitingCount += 1;
    this.waitCount += 1;
    this.serveSoon();
    this.#watchLater();
  }

  /**
   * `before` is the number of bytes that the account held until now. `movingChange` is the change of its moving ones.
   */
  changed(account: MemoryAccount, before: number, movingChange: number): void {
    const after = account.heldBytes;
    this.heldBytes += after - before;
    this.#movingBytes += movingChange;
    this.#reserveUsedBytes += (after <= this.smallBytes ? after : 0) - (before <= this.smallBytes ? before : 0);
    if (this.heldBytes > this.#commonBytes) this.#watchLater();
    if (account === this.#overdrawer) this.#overdrawnMs = this.#clock.monotonicMs();
    if (this.#queue.size === 0 || (movingChange >= 0 && after >= before)) return;
    if (before > this.smallBytes || this.#isReserveShort || account.isWaiting || account.kind === "request")
      this.serveSoon();
  }

  serveSoon(): void {
    if (this.#isServeDue) return;
    this.#isServeDue = true;
    this.#clock.soon(() => this.#serve());
  }

  get #commonBytes(): number {
    return this.#capacityBytes * (1 - RESERVE_SHARE);
  }

  #fitsReserve(account: MemoryAccount, byteCount: number): boolean {
    const isSmall = account.heldBytes + byteCount <= this.smallBytes;
    return isSmall && this.#reserveUsedBytes + byteCount <= this.#capacityBytes * RESERVE_SHARE;
  }

  /** Transfers of the next level may fill the whole pool, so medium ones also get a reserve beyond its capacity. */
  #passesLarger(sizeBytes: number, byteCount: number, isGrowing: boolean): boolean {
    if (this.bySize.admits(sizeBytes, byteCount, isGrowing)) return true;
    const reserveBytes = this.bySize.capacityBytes;
    // A transaction or script asks for twice its results.
    const isMedium = !isGrowing && sizeBytes <= Math.min(2 * MEDIUM_BYTES_MAX, reserveBytes);
    return isMedium && this.heldBytes + TRANSIT_COPIES * byteCount <= this.#capacityBytes + reserveBytes;
  }

  #serve(): void {
    this.#isServeDue = false;
    this.#isShort = false;
    this.#isReserveShort = false;
    const nowMs = this.#clock.monotonicMs();
    const overdrawer = this.#overdrawer;
    if (overdrawer !== null && (!overdrawer.isInsideRequest || nowMs - this.#overdrawnMs > STALL_MS))
      this.#overdrawer = null;
    for (const account of [...this.#queue]) {
      const { waitingCount } = this;
      while (account.isWaiting && (account.isClosed || this.#isDue(account, nowMs))) {
        this.waitingCount -= 1;
        account.serveFirst(nowMs);
      }
      if (this.waitingCount === waitingCount && account.isWaiting) continue;
      this.#queue.delete(account);
      if (account.isWaiting) this.#queue.add(account);
    }
  }

  /** Whether the first waiting read of the account is served now. If it lacks room, later accounts wait behind it. */
  #isDue(account: MemoryAccount, nowMs: number): boolean {
    const byteCount = account.dueBytes;
    if (byteCount === 0) return false;
    if (this.admits(account, byteCount)) {
      if (!this.#isShort) this.#servedMs = nowMs;
      return true;
    }
    if (this.#passesLarger(account.sizeBytes, account.waitingBytes, account.isGrowing)) return true;
    if (this.#overdrawer === null && !this.#isShort && this.#isStill(nowMs)) this.#overdrawer = account;
    if (account.mayOverdraw && !account.isReading) {
      this.#servedMs = nowMs;
      return true;
    }
    this.#isShort = true;
    this.#isReserveShort ||= account.heldBytes + byteCount <= this.smallBytes;
    return false;
  }

  /** Whether waiting makes no room: little is moving, or it moves too slowly. */
  #isStill(nowMs: number): boolean {
    if (!this.isDraining) return true;
    return nowMs - this.#servedMs > STALL_MS && this.heldBytes <= this.#capacityBytes;
  }

  #watchLater(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const dueMs = this.#clock.monotonicMs() + WATCH_MS;
    this.#clock.after(WATCH_MS, () => {
      this.#isWatching = false;
      if (this.isFull) this.shedMessages(dueMs);
      if (this.isFull) this.onShortage(dueMs);
      if (this.#queue.size > 0) this.serveSoon();
      if (this.#queue.size > 0 || this.isFull) this.#watchLater();
    });
  }
}

/**
 * The room for the memory that interactive transactions hold between their calls: their writes and the values that they
 * have read. While it is full, a call that would add to a transaction waits. The call counts as under way
 * (underway.ts), so further long requests stay unread. Commits and rollbacks need no room.
 *
 * Only the end of a transaction frees its memory, so some connections are *urgent*, and wait for no room at all:
 *
 *   - One connection may overdraw the room until its transactions end. While others wait, its turn is limited in time.
 *   - The first few connections that hold locks are urgent too. Further ones get their turns before other connections.
 *
 * A turn belongs to a connection, because the commit of one transaction may arrive behind the calls of many others.
 * Main thread only.
 */
import type { RoomSeat } from "../../cluster/interactive/interactive.ts";
import type { Clock, Timer } from "../../env/clock.ts";

/** So many bytes of a connection's transactions never wait. */
const SMALL_BYTES = 32 * 1024;
/** A connection is charged at most this share of the room, so that a single one cannot fill it. */
const CHARGED_SHARE_MAX = 1 / 2;
const URGENT_LOCKERS_MAX = 4;
const TURN_MS = 1000;
/** Each turn that runs out leaves an open transaction. So beyond this multiple of the room, a turn lasts longer. */
const OVERRUN_FACTOR = 2;
const TURN_MS_WHEN_OVERRUN = 3000;

/** The transactions of one connection. Only this file changes it. */
export class TransactionAccount {
  bytes = 0;
  chargedBytes = 0;
  /** The number of its transactions that hold locks. */
  lockerCount = 0;
  readonly room: TransactionRoom;

  constructor(room: TransactionRoom) {
    this.room = room;
  }

  get isUrgent(): boolean {
    return this.room.isUrgent(this);
  }

  readonly openSeat = (): RoomSeat => new Seat(this);
}

/** One attempt of a transaction. */
class Seat implements RoomSeat {
  readonly account: TransactionAccount;
  #bytes = 0;
  #holdsLocks = false;

  constructor(account: TransactionAccount) {
    this.account = account;
  }

  grow(byteCount: number, resume: () => void): void {
    this.account.room.ask(this, byteCount, resume);
  }

  add(byteCount: number): void {
    this.hold(this.#bytes + byteCount, this.#holdsLocks);
  }

  hold(byteCount: number, holdsLocks: boolean): void {
    const addedBytes = byteCount - this.#bytes;
    this.account.lockerCount += Number(holdsLocks) - Number(this.#holdsLocks);
    this.#bytes = byteCount;
    this.#holdsLocks = holdsLocks;
    this.account.room.change(this.account, addedBytes);
  }

  close(): void {
    this.hold(0, false);
    this.account.room.leave(this);
  }
}

export class TransactionRoom {
  bytes = 0;
  #capacityBytes = Number.POSITIVE_INFINITY;
  /** The part of the capacity that may be used at present. */
  #bytesMax = Number.POSITIVE_INFINITY;
  readonly #clock: Pick<Clock, "after" | "soon">;
  /** In the order of arrival. */
  readonly #waiting = new Map<Seat, { readonly byteCount: number; readonly resume: () => void }>();
  readonly #urgentLockers = new Set<TransactionAccount>();
  #overdrawer: TransactionAccount | null = null;
  /** Ends the turn of the overdrawer. */
  #timer: Timer | null = null;
  #isServeDue = false;

  constructor(clock: Pick<Clock, "after" | "soon">) {
    this.#clock = clock;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  resize(capacityBytes: number, share: number): void {
    this.#capacityBytes = capacityBytes;
    this.#bytesMax = capacityBytes * share;
    this.#serveSoon();
  }

  isUrgent(account: TransactionAccount): boolean {
    return account === this.#overdrawer || (account.lockerCount > 0 && this.#urgentLockers.has(account));
  }

  ask(seat: Seat, byteCount: number, resume: () => void): void {
    const { account } = seat;
    const fits = this.#waiting.size === 0 && this.bytes + byteCount <= this.#bytesMax;
    if (fits || account.isUrgent || account.bytes + byteCount <= SMALL_BYTES) {
      seat.add(byteCount);
      return resume();
    }
    this.#waiting.set(seat, { byteCount, resume });
    this.#serveSoon();
  }

  change(account: TransactionAccount, byteCount: number): void {
    account.bytes += byteCount;
    const chargedBytes = Math.min(account.bytes, Math.ceil(this.#capacityBytes * CHARGED_SHARE_MAX));
    this.bytes += chargedBytes - account.chargedBytes;
    account.chargedBytes = chargedBytes;
    if (account.lockerCount === 0) this.#urgentLockers.delete(account);
    else if (this.#urgentLockers.size < URGENT_LOCKERS_MAX) this.#urgentLockers.add(account);
    this.#serveSoon();
  }

  /** The transaction has ended. If a call of it waits, it continues and fails. */
  leave(seat: Seat): void {
    const call = this.#waiting.get(seat);
    this.#waiting.delete(seat);
    if (call !== undefined) this.#clock.soon(call.resume);
    if (seat.account === this.#overdrawer && seat.account.bytes <= SMALL_BYTES) this.#endTurn();
  }

  #endTurn(): void {
    this.#overdrawer = null;
    this.#timer?.cancel();
    this.#timer = null;
    this.#serveSoon();
  }

  #serveSoon(): void {
    if (this.#isServeDue || this.#waiting.size === 0) return;
    this.#isServeDue = true;
    this.#clock.soon(() => {
      this.#isServeDue = false;
      this.#serve();
    });
  }

  #serve(): void {
    let isInOrder = true;
    for (const [seat, { byteCount, resume }] of this.#waiting) {
      isInOrder &&= this.bytes + byteCount <= this.#bytesMax;
      if (!isInOrder && !seat.account.isUrgent) continue;
      this.#waiting.delete(seat);
      seat.add(byteCount);
      resume();
    }
    if (this.#waiting.size === 0) return;
    if (this.#overdrawer === null) return this.#beginTurn();
    const isOverrun = this.bytes - this.#overdrawer.chargedBytes > OVERRUN_FACTOR * this.#capacityBytes;
    this.#timer ??= this.#clock.after(isOverrun ? TURN_MS_WHEN_OVERRUN : TURN_MS, () => this.#endTurn());
  }

  #beginTurn(): void {
    const accounts = Array.from(this.#waiting.keys(), ({ account }) => account);
    this.#overdrawer = accounts.find(({ lockerCount }) => lockerCount > 0) ?? accounts[0]!;
    this.#serveSoon();
  }
}

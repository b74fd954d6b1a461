/**
 * Shares the free space of a node's disk among the snapshots that its shards fetch. A snapshot frees the old data of
 * its shard only when it is complete, so snapshots that together exceed the free space would block each other.
 *
 * A shard fetches only with a *reservation* of the bytes that it lacks. Any number of shards have one if the space
 * suffices. The others ask again with each offer. A reservation outlasts interruptions and changes of the leader,
 * because the received files stay. But if no snapshot advances for a while, the shard that has waited longest takes the
 * reservations and the files of others. Main thread only.
 *
 * Invariants:
 * - When a reservation is made, all reserved bytes fit into the free space. A shard that displaces others counts their
 *   files as free. If other files take that space, the reservation ends with its shard's next offer.
 * - A snapshot that is no larger than the data it replaces waits only for space.
 * - A larger one takes space for good, so it also waits for the shards that it would leave without room. It waits for
 *   `ASKING_MS` at most if they have no offer, and otherwise until no snapshot has advanced for `GIVE_UP_MS`.
 * - Only a shard whose snapshot fits displaces others, so one that can never fit destroys no files.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Clock } from "../../env/clock.ts";
import { type Answer, type ShardQuestions, whyNot } from "../link/shard-questions.ts";

/** Longest silence of a leader during a fetch. If it still leads, it will make another offer. */
export const GIVE_UP_MS = 30_000;
/** A shard that waits asks again within this time. The offers to a member that returns arrive within it, too. */
const ASKING_MS = 5_000;
const NEVER = Number.NEGATIVE_INFINITY;

/** A shard that may fetch snapshots. */
export interface RoomUser {
  readonly questions: Pick<ShardQuestions, "ask" | "tell">;
  /** Its fetch must end, because it has lost its reservation. */
  displaced(): void;
}

/** What is known of one shard. */
class Share {
  readonly user: RoomUser;
  hasReservation = false;
  /** The size of the snapshot that it was last offered. */
  wantedBytes = 0;
  /** The received files of a snapshot. */
  heldBytes = 0;
  /** Its present data, which an installation frees. */
  presentBytes = 0;
  measuredMs = NEVER;
  askedMs = NEVER;
  /** Since when it has been asking without a reservation. */
  waitingMs = NEVER;

  constructor(user: RoomUser) {
    this.user = user;
  }

  get missingBytes(): number {
    return Math.max(0, this.wantedBytes - this.heldBytes);
  }

  get reservedBytes(): number {
    return this.hasReservation ? this.missingBytes : 0;
  }
}

export class SnapshotRoom {
  readonly #clock: Clock;
  readonly #stalledMs: number;
  readonly #askingMs: number;
  readonly #shares = new Map<number, Share>();
  /** When a snapshot last advanced, or a reservation was made. */
  #movedMs = NEVER;

  constructor(clock: Clock, timeoutFactor: number) {
    this.#clock = clock;
    this.#stalledMs = GIVE_UP_MS * timeoutFactor;
    this.#askingMs = ASKING_MS * timeoutFactor;
  }

  join(shard: number, user: RoomUser): void {
    this.#shares.set(shard, new Share(user));
  }

  /** Reserves room for the snapshot of this description. `done` gets null, or the reason why the shard must wait. */
  claim(shard: number, description: Uint8Array, done: (obstacle: string | null) => void): void {
    const own = this.#shares.get(shard)!;
    const staleMs = this.#clock.monotonicMs() - this.#askingMs;
    const stale = this.#othersThan(own).filter(({ measuredMs }) => measuredMs < staleMs);
    let openCount = stale.length + 1;
    const measured = (): void => {
      if (--openCount > 0) return;
      this.#measure(own, description, (answer) => {
        if (answer.type !== "installMeasured") return done(whyNot(answer));
        own.wantedBytes = answer.wantedBytes;
        done(this.#decide(own, answer.roomBytes));
      });
    };
    for (const share of stale) this.#measure(share, EMPTY_BYTES, measured);
    measured();
  }

  wrote(shard: number, byteCount: number): void {
    this.#shares.get(shard)!.heldBytes += byteCount;
    this.#movedMs = this.#clock.monotonicMs();
  }

  installed(shard: number): void {
    this.join(shard, this.#shares.get(shard)!.user);
    this.#movedMs = this.#clock.monotonicMs();
  }

  #measure(share: Share, description: Uint8Array, done: (answer: Answer) => void): void {
    share.user.questions.ask({ type: "installMeasure", description }, (answer) => {
      if (answer.type === "installMeasured") {
        share.heldBytes = answer.heldBytes;
        share.presentBytes = answer.presentBytes;
        share.measuredMs = this.#clock.monotonicMs();
      }
      done(answer);
    });
  }

  #decide(own: Share, roomBytes: number): string | null {
    const nowMs = this.#clock.monotonicMs();
    const others = this.#othersThan(own);
    const unreservedBytes = roomBytes - sum(others, "reservedBytes");
    const lackingBytes = own.missingBytes - unreservedBytes;
    // Other files may have taken the reserved room. But those of a displaced shard need a moment to go.
    if (own.hasReservation && (lackingBytes <= 0 || nowMs - this.#movedMs < this.#askingMs)) return null;
    if (!this.#isWaiting(own)) own.waitingMs = nowMs;
    own.hasReservation = false;
    own.askedMs = nowMs;
    const isStalled = nowMs - Math.max(this.#movedMs, own.waitingMs) >= this.#stalledMs;
    if (lackingBytes > 0) {
      if (!isStalled || this.#firstToFit(roomBytes) !== own)
        return `no room for a snapshot: ${lackingBytes} more bytes must be free, beside those for other shards`;
      displace(others, lackingBytes);
    } else if (!isStalled && others.some((other) => this.#goesFirst(other, own, roomBytes, unreservedBytes)))
      return "the snapshot would leave no room for that of another shard, which goes first";
    own.hasReservation = true;
    this.#movedMs = nowMs;
    return null;
  }

  /**
   * A snapshot that is larger than the data it replaces takes room for good. Most snapshots fit if those that take
   * none go first, and then those that replace the most. A shard that has no offer yet is expected to have grown
   * by the size of this snapshot, as far as the room allows. A guess that is too high costs one wait of `ASKING_MS`.
   */
  #goesFirst(other: Share, own: Share, roomBytes: number, unreservedBytes: number): boolean {
    const grownBytes = own.wantedBytes - own.presentBytes;
    if (grownBytes <= 0 || other.hasReservation) return false;
    const isHindered = (byteCount: number): boolean =>
      byteCount > unreservedBytes - grownBytes && (byteCount <= roomBytes || unreservedBytes < roomBytes);
    const expectedBytes = Math.min(roomBytes, other.presentBytes + own.wantedBytes);
    if (!this.#isWaiting(other)) return own.askedMs - own.waitingMs < this.#askingMs && isHindered(expectedBytes);
    const isEarlier = other.wantedBytes <= other.presentBytes || other.presentBytes > own.presentBytes;
    return isEarlier && isHindered(other.missingBytes);
  }

  /** The shard that has waited longest, of those whose snapshot fits without the files of the others. */
  #firstToFit(roomBytes: number): Share | undefined {
    const all = [...this.#shares.values()];
    const wholeBytes = roomBytes + sum(all, "heldBytes");
    const fitting = all.filter((share) => this.#isWaiting(share) && share.wantedBytes <= wholeBytes);
    return fitting.sort((a, b) => a.waitingMs - b.waitingMs)[0];
  }

  #isWaiting({ hasReservation, askedMs }: Share): boolean {
    return !hasReservation && this.#clock.monotonicMs() - askedMs < this.#askingMs;
  }

  #othersThan(own: Share): Share[] {
    return [...this.#shares.values()].filter((share) => share !== own);
  }
}

/** Frees so many bytes, beginning with the shards that lose the least. */
function displace(shares: readonly Share[], byteCount: number): void {
  let lackingBytes = byteCount;
  for (const share of shares.toSorted((a, b) => a.heldBytes - b.heldBytes)) {
    const freedBytes = share.heldBytes + share.reservedBytes;
    if (lackingBytes <= 0 || freedBytes === 0) continue;
    lackingBytes -= freedBytes;
    share.hasReservation = false;
    share.heldBytes = 0;
    share.askedMs = NEVER;
    share.user.displaced();
    share.user.questions.tell({ type: "installDrop" });
  }
}

function sum(shares: readonly Share[], figure: "heldBytes" | "reservedBytes"): number {
  return shares.reduce((total, share) => total + share[figure], 0);
}

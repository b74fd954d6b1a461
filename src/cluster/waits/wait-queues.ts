/**
 * The queues of waiters at the leader of one shard. The leader knows no command and reads no key. It only tells the
 * first waiter of a queue to look:
 *
 *   a write of the key, a new first waiter ──▶ wake ──▶ rest    the queue is idle, unless it was written meanwhile
 *                                                  └──▶ leave   the next waiter is woken
 *
 * If others wait behind it, the first waiter also counts the elements. If there are more than it takes, the leader
 * deals them out: the oldest waiters pop at once and share a commit. Seats at the lock gate keep these pops in order.
 *
 *   count ──▶ counted ──▶ take, take, … ──▶ all have left or rest    the first waiter is woken
 *
 * Invariant: in an idle queue, the first waiter has found nothing in a read that began after the last write of the key.
 * The result of a write that wakes waiters is held until all queues of its key are idle, or for HOLD_MS_MAX. Main
 * thread only.
 */
import { WRITTEN_FIELDS, WriteEffect } from "../../bridge/shard-protocol.ts";
import { assert, unreachable } from "../../core/assert.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import { sourceAt } from "../api/operation.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Parked } from "../locks/lock-gate.ts";
import type { Seat } from "../locks/seats.ts";
import type { LeaderFrame, WaitFrame, WaitMessage, WakeUp } from "./wait-frame-format.ts";

const HOLD_MS_MAX = 50;
/** The most waiters of a queue that pop at once. */
const TAKERS_MAX = 1024;

export interface QueueHost {
  readonly clock: Clock;
  send(to: NodeId, frame: WaitFrame): void;
  isReachable(node: NodeId): boolean;
}

interface Session {
  readonly node: NodeId;
  readonly id: number;
  readonly places: Map<number, Place>;
  sentCount: number;
  receivedCount: number;
  silentTicks: number;
}

interface Place {
  readonly session: Session;
  readonly registration: number;
  readonly queue: Queue;
  readonly sinceMs: number;
  /** Null if the waiter is only woken alone. */
  readonly pop: Pick<Extract<WaitFrame, { kind: "joinTaking" }>, "takeCount" | "connection" | "isNotice"> | null;
  /** Set from `take` until its answer. */
  seat: Seat<Parked> | null;
}

interface Queue {
  readonly key: AwaitedKey;
  readonly name: string;
  readonly bucket: number;
  /** The oldest first. */
  readonly places: Place[];
  /** The waiters that owe an answer. No other is woken before all have answered. */
  readonly woken: Set<Place>;
  /** The notices among them that were told to take, the oldest first, until their pops are applied. */
  readonly notified: Set<Place>;
  /** The woken waiters may have looked too early. */
  isStale: boolean;
}

/** Keys with equal hashes share this object, which only causes needless wake-ups. */
interface AwaitedKey {
  readonly hash: number;
  readonly queues: Map<string, Queue>;
  wokenCount: number;
  onIdle: (() => void)[];
}

export class WaitQueues {
  readonly #group: ShardGroup;
  readonly #host: QueueHost;
  readonly #sessions = new Map<NodeId, Session>();
  readonly #keys = new Map<number, AwaitedKey>();
  /** Whether the shard reports the keys that it writes. */
  #reports: "off" | "asked" | "on" = "off";
  #term = 0;

  constructor(group: ShardGroup, host: QueueHost) {
    this.#group = group;
    this.#host = host;
    group.onWritten = (writes) => this.#written(writes);
  }

  received(node: NodeId, frame: Exclude<WaitFrame, LeaderFrame>): void {
    if (frame.ordinal === 0 && this.#group.isLeading) this.#open(node, frame.session);
    const session = this.#sessions.get(node);
    if (session?.id !== frame.session)
      return this.#host.send(node, { kind: "closed", session: frame.session, ordinal: 0 });
    if (frame.ordinal !== session.receivedCount++) return this.#close(session);
    session.silentTicks = 0;
    switch (frame.kind) {
      case "join":
      case "joinTaking":
        return this.#join(session, frame);
      case "leave":
        return this.#leave(session.places.get(frame.registration));
      case "rest":
        return this.#rest(session.places.get(frame.registration));
      case "counted":
        return this.#deal(session.places.get(frame.registration), frame.elementCount);
      case "renew":
        return this.#tell(session, { kind: "renewed" });
      default:
        return unreachable(frame);
    }
  }

  tick(isRenewal: boolean, silentTicksMax: number): void {
    if (this.#reports === "off") return;
    const isDeposed = !this.#group.isLeading || this.#group.term !== this.#term;
    for (const session of this.#sessions.values()) {
      const isSilent = ++session.silentTicks > silentTicksMax || !this.#host.isReachable(session.node);
      if (isDeposed || isSilent) this.#close(session);
    }
    if (this.#sessions.size === 0 && this.#reports === "on") {
      this.#reports = "off";
      this.#group.hasWaiters = false;
      this.#group.ask({ type: "reportWrites", isOn: false }, () => undefined);
    }
    // The node of a waiter may not know that its bucket was emptied. It learns the new id when it looks.
    if (isRenewal) this.#wakeAll(({ bucket }) => this.#group.isFenced(bucket));
  }

  #open(node: NodeId, id: number): void {
    const isNewTerm = this.#group.term !== this.#term;
    for (const old of this.#sessions.values()) if (isNewTerm || old.node === node) this.#close(old);
    this.#sessions.set(node, { node, id, places: new Map(), sentCount: 0, receivedCount: 0, silentTicks: 0 });
    if (!isNewTerm && this.#reports !== "off") return;
    const term = this.#group.term;
    this.#term = term;
    this.#reports = "asked";
    this.#group.hasWaiters = true;
    this.#group.ask({ type: "reportWrites", isOn: true }, () => {
      if (term !== this.#term) return;
      this.#reports = "on";
      this.#wakeAll(() => true);
    });
  }

  #close(session: Session): void {
    this.#sessions.delete(session.node);
    // From the youngest on, so that none of them is woken.
    for (const place of [...session.places.values()].reverse()) this.#leave(place);
    this.#tell(session, { kind: "closed" });
  }

  #join(session: Session, frame: Extract<WaitFrame, { kind: "join" | "joinTaking" }>): void {
    const { registration, bucket, hash, queue: bytes, waitedMs } = frame;
    this.#leave(session.places.get(registration));
    const key = this.#keys.get(hash) ?? { hash, queues: new Map(), wokenCount: 0, onIdle: [] };
    const name = `${bucket} ${byteString(bytes)}`;
    const queue: Queue = key.queues.get(name) ?? {
      key,
      name,
      bucket,
      places: [],
      woken: new Set(),
      notified: new Set(),
      isStale: false,
    };
    const pop =
      frame.kind === "join"
        ? null
        : { takeCount: frame.takeCount, connection: frame.connection, isNotice: frame.isNotice };
    const place = { session, registration, queue, sinceMs: this.#host.clock.monotonicMs() - waitedMs, pop, seat: null };
    const position = queue.places.findLastIndex(({ sinceMs }) => sinceMs <= place.sinceMs) + 1;
    this.#keys.set(hash, key);
    key.queues.set(name, queue);
    session.places.set(registration, place);
    queue.places.splice(position, 0, place);
    if (position === 0) this.#wake(queue);
  }

  #leave(place: Place | undefined): void {
    if (place === undefined) return;
    const { queue } = place;
    const { key, places } = queue;
    const position = places.indexOf(place);
    place.session.places.delete(place.registration);
    places.splice(position, 1);
    if (places.length === 0) key.queues.delete(queue.name);
    if (key.queues.size === 0) this.#keys.delete(key.hash);
    if (queue.woken.has(place)) {
      queue.isStale = true;
      this.#rest(place);
    } else if (position === 0) this.#wake(queue);
  }

  #rest(place: Place | undefined): void {
    if (place === undefined || !place.queue.woken.delete(place)) return;
    const { queue } = place;
    const { key } = queue;
    if (place.seat !== null) this.#group.locks.cancelSeat(place.seat);
    place.seat = null;
    queue.notified.delete(place);
    if (queue.isStale) this.#wake(queue);
    key.wokenCount -= 1;
    assert(key.wokenCount >= 0, "a woken waiter rests once");
    if (key.wokenCount === 0) for (const run of key.onIdle.splice(0)) run();
  }

  #wake(queue: Queue): void {
    const [first, second] = queue.places;
    queue.isStale = queue.woken.size > 0;
    if (queue.isStale || first === undefined || this.#reports !== "on") return;
    this.#ask(first, first.pop && second?.pop ? "count" : "wake");
  }

  /** A count that is too high causes only empty pops, and those of the youngest takers. */
  #deal(counter: Place | undefined, elementCount: number): void {
    if (counter === undefined || !counter.queue.woken.has(counter) || counter.seat !== null) return;
    const { queue } = counter;
    const takers = takersOf(queue, elementCount);
    const sources = takers.map(({ session: { node }, pop }) =>
      node === this.#group.self ? pop!.connection : sourceAt(node, pop!.connection),
    );
    const seats = this.#group.locks.reserveSeats(sources, queue.key.hash);
    for (const [at, taker] of takers.entries()) {
      taker.seat = seats[at]!;
      if (taker.pop!.isNotice) queue.notified.add(taker);
      this.#ask(taker, "take");
    }
    // A taker may rest without having looked.
    queue.isStale = true;
    if (!takers.includes(counter)) this.#rest(counter);
  }

  #ask(place: Place, kind: WakeUp): void {
    const { queue, session, registration } = place;
    if (!queue.woken.has(place)) queue.key.wokenCount += 1;
    queue.woken.add(place);
    this.#tell(session, { kind, registration });
  }

  /** A notice does not see the pop of its client. It leaves at its next wake-up. */
  #dismissNotices({ notified }: Queue, appliedIndex: number): void {
    for (const place of notified) {
      if (place.seat!.loggedIndex > appliedIndex) return;
      notified.delete(place);
      this.#ask(place, "wake");
    }
  }

  #wakeAll(isDue: (queue: Queue) => boolean): void {
    for (const { queues } of this.#keys.values())
      for (const queue of queues.values()) if (isDue(queue)) this.#wake(queue);
  }

  #written(writes: readonly number[]): void {
    for (let at = 0; at < writes.length && this.#keys.size > 0; ) {
      const [index, ordinal] = [writes[at + 1]!, writes[at + 2]!];
      const woken: AwaitedKey[] = [];
      const joined: AwaitedKey[] = [];
      let mayBeWaiter = false;
      for (; writes[at + 1] === index && writes[at + 2] === ordinal; at += WRITTEN_FIELDS) {
        const key = this.#keys.get(writes[at]!);
        if (key === undefined) continue;
        const effect = writes[at + 3]!;
        if (effect !== WriteEffect.commits) (key.wokenCount === 0 ? woken : joined).push(key);
        mayBeWaiter ||= key.wokenCount > 0 && effect === WriteEffect.changes;
        for (const queue of key.queues.values()) {
          this.#dismissNotices(queue, index);
          this.#wake(queue);
        }
      }
      // A woken waiter must not wait for a queue that may be waiting for it.
      const awaited = mayBeWaiter ? woken : [...woken, ...joined];
      if (awaited.length > 0) this.#hold(index, ordinal, awaited);
    }
  }

  #hold(index: number, ordinal: number, keys: readonly AwaitedKey[]): void {
    const busy = keys.filter(({ wokenCount }) => wokenCount > 0);
    const release = busy.length === 0 ? null : this.#group.holdResult(index, ordinal);
    if (release === null) return;
    let leftCount = busy.length;
    const onIdle = (): void => {
      if (--leftCount > 0) return;
      timer.cancel();
      release();
    };
    const timer = this.#host.clock.after(HOLD_MS_MAX, () => {
      for (const key of busy) key.onIdle = key.onIdle.filter((run) => run !== onIdle);
      release();
    });
    for (const key of busy) key.onIdle.push(onIdle);
  }

  #tell(session: Session, message: WaitMessage): void {
    this.#host.send(session.node, { ...message, session: session.id, ordinal: session.sentCount++ });
  }
}

/** The oldest waiters, as far as the elements last. */
function takersOf({ places }: Queue, elementCount: number): Place[] {
  const takers: Place[] = [];
  let leftCount = elementCount;
  for (const place of places) {
    if (place.pop === null || leftCount <= 0 || takers.length === TAKERS_MAX) break;
    takers.push(place);
    leftCount -= place.pop.takeCount;
  }
  return takers;
}

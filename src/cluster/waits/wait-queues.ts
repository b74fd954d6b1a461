/**
 * The queues of waiters at the leader of one shard. The leader knows no command and reads no key. It only tells the
 * first waiter of a queue to look:
 *
 *   a write of the key, a new first waiter ──▶ wake ──▶ rest    the queue is idle, unless it was written meanwhile
 *                                                  └──▶ leave   the next waiter is woken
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
import type { ShardGroup } from "../group/shard-group.ts";
import type { WaitFrame, WaitMessage } from "./wait-frame-format.ts";

const HOLD_MS_MAX = 50;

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
}

interface Queue {
  readonly key: AwaitedKey;
  readonly name: string;
  readonly bucket: number;
  /** The oldest first. */
  readonly places: Place[];
  woken: Place | null;
  /** The woken waiter may have looked too early. */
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

  received(node: NodeId, frame: Exclude<WaitFrame, { kind: "wake" | "renewed" | "closed" }>): void {
    if (frame.ordinal === 0 && this.#group.isLeading) this.#open(node, frame.session);
    const session = this.#sessions.get(node);
    if (session?.id !== frame.session)
      return this.#host.send(node, { kind: "closed", session: frame.session, ordinal: 0 });
    if (frame.ordinal !== session.receivedCount++) return this.#close(session);
    session.silentTicks = 0;
    switch (frame.kind) {
      case "join":
        return this.#join(session, frame);
      case "leave":
        return this.#leave(session.places.get(frame.registration));
      case "rest":
        return this.#rest(session.places.get(frame.registration));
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

  #join(
    session: Session,
    { registration, bucket, hash, queue: bytes, waitedMs }: Extract<WaitFrame, { kind: "join" }>,
  ): void {
    this.#leave(session.places.get(registration));
    const key = this.#keys.get(hash) ?? { hash, queues: new Map(), wokenCount: 0, onIdle: [] };
    const name = `${bucket} ${byteString(bytes)}`;
    const queue: Queue = key.queues.get(name) ?? { key, name, bucket, places: [], woken: null, isStale: false };
    const place = { session, registration, queue, sinceMs: this.#host.clock.monotonicMs() - waitedMs };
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
    if (queue.woken === place) {
      queue.isStale = true;
      this.#rest(place);
    } else if (position === 0) this.#wake(queue);
  }

  #rest(place: Place | undefined): void {
    if (place === undefined || place.queue.woken !== place) return;
    const { queue } = place;
    const { key } = queue;
    queue.woken = null;
    if (queue.isStale) this.#wake(queue);
    key.wokenCount -= 1;
    assert(key.wokenCount >= 0, "a woken waiter rests once");
    if (key.wokenCount === 0) for (const run of key.onIdle.splice(0)) run();
  }

  #wake(queue: Queue): void {
    const [first] = queue.places;
    queue.isStale = queue.woken !== null;
    if (queue.isStale || first === undefined || this.#reports !== "on") return;
    queue.woken = first;
    queue.key.wokenCount += 1;
    this.#tell(first.session, { kind: "wake", registration: first.registration });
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
        for (const queue of key.queues.values()) this.#wake(queue);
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

/**
 * Writes that wait because applying them is much work while the shard has much already (apply-load.ts), or because
 * their long replies find no memory. Operations of other connections go ahead; those of the same connection wait
 * behind, so that each connection keeps its order. Writes that wait for the shard keep their order of arrival, but they
 * pass those that wait for memory, which clients that do not read can hold for seconds. Main thread only.
 */
import type { Clock } from "../../env/clock.ts";
import { ABANDONED, type ConnectionOrdering, isAbandoned, type Operation, workBytes } from "../api/operation.ts";
import type { Result } from "../../record/result.ts";

/** With more bytes of waiting operations, all clients are paused. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;
/** The queue is polled, because the shard does not report when it has caught up. */
const POLL_MS = 2;

export type Obstacle = "shard" | "memory";

export interface HeavyWriteEvents {
  /** What the operation has to wait for; null if it may be executed. */
  obstacleTo(operation: Operation): Obstacle | null;
  execute(operation: Operation): void;
  answered(operation: Operation, result: Result): void;
  /** Asks for a turn, in which `pump` is called. */
  wake(): void;
}

export class HeavyWrites {
  readonly #clock: Clock;
  readonly #events: HeavyWriteEvents;
  /** In order of arrival. */
  #waiting: Operation[] = [];
  readonly #countOf = new Map<ConnectionOrdering, number>();
  /** The waiting writes that have found no memory. They are not weighed again while an earlier one finds none. */
  readonly #longReplies = new Set<Operation>();
  #byteCount = 0;
  #isPolling = false;

  constructor(clock: Clock, events: HeavyWriteEvents) {
    this.#clock = clock;
    this.#events = events;
  }

  get count(): number {
    return this.#waiting.length;
  }

  get isFull(): boolean {
    return this.#byteCount > WAITING_BYTES_MAX;
  }

  /** Whether operations of this connection wait here, so that later ones must not overtake them. */
  has(ordering: ConnectionOrdering | null): boolean {
    return ordering !== null && this.#countOf.has(ordering);
  }

  add(operation: Operation): void {
    const { ordering, work } = operation;
    this.#waiting.push(operation);
    this.#byteCount += workBytes(work);
    if (ordering !== null) this.#countOf.set(ordering, (this.#countOf.get(ordering) ?? 0) + 1);
    this.#poll();
  }

  /** Executes the operations that need not wait any more. */
  pump(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    const passed = new Set<ConnectionOrdering | null>();
    let keptCount = 0;
    let count = 0;
    for (; count < waiting.length; count++) {
      const operation = waiting[count]!;
      const obstacle = this.#obstacleTo(operation, passed);
      if (obstacle === "shard") break;
      if (obstacle === "memory") {
        passed.add(operation.ordering);
        waiting[keptCount++] = operation;
        continue;
      }
      this.#leave(operation);
      if (isAbandoned(operation)) this.#events.answered(operation, ABANDONED);
      else this.#events.execute(operation);
    }
    waiting.splice(keptCount, count - keptCount);
    if (waiting.length > 0) this.#poll();
  }

  /** Removes all operations and returns them in order, because another node leads now. */
  takeAll(): readonly Operation[] {
    const operations = this.#waiting;
    this.#waiting = [];
    for (const operation of operations) this.#leave(operation);
    return operations;
  }

  /** `passed` has the connections of the earlier operations that stay. */
  #obstacleTo(operation: Operation, passed: ReadonlySet<ConnectionOrdering | null>): Obstacle | null {
    if (isAbandoned(operation)) return null;
    if (passed.has(operation.ordering) || (passed.size > 0 && this.#longReplies.has(operation))) return "memory";
    const obstacle = this.#events.obstacleTo(operation);
    if (obstacle === "memory") this.#longReplies.add(operation);
    return obstacle;
  }

  #leave(operation: Operation): void {
    const { ordering, work } = operation;
    this.#longReplies.delete(operation);
    this.#byteCount -= workBytes(work);
    if (ordering === null) return;
    const count = (this.#countOf.get(ordering) ?? 0) - 1;
    if (count > 0) this.#countOf.set(ordering, count);
    else this.#countOf.delete(ordering);
  }

  #poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#clock.after(POLL_MS, () => {
      this.#isPolling = false;
      if (this.#waiting.length > 0) this.#events.wake();
    });
  }
}

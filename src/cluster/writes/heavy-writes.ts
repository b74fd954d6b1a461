/**
 * Writes that wait because applying them is much work while the shard has much already (apply-load.ts), or because
 * their long replies find no memory. Operations of other connections go ahead; those of the same connection wait
 * behind, so that each connection keeps its order. Writes that wait for the shard keep their order of arrival, but they
 * pass those that wait for memory, which clients that do not read can hold for seconds. When the port has closed such
 * clients, the connections that have begun to wait last go first, as in the pool. Main thread only.
 */
import { at } from "../../core/assert.ts";
import type { MemoryPool } from "../../core/memory-pool.ts";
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
  readonly #pool: Pick<MemoryPool, "reversalCount">;
  readonly #events: HeavyWriteEvents;
  readonly #waiting = new OperationQueue();
  /** Writes that have found no memory, and the operations behind them. They are older than those of `#waiting`. */
  readonly #setAside = new OperationQueue();
  #byteCount = 0;
  #reversalCount = 0;
  #isPolling = false;

  constructor(clock: Clock, pool: Pick<MemoryPool, "reversalCount">, events: HeavyWriteEvents) {
    this.#clock = clock;
    this.#pool = pool;
    this.#events = events;
  }

  get count(): number {
    return this.#waiting.count + this.#setAside.count;
  }

  get isFull(): boolean {
    return this.#byteCount > WAITING_BYTES_MAX;
  }

  /** Whether operations of this connection wait here, so that later ones must not overtake them. */
  has(ordering: ConnectionOrdering | null): boolean {
    return this.#waiting.has(ordering) || this.#setAside.has(ordering);
  }

  add(operation: Operation): void {
    this.#waiting.add(operation);
    this.#byteCount += workBytes(operation.work);
    this.#poll();
  }

  /** Executes the operations that need not wait any more. */
  pump(): void {
    if (this.count === 0) return;
    if (this.#pumpSetAside() !== "shard") this.#pumpWaiting();
    if (this.count > 0) this.#poll();
  }

  /** Removes all operations and returns them in order, because another node leads now. */
  takeAll(): readonly Operation[] {
    const operations: Operation[] = [];
    for (const queue of [this.#setAside, this.#waiting]) while (queue.count > 0) operations.push(queue.take());
    this.#byteCount = 0;
    return operations;
  }

  /** Returns the obstacle of the first operation that stays. */
  #pumpSetAside(): Obstacle | null {
    const queue = this.#setAside;
    if (this.#reversalCount !== this.#pool.reversalCount) queue.reverseConnections();
    this.#reversalCount = this.#pool.reversalCount;
    while (queue.count > 0) {
      const obstacle = this.#obstacleTo(queue.first);
      if (obstacle !== null) return obstacle;
      this.#finish(queue.take());
    }
    return null;
  }

  #pumpWaiting(): void {
    const queue = this.#waiting;
    while (queue.count > 0) {
      const obstacle = this.#setAside.has(queue.first.ordering) ? "memory" : this.#obstacleTo(queue.first);
      if (obstacle === "shard") return;
      if (obstacle === "memory") this.#setAside.add(queue.take());
      else this.#finish(queue.take());
    }
  }

  #obstacleTo(operation: Operation): Obstacle | null {
    return isAbandoned(operation) ? null : this.#events.obstacleTo(operation);
  }

  #finish(operation: Operation): void {
    this.#byteCount -= workBytes(operation.work);
    if (isAbandoned(operation)) this.#events.answered(operation, ABANDONED);
    else this.#events.execute(operation);
  }

  #poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#clock.after(POLL_MS, () => {
      this.#isPolling = false;
      if (this.count > 0) this.#events.wake();
    });
  }
}

/** Operations in a queue that keeps the order of each connection. */
class OperationQueue {
  #operations: Operation[] = [];
  readonly #countOf = new Map<ConnectionOrdering, number>();

  get count(): number {
    return this.#operations.length;
  }

  get first(): Operation {
    return at(this.#operations, 0);
  }

  has(ordering: ConnectionOrdering | null): boolean {
    return ordering !== null && this.#countOf.has(ordering);
  }

  add(operation: Operation): void {
    const { ordering } = operation;
    this.#operations.push(operation);
    if (ordering !== null) this.#countOf.set(ordering, (this.#countOf.get(ordering) ?? 0) + 1);
  }

  reverseConnections(): void {
    this.#operations = [...Map.groupBy(this.#operations, ({ ordering }) => ordering).values()].reverse().flat();
  }

  /** Removes the first operation. */
  take(): Operation {
    const operation = this.first;
    const { ordering } = operation;
    this.#operations.shift();
    if (ordering === null) return operation;
    const count = (this.#countOf.get(ordering) ?? 0) - 1;
    if (count > 0) this.#countOf.set(ordering, count);
    else this.#countOf.delete(ordering);
    return operation;
  }
}

/**
 * Writes that wait because applying them is much work while the shard has much already (apply-load.ts). Operations of
 * other connections go ahead; those of the same connection wait behind, so that each connection keeps its order. Main
 * thread only.
 */
import type { Clock } from "../../env/clock.ts";
import { ABANDONED, type ConnectionOrdering, isAbandoned, type Operation, workBytes } from "../api/operation.ts";
import type { Result } from "../../record/result.ts";

/** With more bytes of waiting operations, all clients are paused. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;
/** The queue is polled, because the shard does not report when it has caught up. */
const POLL_MS = 2;

export interface HeavyWriteEvents {
  mustWait(operation: Operation): boolean;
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
    let count = 0;
    while (count < waiting.length && (isAbandoned(waiting[count]!) || !this.#events.mustWait(waiting[count]!))) {
      const operation = waiting[count]!;
      count += 1;
      this.#leave(operation);
      if (isAbandoned(operation)) this.#events.answered(operation, ABANDONED);
      else this.#events.execute(operation);
    }
    waiting.splice(0, count);
    if (waiting.length > 0) this.#poll();
  }

  /** Removes all operations and returns them in order, because another node leads now. */
  takeAll(): readonly Operation[] {
    const operations = this.#waiting;
    this.#waiting = [];
    for (const operation of operations) this.#leave(operation);
    return operations;
  }

  #leave({ ordering, work }: Operation): void {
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

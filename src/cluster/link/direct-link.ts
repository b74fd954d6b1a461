/**
 * The direct link to a shard on the main thread. Messages are not copied and no thread has to be woken, but main waits
 * for the disk. Used by the simulator, by databases inside a process, and by nodes with one or two cores. Main thread
 * only.
 *
 * Syncs on another thread (`fdatasync` of Bun's pool) were tried and are slower: 48,000 instead of 72,000 SETs per
 * second with one request at a time, because there are more and smaller turns, and the way to another thread and back
 * takes 50 µs of a sync's 100.
 *
 * A shard without pending steps is *idle* until it gets a message, sends one, or its time has come (`stir`). Calls in
 * between cost nothing.
 */
import type { DirectShard, ShardLink, ShardRequest } from "../../bridge/shard-protocol.ts";

export class DirectLink implements ShardLink {
  /** Always false: a shard that works during the call is never behind. */
  readonly congested = false;
  readonly #shard: DirectShard;
  /** Whether the shard has no pending steps. */
  #isIdle = false;
  /** Whether the shard got a message or was stirred since its last turn began. An idle step must not clear this. */
  #hasNews = true;

  constructor(shard: DirectShard) {
    this.#shard = shard;
  }

  send(request: ShardRequest): void {
    this.#hasNews = true;
    this.#shard.handle(request);
  }

  flush(): void {
    if (this.#isIdle && !this.#hasNews) return;
    this.#hasNews = false;
    this.#isIdle = false;
    this.#shard.takeAndWrite();
  }

  applyCommitted(): void {
    if (!this.#isIdle) this.#shard.applyCommitted();
  }

  /** One bounded background step, called between turns. True if there is more to do. */
  background(): boolean {
    if (this.#isIdle) return false;
    this.#isIdle = !this.#shard.backgroundStep();
    return !this.#isIdle;
  }

  /** Notes that the shard may have work in the next turn. */
  stir(): void {
    this.#hasNews = true;
  }

  get dueInMs(): number {
    return this.#shard.idleMs;
  }
}

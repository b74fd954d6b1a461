/** The buffers for the replies of a port, and the connections that have replies to send. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import { BufferPool } from "../../wire/buffer-pool.ts";
import { RespWriter } from "../../wire/resp-writer.ts";

/** A scratch array grown beyond this is not kept. */
const SCRATCH_BYTES_KEPT = 256 * 1024;

interface Replier {
  flush(): void;
}

interface OutputHost {
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly operations: { endDue(): void };
}

export class PortOutput {
  readonly pool = new BufferPool();
  /** For replies that cannot go straight to an output. Used within one call only. */
  readonly scratch: RespWriter = new RespWriter(this.pool);
  readonly #port: OutputHost;
  #dirty: Replier[] = [];
  #flushing: Replier[] = [];
  #flushRegistered = false;

  constructor(port: OutputHost) {
    this.#port = port;
  }

  /** Flushes the connection at the end of this turn. */
  flushSoon(connection: Replier): void {
    this.#dirty.push(connection);
    if (this.#flushRegistered) return;
    this.#flushRegistered = true;
    this.#port.clock.soon(this.#flushTurn);
  }

  /**
   * Sends all gathered replies now. This happens by itself at the end of each turn. A caller that resolves operations
   * at the end of a turn can avoid a delay until the next one.
   */
  flush(): void {
    this.#port.coordinator.clients.executeReads();
    const batch = this.#dirty;
    if (batch.length === 0) return;
    this.#dirty = this.#flushing;
    this.#flushing = batch;
    for (const connection of batch) connection.flush();
    this.#port.operations.endDue();
    batch.length = 0;
    if (this.scratch.bytes.length > SCRATCH_BYTES_KEPT) this.scratch.release();
  }

  readonly #flushTurn = (): void => {
    this.#flushRegistered = false;
    this.flush();
  };
}

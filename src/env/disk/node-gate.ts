/**
 * A gate between a node and its clients, for cases where the process outlives the node's right to answer. The gate
 * closes
 *
 *   - when an event of the node (a timer, bytes, a reply of a shard) ends with an error: half-finished work must never
 *     become an answer. A program with a top-level await continues after an uncaught exception (oven-sh/bun#9843).
 *   - while a heartbeat holds the directory and another process may have taken it over (directory-hold.ts).
 *
 * A closed gate passes no events to the node and no output from it. Main thread.
 */
import type { Clock } from "../clock.ts";
import type { DirectoryHold } from "./directory-hold.ts";
import type { Accept, Connection, ConnectionHandler, Network } from "../network.ts";

const CLOSED = -1;
/** For a connection that was accepted after the gate had closed for good. */
const CLOSED_HANDLER: ConnectionHandler = { onData() {}, onDrain() {}, onClose() {} };

export class NodeGate {
  readonly #hold: DirectoryHold | null;
  readonly #onDefect: (cause: unknown) => void;
  #isBroken = false;

  /** `hold` is null if the kernel's lock guards the directory. `onDefect` runs once. */
  constructor(hold: DirectoryHold | null, onDefect: (cause: unknown) => void) {
    this.#hold = hold;
    this.#onDefect = onDefect;
  }

  /** True after an event of the node has ended with an error: the node must not be used any more. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** Whether an answer that was prepared before this call may be sent. */
  get isOpen(): boolean {
    return !this.#isBroken && (this.#hold === null || this.#hold.isHeld());
  }

  /** Runs an event if the gate is open. An error of the event closes the gate and is thrown again. */
  run<Value>(event: (value: Value) => void, value: Value): void {
    if (this.#isBroken) return;
    try {
      event(value);
    } catch (cause) {
      this.break(cause);
      throw cause;
    }
  }

  /** Closes the gate for good, after an event of the node has ended with this error. */
  break(cause: unknown): void {
    if (this.#isBroken) return;
    this.#isBroken = true;
    this.#onDefect(cause);
  }

  clock(clock: Clock): Clock {
    return {
      missesSuspension: clock.missesSuspension === true,
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      threadMs: () => clock.threadMs(),
      after: (ms, run) => clock.after(ms, () => this.run(run, undefined)),
      soon: (run) => clock.soon(() => this.run(run, undefined)),
    };
  }

  network(network: Network): Network {
    return {
      listen: (address, accept) => network.listen(address, this.#gated(accept)),
      dial: (address, opened, failed) => network.dial(address, this.#gated(opened), (why) => this.run(failed, why)),
    };
  }

  #gated(accept: Accept): Accept {
    return (connection) => {
      let handler = CLOSED_HANDLER;
      if (this.#isBroken) connection.terminate();
      this.run((gated) => {
        handler = gatedHandler(accept(gated), connection, this);
      }, new GatedConnection(connection, this));
      return handler;
    };
  }
}

function gatedHandler(handler: ConnectionHandler, connection: Connection, gate: NodeGate): ConnectionHandler {
  const receive = (bytes: Uint8Array): void => handler.onData(bytes);
  const drain = (): void => handler.onDrain();
  const end = handler.onEnd === undefined ? null : (): void => handler.onEnd?.();
  const close = (): void => handler.onClose();
  return {
    onData: (bytes) => {
      if (gate.isBroken) connection.terminate();
      else gate.run(receive, bytes);
    },
    onDrain: () => gate.run(drain, undefined),
    ...(end === null ? {} : { onEnd: () => gate.run(end, undefined) }),
    onClose: () => gate.run(close, undefined),
  };
}

class GatedConnection implements Connection {
  readonly #connection: Connection;
  readonly #gate: NodeGate;

  constructor(connection: Connection, gate: NodeGate) {
    this.#connection = connection;
    this.#gate = gate;
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get localHost(): string | undefined {
    return this.#connection.localHost;
  }

  get certificateName(): string | null {
    return this.#connection.certificateName;
  }

  get certificateHosts(): readonly string[] {
    return this.#connection.certificateHosts;
  }

  write(bytes: Uint8Array, start: number, byteCount: number): number {
    if (this.#gate.isOpen) return this.#connection.write(bytes, start, byteCount);
    this.#connection.terminate();
    return CLOSED;
  }

  keepAlive(idleMs: number): void {
    this.#connection.keepAlive?.(idleMs);
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  peek(bytesMax: number): number | null {
    return this.#connection.peek?.(bytesMax) ?? null;
  }

  shutdown(): void {
    this.#connection.shutdown();
  }

  terminate(): void {
    this.#connection.terminate();
  }
}

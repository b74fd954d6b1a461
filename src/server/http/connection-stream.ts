/**
 * A connection of the node's network as a stream, which is what node:http and node:http2 parse. So the HTTP port has
 * the same sockets, TLS and gate as the other ports. Main thread only.
 */
import { Duplex } from "node:stream";
import { plainBytes } from "../../core/bytes/bytes.ts";
import type { Clock } from "../../env/clock.ts";
import type { Connection } from "../../env/network.ts";
import { InputGate } from "../connection/input-gate.ts";

/** Input is passed on in slices, so that `hold` takes effect within a large chunk of pipelined requests. */
const SLICE_BYTES = 16 * 1024;

export class ConnectionStream extends Duplex {
  /** When the socket last took bytes, on the monotonic clock. */
  sentMs = 0;
  readonly gate: InputGate;
  readonly #connection: Connection;
  readonly #clock: Clock;
  #unsent: { bytes: Uint8Array; readonly done: () => void } | null = null;
  #isHeld = false;
  #isShutDown = false;

  constructor(connection: Connection, clock: Clock) {
    super();
    this.#clock = clock;
    this.#connection = connection;
    this.gate = new InputGate(connection, clock);
  }

  /** Bytes have arrived. */
  receive(bytes: Uint8Array): void {
    let hasRoom = true;
    for (let at = 0; at < bytes.length; at += SLICE_BYTES) hasRoom = this.push(bytes.subarray(at, at + SLICE_BYTES));
    if (!hasRoom) this.gate.shut();
  }

  /** The socket accepts bytes again. */
  sendMore(): void {
    const unsent = this.#unsent;
    if (unsent === null) return;
    const taken = this.#connection.write(unsent.bytes, 0, unsent.bytes.length);
    if (taken > 0) this.sentMs = this.#clock.monotonicMs();
    if (taken < 0) this.destroy();
    else if (taken < unsent.bytes.length) unsent.bytes = unsent.bytes.subarray(taken);
    else {
      this.#unsent = null;
      unsent.done();
    }
  }

  /** Keeps input from the parser, even if the parser asks for it: Bun's applies no back-pressure to bodies. */
  hold(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.#isHeld = isHeld;
    if (isHeld) this.pause();
    else this.resume();
  }

  override resume(): this {
    return this.#isHeld ? this : super.resume();
  }

  override _read(): void {
    this.gate.open();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = plainBytes(chunks.length === 1 ? chunks[0]!.chunk : Buffer.concat(chunks.map(({ chunk }) => chunk)));
    this.#unsent = { bytes, done };
    this.sendMore();
  }

  override _final(done: () => void): void {
    this.#isShutDown = true;
    this.#connection.shutdown();
    done();
  }

  /** After an orderly end the socket closes by itself; a reset could discard the last reply. */
  override _destroy(_cause: Error | null, done: (cause: null) => void): void {
    if (!this.#isShutDown) this.#connection.terminate();
    done(null);
  }
}

/**
 * This node's outgoing connection to one peer: dials it, introduces this node, and sends all frames of a turn with one
 * write. Frames for an unreachable peer are dropped at once, because Raft repeats its messages, and an operation that
 * was never sent can be given to another node. A connection on which the peer has been silent for long is closed and
 * dialed again, because the system would keep a dead one for many minutes. Main thread only.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Clock, Timer } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { Connection, Network } from "../../env/network.ts";
import { text } from "../../core/bytes/bytes.ts";
import {
  beginFrame,
  endFrame,
  type Frame,
  FrameReader,
  FrameType,
  nodeFrame,
  UNAUTHENTICATED_FRAME_BYTES_MAX,
} from "../../wire/peer-frame-format.ts";
import { decodeHello, encodeHello, type PeerHello } from "../members/peer-hello-format.ts";

/** Bytes that may wait for a slow peer before frames for it are dropped. */
const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;
const KEEP_BYTES_MAX = 1024 * 1024;
const REDIAL_MS_MIN = 50;
const REDIAL_MS_MAX = 1000;
/** A connection without a sign of life for this many beats counts as dead. */
export const SILENT_BEATS_MAX = 5;
export const PEER_SILENT = "peer silent; its connection is closed";
/** The longest time for the answer to the introduction. */
const WELCOME_MS_MAX = 1000;

export interface OutboxOptions {
  readonly address: string;
  /** The factor for the limit on the peer's answer. */
  readonly timeoutFactor: number;
  /** Returns this node's current hello. */
  readonly hello: () => PeerHello;
  /** Null if the peer is the expected one, otherwise the reason. */
  readonly check: (hello: PeerHello, connection: Connection) => string | null;
  readonly onConnected: () => void;
  readonly onLost: () => void;
  /** The peer refuses this node, or is not the expected one. */
  readonly onRefused: (why: string) => void;
}

export class PeerOutbox {
  /** The bytes of all frames so far. */
  byteCount = 0;
  readonly #clock: Clock;
  readonly #network: Network;
  readonly #log: Logger;
  readonly #options: OutboxOptions;
  #connection: Connection | null = null;
  #welcomed = false;
  #peerSession = 0;
  #stopped = false;
  /** Set during the pause before the next dial. */
  #redial: Timer | null = null;
  #redialMs = REDIAL_MS_MIN;
  #lastComplaint = "";
  /** Frames of this turn; the first `#sent` bytes have been sent. */
  #pending = new ByteWriter(64 * 1024);
  #sent = 0;
  #blocked = false;
  /** Beats since the last received bytes. */
  #silentBeats = 0;

  constructor(clock: Clock, network: Network, log: Logger, options: OutboxOptions) {
    this.#clock = clock;
    this.#network = network;
    this.#log = log;
    this.#options = options;
    this.#dial();
  }

  get address(): string {
    return this.#options.address;
  }

  get connected(): boolean {
    return this.#welcomed;
  }

  get backlogBytes(): number {
    return this.#pending.length - this.#sent;
  }

  /** Adds a frame whose body `write` appends; false if the peer is unreachable or too far behind. */
  frame(type: FrameType, shard: number, write: (writer: ByteWriter) => void): boolean {
    if (!this.#welcomed || this.backlogBytes > BACKLOG_BYTES_MAX) return false;
    const start = beginFrame(this.#pending, type, shard);
    write(this.#pending);
    endFrame(this.#pending, start);
    this.byteCount += this.#pending.length - start;
    return true;
  }

  /** Sends the pending frames. The rest waits until the system accepts more. */
  flush(): void {
    const connection = this.#connection;
    if (connection === null || this.#blocked) return;
    const pending = this.#pending;
    while (this.#sent < pending.length) {
      const taken = connection.write(pending.bytes, this.#sent, pending.length - this.#sent);
      if (taken < 0) return;
      this.#sent += taken;
      if (taken === 0) {
        this.#blocked = true;
        this.#dropSent();
        return;
      }
    }
    pending.reset(KEEP_BYTES_MAX);
    this.#sent = 0;
  }

  /**
   * Called at regular intervals: closes a connection that has been silent for long. It counts beats instead of time, so
   * a process that was stopped itself does not blame its peers.
   */
  beat(): void {
    const connection = this.#connection;
    if (connection === null || !this.#welcomed) return;
    if (this.#silentBeats === SILENT_BEATS_MAX) {
      this.#log.warn(PEER_SILENT, { address: this.#options.address });
      connection.terminate();
      return;
    }
    this.#silentBeats += 1;
  }

  /** Removes sent bytes, because a peer that never catches up completely would let them accumulate. */
  #dropSent(): void {
    const pending = this.#pending;
    if (this.#sent < KEEP_BYTES_MAX || this.#sent * 2 < pending.length) return;
    pending.bytes.copyWithin(0, this.#sent, pending.length);
    pending.length -= this.#sent;
    this.#sent = 0;
  }

  stop(): void {
    this.#stopped = true;
    this.#connection?.terminate();
  }

  #dial(): void {
    this.#redial = null;
    if (this.#stopped) return;
    this.#network.dial(
      this.#options.address,
      (connection) => this.#opened(connection),
      (reason) => {
        this.#log.debug("peer not reached", { address: this.#options.address, reason });
        this.#redialLater();
      },
    );
  }

  #redialLater(): void {
    if (this.#stopped) return;
    this.#redial = this.#clock.after(this.#redialMs, () => this.#dial());
    this.#redialMs = Math.min(this.#redialMs * 2, REDIAL_MS_MAX);
  }

  /**
   * This process of the peer has connected to this node, so it is reachable: dial it without further delay. A
   * connection to an earlier process is dead, even if its machine has not said so.
   */
  peerIsUp(session: number): void {
    if (this.#welcomed && session !== this.#peerSession) this.#connection?.terminate();
    if (this.#redial === null) return;
    this.#redial.cancel();
    this.#dial();
  }

  #opened(connection: Connection) {
    if (this.#stopped) connection.terminate();
    this.#connection = connection;
    this.#blocked = false;
    this.#silentBeats = 0;
    this.#sent = 0;
    this.#pending.reset(KEEP_BYTES_MAX);
    this.#pending.raw(nodeFrame(FrameType.hello, encodeHello(this.#options.hello())));
    this.flush();
    const deadlineTimer = this.#clock.after(WELCOME_MS_MAX * this.#options.timeoutFactor, () => {
      if (!this.#welcomed) connection.terminate();
    });
    const reader = new FrameReader();
    reader.frameBytesMax = UNAUTHENTICATED_FRAME_BYTES_MAX;
    return {
      onData: (bytes: Uint8Array) => {
        this.#silentBeats = 0;
        try {
          reader.push(bytes, (frame) => this.#answered(connection, frame));
        } catch (error) {
          if (!(error instanceof EnvelopeError)) throw error;
          this.#reject(connection, String(error));
        }
      },
      onDrain: () => {
        this.#blocked = false;
        this.flush();
      },
      onClose: () => {
        deadlineTimer.cancel();
        this.#closed(connection);
      },
    };
  }

  #answered(connection: Connection, frame: Frame): void {
    if (this.#welcomed && frame.type === FrameType.alive) return;
    if (frame.type !== FrameType.welcome)
      return this.#reject(
        connection,
        frame.type === FrameType.refused ? text(frame.body) : "an answer that is no welcome",
      );
    const hello = decodeHello(frame.body);
    const complaint = this.#options.check(hello, connection);
    if (complaint !== null) return this.#reject(connection, complaint);
    this.#welcomed = true;
    this.#peerSession = hello.session;
    this.#redialMs = REDIAL_MS_MIN;
    this.#lastComplaint = "";
    this.#options.onConnected();
  }

  #closed(connection: Connection): void {
    if (this.#connection !== connection) return;
    const wasWelcome = this.#welcomed;
    this.#connection = null;
    this.#welcomed = false;
    this.#pending.reset(KEEP_BYTES_MAX);
    this.#sent = 0;
    if (wasWelcome) this.#options.onLost();
    this.#redialLater();
  }

  /** Closes the connection. A reason is logged once, however often it is repeated. */
  #reject(connection: Connection, why: string): void {
    this.#options.onRefused(why);
    if (why !== this.#lastComplaint)
      this.#log.warn("peer does not take this node", { address: this.#options.address, why });
    this.#lastComplaint = why;
    connection.terminate();
  }
}

/**
 * The interface to stream sockets. Three implementations: `real-network.ts`, the same under TLS (`tls-network.ts`), and
 * the simulator's. Addresses are `host:port`. All callbacks run on the thread that called `listen` or `dial`.
 */

export interface Connection {
  readonly remoteAddress: string;
  /** The IP address of this side, without the port. Absent if there is no real socket. */
  readonly localHost?: string | undefined;
  /** The common name in the verified certificate of the other side; null if it has presented none. */
  readonly certificateName: string | null;
  /** The host names in that certificate; empty without one. */
  readonly certificateHosts: readonly string[];
  /**
   * Passes bytes to the system and returns how many it took. 0: the buffer is full, wait for `onDrain`. −1: closed. The
   * bytes taken are copied before the call returns, so the caller may reuse its buffer.
   */
  write(bytes: Uint8Array, start: number, byteCount: number): number;
  /** After so much silence the system probes the other side, and closes the connection if there is no answer. */
  keepAlive?(idleMs: number): void;
  /** Stops and restarts reading, which applies back-pressure to the peer. */
  pause(): void;
  resume(): void;
  /**
   * How many bytes wait unread, up to `bytesMax`. Null if only reading can tell: the stream has ended, or the system
   * does not say.
   */
  peek?(bytesMax: number): number | null;
  /** Sends the bytes taken so far, then closes. */
  shutdown(): void;
  /** Closes at once. */
  terminate(): void;
}

export interface ConnectionHandler {
  /** The receiver owns `bytes`. */
  onData(bytes: Uint8Array): void;
  onDrain(): void;
  /**
   * The other side sends nothing more, but may still read. A handler with this method must close the connection itself.
   * Without it the connection closes by itself.
   */
  onEnd?(): void;
  /** Called exactly once, whichever side closed. No callback follows it. */
  onClose(): void;
}

export type Accept = (connection: Connection) => ConnectionHandler;

export interface Listener {
  readonly port: number;
  close(): void;
}

export interface Network {
  /**
   * Port 0: any free one. Throws CONFIG if the address is unusable. `accept` returns the handler of a new connection.
   */
  listen(address: string, accept: Accept): Listener;
  /** Connects; on success `opened` returns the handler, otherwise `failed` is called once. */
  dial(address: string, opened: Accept, failed: (reason: string) => void): void;
}

/** All replies were sent, the socket is full, there are more than were to be sent, or the connection is gone. */
export type SendOutcome = "sent" | "full" | "more" | "gone";

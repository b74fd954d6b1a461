/** A network whose address can be bound before its server exists. Connections are closed until the server listens. */
import type { Clock } from "../clock.ts";
import type { Accept, ConnectionHandler, Listener, Network } from "../network.ts";

const IGNORING: ConnectionHandler = { onData: () => undefined, onDrain: () => undefined, onClose: () => undefined };

export class ReservingNetwork implements Network {
  readonly #network: Network;
  #reserved: { readonly address: string; readonly listener: Listener } | null = null;
  #accept: Accept;

  constructor(network: Network, clock: Clock) {
    this.#network = network;
    this.#accept = (connection) => {
      clock.soon(() => connection.terminate());
      return IGNORING;
    };
  }

  /** Call it at most once. Throws as `listen`. */
  reserve(address: string): void {
    this.#reserved = { address, listener: this.#network.listen(address, (connection) => this.#accept(connection)) };
  }

  listen(address: string, accept: Accept): Listener {
    if (this.#reserved?.address !== address) return this.#network.listen(address, accept);
    const { listener } = this.#reserved;
    this.#reserved = null;
    this.#accept = accept;
    return listener;
  }

  dial(address: string, opened: Accept, failed: (reason: string) => void): void {
    this.#network.dial(address, opened, failed);
  }

  /** Frees the address, unless a server has taken it over. */
  [Symbol.dispose](): void {
    this.#reserved?.listener.close();
    this.#reserved = null;
  }
}

/** A network whose addresses can be bound before their servers exist. Connections are closed until a server listens. */
import type { Clock } from "../clock.ts";
import type { Accept, ConnectionHandler, Listener, Network } from "../network.ts";

const IGNORING: ConnectionHandler = { onData: () => undefined, onDrain: () => undefined, onClose: () => undefined };

interface Reservation {
  readonly address: string;
  readonly listener: Listener;
  accept: Accept;
}

export class ReservingNetwork implements Network {
  readonly #network: Network;
  readonly #reserved: Reservation[] = [];
  readonly #refuse: Accept;

  constructor(network: Network, clock: Clock) {
    this.#network = network;
    this.#refuse = (connection) => {
      clock.soon(() => connection.terminate());
      return IGNORING;
    };
  }

  /** `accept` takes the connections until a server listens. Throws as `listen`. */
  reserve(address: string, accept: Accept = this.#refuse): void {
    const listener = this.#network.listen(address, (connection) => reservation.accept(connection));
    const reservation: Reservation = { address, listener, accept };
    this.#reserved.push(reservation);
  }

  listen(address: string, accept: Accept): Listener {
    const index = this.#reserved.findIndex((one) => one.address === address);
    if (index < 0) return this.#network.listen(address, accept);
    const reservation = this.#reserved.splice(index, 1)[0]!;
    reservation.accept = accept;
    return reservation.listener;
  }

  dial(address: string, opened: Accept, failed: (reason: string) => void): void {
    this.#network.dial(address, opened, failed);
  }

  /** Frees the addresses that no server has taken over. */
  [Symbol.dispose](): void {
    for (const { listener } of this.#reserved.splice(0)) listener.close();
  }
}

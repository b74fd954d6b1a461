/**
 * The network of a real node without TLS, over Bun.listen and Bun.connect. `real-connection.ts` handles the sockets.
 * Bun passes an exception of a handler to the socket's `error` callback, which throws it again outside of the callback.
 *
 * Main thread only.
 */
import type { Clock } from "../clock.ts";
import { dialHost } from "./dial-host.ts";
import { lengthenQueue } from "./listen-queue.ts";
import type { Accept, Listener, Network } from "../network.ts";
import { cannotListen, RealConnection, type RealSocket, throwOutside } from "./real-connection.ts";
import { splitAddress } from "../../core/address.ts";
import { messageOf } from "../../core/errors.ts";

const DIAL_TIMEOUT_MS = 3000;

export class RealNetwork implements Network {
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  listen(address: string, accept: Accept): Listener {
    const { hostname, port } = splitAddress(address);
    try {
      const server = Bun.listen<RealConnection>({
        hostname,
        port,
        allowHalfOpen: true,
        socket: {
          ...CALLBACKS,
          open: (socket) => {
            socket.data = new RealConnection(socket, this.#clock);
            socket.data.attach(accept(socket.data));
          },
        },
      });
      lengthenQueue(server);
      return { port: server.port, close: () => server.stop(false) };
    } catch (cause) {
      throw cannotListen(address, cause);
    }
  }

  dial(address: string, opened: Accept, failed: (reason: string) => void): void {
    dialHost(address, this.#clock, (...attempt) => this.#dialIp(address, ...attempt), opened, failed);
  }

  #dialIp(address: string, ip: string, opened: Accept, failed: (reason: string) => void): void {
    const { port } = splitAddress(address);
    let isOver = false;
    const fail = (reason: string): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      failed(reason);
    };
    const timer = this.#clock.after(DIAL_TIMEOUT_MS, () => fail(`no answer from ${address} in ${DIAL_TIMEOUT_MS} ms`));
    const connecting = Bun.connect<RealConnection | undefined>({
      hostname: ip,
      port,
      data: undefined,
      socket: {
        ...CALLBACKS,
        open: (socket) => {
          if (isOver) {
            socket.terminate();
            return;
          }
          isOver = true;
          timer.cancel();
          socket.data = new RealConnection(socket, this.#clock);
          socket.data.attach(opened(socket.data));
        },
        connectError: (_socket, error) => fail(`cannot reach ${address}: ${error.message}`),
      },
    });
    connecting.catch((error: unknown) => fail(`cannot reach ${address}: ${messageOf(error)}`));
  }
}

/** The callbacks of accepted and dialed sockets. A socket whose dial was given up has no connection and is ignored. */
const CALLBACKS = {
  binaryType: "uint8array" as const,
  data: (socket: RealSocket, bytes: Uint8Array) => socket.data?.received(bytes),
  drain: (socket: RealSocket) => socket.data?.drained(),
  end: (socket: RealSocket) => socket.data?.ended(),
  close: (socket: RealSocket) => socket.data?.closed(),
  error: (_socket: RealSocket, error: Error) => throwOutside(error),
};

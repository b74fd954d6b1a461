/** The listening sockets of the client port, and the connections that it refuses. Main thread only. */
import { RefusalLog, type Refused } from "../../cluster/members/peer-refusals.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Environment } from "../../env/environment.ts";
import type { Accept, Listener, Network } from "../../env/network.ts";
import type { Traffic } from "../port/traffic.ts";
import { refusingWith } from "./connection-port.ts";

export class PortListeners {
  /** The last address of `openMain`. */
  address = "";
  readonly refusals: RefusalLog;
  /** Takes a connection for which the port has no room. */
  readonly refuse: Accept;
  readonly #network: Network;
  readonly #open: Listener[] = [];

  constructor(
    { network, clock, log }: Pick<Environment, "network" | "clock" | "log">,
    traffic: Traffic,
    refused: Refused,
  ) {
    this.#network = network;
    this.refusals = new RefusalLog(clock, log, "client", refused);
    this.refuse = refusingWith(utf8("-ERR max number of clients reached\r\n"), traffic);
  }

  /** Returns the port. Throws CONFIG. */
  open(address: string, accept: Accept): number {
    const listener = this.#network.listen(address, accept);
    this.#open.push(listener);
    return listener.port;
  }

  /** As `open`, for the address that commands show. */
  openMain(address: string, accept: Accept): number {
    const port = this.open(address, accept);
    this.address = `${address.slice(0, address.lastIndexOf(":"))}:${port}`;
    return port;
  }

  close(): void {
    for (const listener of this.#open.splice(0)) listener.close();
  }
}

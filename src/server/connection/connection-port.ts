/** The interface of the port for its connections, in any protocol. Main thread only. */
import type { Logger } from "../../env/environment.ts";
import type { ClientMemory } from "../port/client-memory.ts";
import type { Traffic } from "../port/traffic.ts";
import type { Connection, ConnectionHandler } from "../../env/network.ts";
import type { PortIntake } from "../port/port-intake.ts";
import type { PortOutput } from "../port/port-output.ts";
import type { Taker } from "../port/underway.ts";
import type { CommandPort } from "../command-api/command-client.ts";

/** A connection, as its port uses it. */
export interface PortClient extends Taker {
  readonly id: number;
  readonly commandCount: number;
}

export interface ConnectionPort
  extends Pick<CommandPort, "coordinator" | "clock" | "access" | "settings" | "operations" | "traffic"> {
  readonly intake: PortIntake;
  readonly output: PortOutput;
  readonly log: Logger;
  readonly memory: ClientMemory;
  /** Unsent bytes of replies at which the requests of a connection wait. */
  readonly outputPauseBytes: number;
  /** The connection is closed. */
  forget(connection: PortClient): void;
}

/**
 * The number of refused clients that get a reason at once. Others are cut off, because they would occupy descriptors.
 */
const REFUSING_MAX = 4;

/** Returns a function that accepts a socket only to send it these bytes, and closes it. */
export function refusingWith(reason: Uint8Array, traffic: Traffic): (socket: Connection) => ConnectionHandler {
  let refusingCount = 0;
  return (socket) => {
    traffic.refusedCount += 1;
    const getsReason = refusingCount < REFUSING_MAX;
    if (getsReason) {
      refusingCount += 1;
      socket.write(reason, 0, reason.length);
      socket.shutdown();
    } else socket.terminate();
    const onClose = (): void => {
      if (getsReason) refusingCount -= 1;
    };
    return { onData: () => undefined, onDrain: () => undefined, onClose };
  };
}

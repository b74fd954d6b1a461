/** The interface of the port for its connections, in any protocol. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { Access } from "../access/access.ts";
import type { ClientMemory } from "../port/client-memory.ts";
import type { Operations } from "../monitor/operations.ts";
import type { ClientPortSettings } from "../port/settings.ts";
import type { Traffic } from "../port/traffic.ts";
import type { Connection, ConnectionHandler } from "../../env/network.ts";
import type { PortIntake, Stallable } from "../port/port-intake.ts";
import type { PortOutput } from "../port/port-output.ts";

/** A connection, as its port uses it. */
export interface PortClient extends Stallable {
  readonly id: number;
  readonly commandCount: number;
  flush(): void;
}

export interface ConnectionPort {
  readonly intake: PortIntake;
  readonly output: PortOutput;
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly access: Access;
  readonly settings: ClientPortSettings;
  readonly memory: ClientMemory;
  readonly operations: Operations;
  readonly traffic: Traffic;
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

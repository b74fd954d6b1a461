/** The interface of the port for connections of Redis's protocol. Main thread only. */
import type { Connection } from "../../env/network.ts";
import type { RespLimits } from "../../wire/resp-frame.ts";
import type { CommandPort } from "../command-api/command-client.ts";
import type { CommandTable } from "../command-api/command-table.ts";
import type { ConnectionPort } from "../connection/connection-port.ts";
import type { PortConnection } from "../connection/port-connection.ts";
import type { PortListeners } from "../connection/port-listeners.ts";

export interface RespPort extends ConnectionPort, CommandPort {
  readonly commands: CommandTable;
  readonly memory: ConnectionPort["memory"];
  readonly respLimits: RespLimits;
  readonly listeners: PortListeners;
  /** The client speaks the binary protocol: returns the connection that replaces this one. */
  speaksBinary(id: number, connection: Connection): PortConnection;
}

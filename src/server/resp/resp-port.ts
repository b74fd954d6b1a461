/** The interface of the port for connections of Redis's protocol. Main thread only. */
import type { RefusalLog } from "../../cluster/members/peer-refusals.ts";
import type { Connection } from "../../env/network.ts";
import type { BufferPool } from "../../wire/buffer-pool.ts";
import type { RespLimits } from "../../wire/resp-frame.ts";
import type { RespWriter } from "../../wire/resp-writer.ts";
import type { CommandPort } from "../command/command-client.ts";
import type { CommandTable } from "../command/command-table.ts";
import type { ConnectionPort } from "../connection/connection-port.ts";
import type { PortConnection } from "../connection/port-connection.ts";

export interface RespPort extends ConnectionPort, CommandPort {
  readonly commands: CommandTable;
  readonly memory: ConnectionPort["memory"];
  readonly respLimits: RespLimits;
  readonly pool: BufferPool;
  /** For replies that cannot go straight to an output. Used within one call only. */
  readonly scratch: RespWriter;
  readonly refusals: RefusalLog;
  /** The client speaks the binary protocol: returns the connection that replaces this one. */
  speaksBinary(id: number, connection: Connection): PortConnection;
}

/** Reads the keepalive timers of TCP connections from Linux. */
import { existsSync, readFileSync } from "node:fs";

const TABLE = "/proc/net/tcp";
const TICKS_PER_SECOND = 100;

export const SHOWS_KEEPALIVE: boolean = existsSync(TABLE);

/**
 * When the keepalive timer of one end of a connection fires; null: another timer is ahead, or none. Connections of
 * other programs may have one of the two ports.
 */
export function keepaliveSeconds(localPort: number, remotePort: number): number | null {
  const hex = (port: number) => port.toString(16).toUpperCase().padStart(4, "0");
  const line = readFileSync(TABLE, "latin1").match(
    new RegExp(`^ *\\d+: \\S+:${hex(localPort)} \\S+:${hex(remotePort)} 01 \\S+ 02:(\\S+)`, "m"),
  );
  return line === null ? null : Number.parseInt(line[1]!, 16) / TICKS_PER_SECOND;
}

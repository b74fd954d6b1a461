/** Adds a message to a connection's output. It cannot wait for a slow reader as a reply does, so the limits are checked at once. */
import type { PortConnection } from "../connection/port-connection.ts";
import type { ReplyStream } from "./reply-stream.ts";

/** A subscriber with less unsent output stays connected when all clients together hold too much. */
const SMALL_OUTPUT_BYTES = 64 * 1024;

/** False if the connection has been closed instead. */
export function addPush(connection: PortConnection, replies: ReplyStream, bytes: Uint8Array): boolean {
  const { memory, settings, traffic } = connection.port;
  const unsentBytes = replies.unsentBytes + bytes.length;
  if (unsentBytes > (memory.bytes > memory.bytesMax ? SMALL_OUTPUT_BYTES : settings.outputBytesMax)) {
    traffic.slowReaderCount += 1;
    connection.abort(`${unsentBytes} bytes of messages were not read`);
    return false;
  }
  replies.push(bytes);
  memory.count(connection);
  return true;
}

/** The receiver of a session's replies: a connection, or the program in which the database runs. */
import type { CompressionName } from "../../wire/binary-messages.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";

export interface ReplySink {
  reply(id: number, reply: BinaryReply): void;
  /** The agreed compression of bodies, or null. It applies to replies after the welcome. */
  agreed(compression: CompressionName | null): void;
  /** Reads may be waiting for others: `executeReads` of the coordinator must be called by the end of the turn. */
  gathering(): void;
  /** Operations of requests that were answered early have returned, so there may be room for more. */
  eased(): void;
  /** The client does not read its replies: scans wait for `resume`. */
  readonly isFull: boolean;
}

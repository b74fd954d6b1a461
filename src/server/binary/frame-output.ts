/**
 * The frames for one client. Replies are encoded where they are sent from, and those of a turn are sent with one write.
 * It holds no memory while it is empty: writers come from a pool. Main thread only.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { crc32Range } from "../../core/bytes/crc32.ts";
import type { Connection, SendOutcome } from "../../env/network.ts";
import { beginBinaryFrame, BINARY_HEADER_BYTES, endBinaryFrame, replaceBody } from "../../wire/binary-format.ts";
import type { CompressionName } from "../../wire/binary-messages.ts";
import { type BinaryReply, encodeReply, ReplyType } from "../../wire/binary-reply-format.ts";
import { compressedBody } from "../../wire/body-compression.ts";

const WRITER_BYTES = 16 * 1024;
/** The replies of a busy turn would make a shorter writer grow again in every turn. */
const WRITER_BYTES_KEPT = 256 * 1024;
const POOL_BYTES_MAX = 4 * 1024 * 1024;

export class WriterPool {
  readonly #free: ByteWriter[] = [];
  #byteCount = 0;

  take(): ByteWriter {
    const writer = this.#free.pop();
    if (writer === undefined) return new ByteWriter(WRITER_BYTES);
    this.#byteCount -= writer.bytes.length;
    return writer;
  }

  give(writer: ByteWriter): void {
    const { length } = writer.bytes;
    if (length > WRITER_BYTES_KEPT || this.#byteCount + length > POOL_BYTES_MAX) return;
    writer.reset();
    this.#byteCount += length;
    this.#free.push(writer);
  }
}

export class FrameOutput {
  compression: CompressionName | null = null;
  readonly #pool: WriterPool;
  #writer: ByteWriter | null = null;
  /** Bytes at the front that have been sent. */
  #sent = 0;

  constructor(pool: WriterPool) {
    this.#pool = pool;
  }

  get unsentBytes(): number {
    return this.#writer === null ? 0 : this.#writer.length - this.#sent;
  }

  /** Memory of unsent replies. */
  get heldBytes(): number {
    return this.#writer === null ? 0 : this.#writer.bytes.length;
  }

  add(requestId: number, reply: BinaryReply): void {
    this.#writer ??= this.#pool.take();
    const writer = this.#writer;
    const start = beginBinaryFrame(writer, ReplyType[reply.type], requestId);
    encodeReply(reply, writer);
    if (this.compression !== null) compressBody(writer, start, this.compression);
    endBinaryFrame(writer, start, crc32Range);
  }

  /** Sends at most `bytesMax` bytes: "sent" all, "full" socket, "more" remains, or the connection is "gone". */
  send(connection: Connection, bytesMax: number): SendOutcome {
    const writer = this.#writer;
    if (writer === null) return "sent";
    const all = writer.length - this.#sent;
    const unsent = Math.min(all, bytesMax);
    const taken = connection.write(writer.bytes, this.#sent, unsent);
    if (taken < 0) return "gone";
    this.#sent += taken;
    if (taken === all) {
      this.release();
      return "sent";
    }
    if (this.#sent * 2 > writer.length) this.#dropSent(writer);
    return taken === unsent ? "more" : "full";
  }

  /** Drops everything unsent. */
  release(): void {
    if (this.#writer !== null) this.#pool.give(this.#writer);
    this.#writer = null;
    this.#sent = 0;
  }

  #dropSent(writer: ByteWriter): void {
    writer.bytes.copyWithin(0, this.#sent, writer.length);
    writer.length -= this.#sent;
    this.#sent = 0;
  }
}

function compressBody(writer: ByteWriter, start: number, compression: CompressionName): void {
  const compressed = compressedBody(compression, writer.bytes.subarray(start + BINARY_HEADER_BYTES, writer.length));
  if (compressed !== null) replaceBody(writer, start, compressed);
}

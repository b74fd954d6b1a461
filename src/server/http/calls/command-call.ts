/**
 * One typed command of the console. It is a short connection to the client port, in RESP3 and with the login of the
 * request. So the command meets the same rights, rates, limits and audit log as one from any client. Main thread only.
 */
import { concatBytes, utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Connection } from "../../../env/network.ts";
import type { Identity } from "../../access/access.ts";
import type { ClientPort } from "../../client-port.ts";
import { codeOfDoubt, thrown } from "../http-reply.ts";

const REPLY_BYTES_MAX = 256 * 1024;
const LONG_REPLY = `the command has run, but its reply is longer than ${REPLY_BYTES_MAX / 1024} KiB; ask for less, or use envelopedb cli`;

export interface TypedCommand {
  readonly bucket: string;
  /** A line as redis-cli takes it, without line breaks. */
  readonly line: string;
}

export class CommandCall implements Connection {
  readonly remoteAddress: string;
  readonly certificateName = null;
  readonly certificateHosts = [];
  readonly #outcome = Promise.withResolvers<{ readonly reply: Uint8Array; readonly bucket: string }>();
  /** The reply in RESP3, and the bucket that is selected after it. */
  readonly value = this.#outcome.promise;
  readonly #client: ReturnType<ClientPort["acceptAs"]>;
  readonly #pieces: Uint8Array[] = [];
  #byteCount = 0;

  /** Throws OVERLOADED. */
  constructor(port: ClientPort, identity: Identity | null, remoteAddress: string, { bucket, line }: TypedCommand) {
    this.remoteAddress = remoteAddress;
    this.#client = port.acceptAs(this, identity);
    // A USE would create a bucket that has been dropped.
    this.#client.useBucket(port.coordinator.buckets.ref(bucket));
    // The space keeps a first byte such as `*` from selecting another framing.
    this.#client.onData(utf8(` ${line}\r\n`));
    // The end of the input makes the port close the connection after the reply.
    this.#client.onEnd();
  }

  // ── for the caller ──

  cancel({ code, message }: EnvelopeError): void {
    this.#outcome.reject(thrown({ code: codeOfDoubt(code), message, retry: "unknown" }));
    this.#client.onClose();
  }

  // ── for the connection ──

  write(bytes: Uint8Array, start: number, byteCount: number): number {
    this.#byteCount += byteCount;
    if (this.#byteCount > REPLY_BYTES_MAX) {
      this.#outcome.reject(new EnvelopeError("TOO_LARGE", LONG_REPLY));
      return -1;
    }
    this.#pieces.push(new Uint8Array(bytes.subarray(start, start + byteCount)));
    return byteCount;
  }

  pause(): void {}

  resume(): void {}

  shutdown(): void {
    const reply = concatBytes(this.#pieces);
    if (reply.length === 0) this.terminate();
    else this.#outcome.resolve({ reply, bucket: this.#client.session.bucket.name });
  }

  terminate(): void {
    this.#outcome.reject(new EnvelopeError("UNKNOWN_OUTCOME", "the command got no reply; it may or may not have run"));
  }
}

/**
 * One typed command of the console. It is a short connection to the client port, in RESP3 and with the login of the
 * request. So the command meets the same rights, rates, limits and audit log as one from any client. Main thread only.
 */
import { concatBytes, text, utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Connection } from "../../../env/network.ts";
import type { Identity } from "../../access/access.ts";
import type { ClientPort } from "../../client-port.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import { thrown } from "../http-reply.ts";

const REPLY_BYTES_MAX = 256 * 1024;
const OK = "+OK\r\n";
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
  readonly #port: ClientPort;
  readonly #client: ReturnType<ClientPort["acceptAs"]>;
  readonly #pieces: Uint8Array[] = [];
  #byteCount = 0;
  /** The command, while it waits for the selection of its bucket. It must not run in another one. */
  #unsent: string | null;

  /** Throws OVERLOADED. */
  constructor(port: ClientPort, identity: Identity | null, remoteAddress: string, { bucket, line }: TypedCommand) {
    this.remoteAddress = remoteAddress;
    this.#port = port;
    this.#unsent = line;
    this.#client = port.acceptAs(this, identity);
    const escaped = utf8(bucket).toHex().replace(/../g, "\\x$&");
    if (bucket === FIRST_BUCKET) this.#sendCommand();
    else this.#client.onData(utf8(`USE "${escaped}"\r\n`));
  }

  // ── for the caller ──

  /** A node that stops answers the commands that it has taken. */
  finish(): void {}

  cancel({ code, message }: EnvelopeError): void {
    this.#outcome.reject(thrown({ code, message, retry: this.#unsent === null ? "unknown" : "safe" }));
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
    if (this.#unsent !== null && bytes[start + byteCount - 1] === 0x0a) this.#port.clock.soon(() => this.#selected());
    return byteCount;
  }

  pause(): void {}

  resume(): void {}

  shutdown(): void {
    const reply = concatBytes(this.#pieces);
    if (reply.length === 0 || (this.#unsent !== null && text(reply) === OK)) this.terminate();
    else this.#outcome.resolve({ reply, bucket: this.#client.session.bucket.name });
  }

  terminate(): void {
    this.#outcome.reject(new EnvelopeError("UNKNOWN_OUTCOME", "the command got no reply; it may or may not have run"));
  }

  /** If the bucket was refused, that error is the reply. */
  #selected(): void {
    if (!this.#client.isOpen) return;
    if (text(concatBytes(this.#pieces)) !== OK) return this.#client.onEnd();
    this.#pieces.length = 0;
    this.#sendCommand();
  }

  /** The end of the input makes the port close the connection after the reply. */
  #sendCommand(): void {
    const line = this.#unsent;
    this.#unsent = null;
    // The space keeps a first byte such as `*` from selecting another framing.
    this.#client.onData(utf8(` ${line}\r\n`));
    this.#client.onEnd();
  }
}

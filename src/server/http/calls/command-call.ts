/**
 * One command of Redis's protocol, run for an HTTP client. This object takes the place of the socket of a connection that is
 * logged in, sends the command and closes. Main thread only.
 */
import { type EnvelopeError, ERRORS, type ErrorCode } from "../../../core/errors.ts";
import type { Connection } from "../../../env/network.ts";
import { RespWriter } from "../../../wire/resp-writer.ts";
import type { Identity } from "../../access/access.ts";
import { RespConnection } from "../../resp/resp-connection.ts";
import type { RespPort } from "../../resp/resp-port.ts";
import { HttpError, thrown } from "../http-error.ts";

export type CommandValue = string | number | null | readonly CommandValue[] | { readonly [name: string]: CommandValue };

/** The way back from error-reply.ts. Errors with the word ERR differ only in their text. */
const BY_TEXT: readonly (readonly [start: RegExp, code: ErrorCode, status?: number])[] = [
  [/^TRYAGAIN /, "UNAVAILABLE"],
  [/^UNKNOWN /, "UNKNOWN_OUTCOME"],
  [/^DISKFULL /, "DISKFULL"],
  [/^BUSY /, "OVERLOADED"],
  [/^NOQUORUM /, "NO_QUORUM"],
  [/^IOERR /, "IO"],
  [/^NOAUTH /, "UNAUTHENTICATED"],
  [/^WRONGPASS /, "BAD_CREDENTIALS"],
  [/^NOPERM /, "FORBIDDEN"],
  [/^RATELIMIT /, "RATE_LIMITED"],
  [/^QUOTA /, "QUOTA_EXCEEDED"],
  [/^CONFLICT |^ERR there is such a \w+ already|^ERR the role is in use/, "CONFLICT"],
  [/^ERR (no such|there is no) bucket/, "NO_BUCKET"],
  [/^ERR bucket .* exists already$/s, "BUCKET_EXISTS"],
  [/^ERR there is no such /, "INVALID_ARGUMENT", 404],
];

export class CommandCall implements Connection {
  readonly remoteAddress: string;
  readonly certificateName = null;
  readonly certificateHosts = [];
  readonly reply: Promise<CommandValue>;
  readonly #output = Promise.withResolvers<Buffer>();
  readonly #pieces: Uint8Array[] = [];
  readonly #client: RespConnection;

  constructor(
    port: RespPort,
    remoteAddress: string,
    identity: Identity | null,
    words: readonly (string | Uint8Array)[],
  ) {
    this.remoteAddress = remoteAddress;
    this.reply = this.#output.promise.then((bytes) => valueAt({ bytes, at: 0 }));
    this.#client = new RespConnection(0, port, this);
    this.#client.session.version = 3;
    this.#client.login.assume(identity);
    const writer = new RespWriter(port.pool);
    writer.array(words.length);
    for (const word of words) writer.bulk(typeof word === "string" ? Buffer.from(word) : word);
    const request = Buffer.from(writer.bytes.subarray(0, writer.length));
    writer.release();
    port.clock.soon(() => {
      this.#client.onData(request);
      this.#client.onEnd();
    });
  }

  // ── for the caller ──

  loginChanged(identity: Identity | null): void {
    if (!this.#client.isGone) this.#client.login.assume(identity);
  }

  finish(reason: EnvelopeError): void {
    if (this.#client.commandCount === 0) this.cancel(reason);
  }

  cancel({ code, message }: Pick<EnvelopeError, "code" | "message">): void {
    this.#output.reject(thrown({ code, message, retry: this.#client.commandCount === 0 ? "safe" : "unknown" }));
    this.#client.onClose();
  }

  // ── as a socket ──

  write(bytes: Uint8Array, start: number, byteCount: number): number {
    this.#pieces.push(new Uint8Array(bytes.subarray(start, start + byteCount)));
    return byteCount;
  }

  pause(): void {}

  resume(): void {}

  shutdown(): void {
    if (this.#pieces.length === 0) this.terminate();
    else this.#output.resolve(Buffer.concat(this.#pieces));
  }

  terminate(): void {
    this.cancel({ code: "UNKNOWN_OUTCOME", message: "the command ended without an answer" });
  }
}

/** Reads a complete reply of this node and moves past it. Throws an error reply. */
function valueAt(input: { readonly bytes: Buffer; at: number }): CommandValue {
  const { bytes, at } = input;
  const lineEnd = bytes.indexOf("\r\n", at);
  const type = bytes.toString("latin1", at, at + 1);
  const line = bytes.toString("utf8", at + 1, lineEnd);
  const length = Number(line);
  input.at = lineEnd + 2;
  if (type === "-") throw commandError(line);
  if (type === "_") return null;
  if (type === ":" || type === ",") return Number(line);
  if (type === "*" || type === "~") return Array.from({ length }, () => valueAt(input));
  if (type === "%") return Object.fromEntries(Array.from({ length }, () => [valueAt(input), valueAt(input)]));
  if (type !== "$" && type !== "=") return line;
  const text = bytes.toString("utf8", input.at, input.at + length);
  input.at += length + 2;
  return type === "=" ? text.slice("txt:".length) : text;
}

function commandError(line: string): HttpError {
  const [, code = "INVALID_ARGUMENT", status = ERRORS[code].http] = BY_TEXT.find(([start]) => start.test(line)) ?? [];
  return new HttpError(status, code, line.slice(line.indexOf(" ") + 1));
}

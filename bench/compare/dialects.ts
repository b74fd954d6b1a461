/**
 * The protocols of the load generator. A request is a template in which only the key changes, and replies are checked in place,
 * so that the generator costs little, and about the same for every server. An unexpected reply throws: errors and misses are quick
 * and must not count as work.
 */

export const BLANK_KEY = "key:000000000000";

/** The state of one connection. */
export interface Dialect {
  /** An upper limit for one request. */
  readonly requestBytes: number;
  /** Writes a request at `offset` and returns its end. */
  encode(into: Buffer, offset: number, isWrite: boolean, key: number): number;
  /** Returns the number of replies that the chunk completes. */
  receive(chunk: Buffer): number;
}

/** `send` is for messages that a protocol needs besides requests. */
export type NewDialect = (send: (bytes: Buffer) => void) => Dialect;

export class Template {
  readonly bytes: Buffer;
  readonly #lastDigit: number;

  constructor(...parts: readonly (string | Uint8Array)[]) {
    this.bytes = joined(...parts);
    this.#lastDigit = this.bytes.indexOf(BLANK_KEY) + BLANK_KEY.length - 1;
  }

  write(into: Buffer, offset: number, key: number): number {
    into.set(this.bytes, offset);
    for (let rest = key, at = offset + this.#lastDigit; rest > 0; rest = (rest / 10) | 0) into[at--] = 48 + (rest % 10);
    return offset + this.bytes.length;
  }
}

export function joined(...parts: readonly (string | Uint8Array)[]): Buffer {
  return Buffer.concat(parts.map((part) => (typeof part === "string" ? Buffer.from(part) : part)));
}

export function resp(value: Buffer): NewDialect {
  const key = `$${BLANK_KEY.length}\r\n${BLANK_KEY}\r\n`;
  const bulk = joined(`$${value.length}\r\n`, value, "\r\n");
  const read = { request: new Template("*2\r\n$3\r\nGET\r\n", key), reply: bulk };
  const write = { request: new Template("*3\r\n$3\r\nSET\r\n", key, bulk), reply: joined("+OK\r\n") };
  return () => new KnownReplies(read, write);
}

/** The meta commands, whose replies are the shortest. */
export function memcached(value: Buffer): NewDialect {
  const data = joined(`${value.length}\r\n`, value, "\r\n");
  const read = { request: new Template(`mg ${BLANK_KEY} v\r\n`), reply: joined("VA ", data) };
  const write = { request: new Template(`ms ${BLANK_KEY} `, data), reply: joined("HD\r\n") };
  return () => new KnownReplies(read, write);
}

interface Exchange {
  readonly request: Template;
  readonly reply: Buffer;
}

/** The head of a reply has its type and length. */
const CHECKED_BYTES = 8;

/** A protocol whose replies arrive in order and are known in advance. */
class KnownReplies implements Dialect {
  readonly requestBytes: number;
  readonly #read: Exchange;
  readonly #write: Exchange;
  readonly #expected: Buffer[] = [];
  #sent = 0;
  #answered = 0;
  /** Bytes of the current reply in earlier chunks. */
  #seen = 0;

  constructor(read: Exchange, write: Exchange) {
    this.#read = read;
    this.#write = write;
    this.requestBytes = write.request.bytes.length;
  }

  encode(into: Buffer, offset: number, isWrite: boolean, key: number): number {
    if (this.#answered === this.#sent) this.#answered = this.#sent = 0;
    const { request, reply } = isWrite ? this.#write : this.#read;
    this.#expected[this.#sent++] = reply;
    return request.write(into, offset, key);
  }

  receive(chunk: Buffer): number {
    const before = this.#answered;
    for (let at = 0; at < chunk.length; ) {
      const reply = this.#expected[this.#answered];
      if (reply === undefined || this.#answered === this.#sent) throw unexpected(chunk, at);
      const seen = this.#seen;
      const length = Math.min(reply.length - seen, chunk.length - at);
      for (let i = Math.min(length, CHECKED_BYTES - seen) - 1; i >= 0; i--) {
        if (chunk[at + i] !== reply[seen + i]) throw unexpected(chunk, at);
      }
      at += length;
      this.#seen = seen + length === reply.length ? 0 : seen + length;
      if (this.#seen === 0) this.#answered += 1;
    }
    return this.#answered - before;
  }
}

function unexpected(chunk: Buffer, at: number): Error {
  return new Error(`unexpected reply ${JSON.stringify(chunk.toString("latin1", at, at + 120))}`);
}

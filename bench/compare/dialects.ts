/**
 * The protocols of the load generator. A request is a template in which only the keys change, and replies are checked in place,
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
  readonly #lastDigits: number[];

  constructor(...parts: readonly (string | Uint8Array)[]) {
    this.bytes = joined(...parts);
    const blanks = [...this.bytes.toString("latin1").matchAll(new RegExp(BLANK_KEY, "g"))];
    this.#lastDigits = blanks.map(({ index }) => index + BLANK_KEY.length - 1);
  }

  /** `draw` gives the keys after the first. */
  write(into: Buffer, offset: number, key: number, draw?: () => number): number {
    into.set(this.bytes, offset);
    for (let i = 0; i < this.#lastDigits.length; i++) {
      let at = offset + this.#lastDigits[i]!;
      for (let rest = i === 0 ? key : draw!(); rest > 0; rest = (rest / 10) | 0) into[at--] = 48 + (rest % 10);
    }
    return offset + this.bytes.length;
  }
}

export function joined(...parts: readonly (string | Uint8Array)[]): Buffer {
  return Buffer.concat(parts.map((part) => (typeof part === "string" ? Buffer.from(part) : part)));
}

export function resp(value: Buffer): NewDialect {
  const read = { request: new Template(command("GET", BLANK_KEY)), reply: bulk(value) };
  const write = { request: new Template(command("SET", BLANK_KEY, value)), reply: joined(OK) };
  return () => new KnownReplies(read, write);
}

/** A rate limiter. Its reply is constant, so that the generator can check it. */
export const SCRIPT = `redis.call('get', KEYS[1]) redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], ARGV[1])
  return redis.call('pttl', KEYS[1]) > 0`;

const OK = "+OK\r\n";

const SCRIPT_SHA = Bun.SHA1.hash(SCRIPT, "hex");
const RANDOM_KEY = "key:__rand_int__";

interface Compound {
  readonly text: string;
  /** The same request for valkey-benchmark. */
  readonly command: string | undefined;
  request(value: Buffer): Buffer;
  reply(value: Buffer): Buffer;
}

/** RESP requests with several keys or commands. Each counts as one request. */
export const COMPOUNDS = {
  mset: {
    text: "MSET of 10",
    command: "mset",
    request: (value) => command("MSET", ...times(10, BLANK_KEY, value)),
    reply: () => joined(OK),
  },
  mget: {
    text: "MGET of 10",
    command: `mget ${times(10, RANDOM_KEY).join(" ")}`,
    request: () => command("MGET", ...times(10, BLANK_KEY)),
    reply: (value) => joined("*10\r\n", ...times(10, bulk(value))),
  },
  multi: {
    text: "MULTI of 2 SETs",
    command: undefined,
    request: (value) => joined(command("MULTI"), ...times(2, command("SET", BLANK_KEY, value)), command("EXEC")),
    reply: () => joined(OK, ...times(2, "+QUEUED\r\n"), "*2\r\n", OK, OK),
  },
  script: {
    text: "script of four calls",
    command: `evalsha ${SCRIPT_SHA} 1 count:${RANDOM_KEY} 60000`,
    request: () => command("EVALSHA", SCRIPT_SHA, "1", `count:${BLANK_KEY}`, "60000"),
    reply: () => joined(":1\r\n"),
  },
} as const satisfies Record<string, Compound>;

export type CompoundName = keyof typeof COMPOUNDS;

export function respCompound(name: CompoundName, value: Buffer, draw: () => number): NewDialect {
  const exchange = { request: new Template(COMPOUNDS[name].request(value)), reply: COMPOUNDS[name].reply(value), draw };
  // The end of the reply says whether EXEC succeeded.
  return () => new KnownReplies(exchange, exchange, name === "multi" ? Infinity : HEAD_BYTES);
}

function command(...words: readonly (string | Buffer)[]): Buffer {
  return joined(`*${words.length}\r\n`, ...words.map(bulk));
}

function bulk(word: string | Buffer): Buffer {
  return joined(`$${word.length}\r\n`, word, "\r\n");
}

function times(count: number, ...parts: readonly (string | Buffer)[]): (string | Buffer)[] {
  return Array.from({ length: count }, () => parts).flat();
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
  readonly draw?: () => number;
}

/** The head of a reply has its type and length. */
const HEAD_BYTES = 8;

/** A protocol whose replies arrive in order and are known in advance. */
class KnownReplies implements Dialect {
  readonly requestBytes: number;
  readonly #read: Exchange;
  readonly #write: Exchange;
  readonly #checkedBytes: number;
  readonly #expected: Buffer[] = [];
  #sent = 0;
  #answered = 0;
  /** Bytes of the current reply in earlier chunks. */
  #seen = 0;

  constructor(read: Exchange, write: Exchange, checkedBytes = HEAD_BYTES) {
    this.#checkedBytes = checkedBytes;
    this.#read = read;
    this.#write = write;
    this.requestBytes = write.request.bytes.length;
  }

  encode(into: Buffer, offset: number, isWrite: boolean, key: number): number {
    if (this.#answered === this.#sent) this.#answered = this.#sent = 0;
    const { request, reply, draw } = isWrite ? this.#write : this.#read;
    this.#expected[this.#sent++] = reply;
    return request.write(into, offset, key, draw);
  }

  receive(chunk: Buffer): number {
    const before = this.#answered;
    for (let at = 0; at < chunk.length; ) {
      const reply = this.#expected[this.#answered];
      if (reply === undefined || this.#answered === this.#sent) throw unexpected(chunk, at);
      const seen = this.#seen;
      const length = Math.min(reply.length - seen, chunk.length - at);
      for (let i = Math.min(length, this.#checkedBytes - seen) - 1; i >= 0; i--) {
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

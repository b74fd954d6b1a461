/** RDB files that are built by hand, and a stand-in for a Redis with RedisJSON, which no package here provides. */
import { createServer } from "node:net";
import { ReplyReader } from "../../../src/cli/resp/reply-reader.ts";
import { byteString, bytesOfString } from "../../../src/core/bytes/bytes.ts";
import { littleEndian } from "../../../src/record/rdb/packed-format.ts";
import { Crc64 } from "../../../src/record/rdb/rdb-input.ts";
import { encodeLength, encodeString } from "../../../src/record/rdb/stream-value-format.ts";

/** Texts here have one character for each byte. */
export const bytesOfText = (text: string): string => byteString(Buffer.from(text));
const withChecksum = (body: string): string => body + littleEndian(new Crc64().add(bytesOfString(body)).value, 8);

export function rdb(...items: string[]): Uint8Array {
  return bytesOfString(withChecksum(`REDIS0011${items.join("")}\xff`));
}

export const unsigned = (number: number | bigint): string => `\x02${encodeLength(BigInt.asUintN(64, BigInt(number)))}`;
export const saved = (text: string): string => `\x05${encodeString(text)}`;
/** What follows the type 7 and the key. */
export const moduleValue = (version: number, data: string): string =>
  `${encodeLength(0x45e25238df912c00n + BigInt(version))}${data}\0`;

/** The encoding of RedisJSON 1. A bigint is an integer, and a number a double. */
export function tree(value: unknown): string {
  if (value === null) return unsigned(1);
  if (typeof value === "string") return unsigned(2) + saved(bytesOfText(value));
  if (typeof value === "number")
    return `${unsigned(4)}\x04${byteString(new Uint8Array(Float64Array.of(value).buffer))}`;
  if (typeof value === "bigint") return unsigned(8) + unsigned(value);
  if (typeof value === "boolean") return `${unsigned(16)}\x05\xc0${value ? "\x01" : "\0"}`;
  if (Array.isArray(value)) return unsigned(64) + unsigned(value.length) + value.map(tree).join("");
  const members = Object.entries(value).map(([name, one]) => unsigned(128) + saved(bytesOfText(name)) + tree(one));
  return unsigned(32) + unsigned(members.length) + members.join("");
}

export const dumpOf = (json: string): string => withChecksum(`\x07${moduleValue(3, saved(json))}\x0c\0`);

/** An error is a text that begins with a minus. */
type Answer = string | number | null | readonly Answer[];

function encoded(answer: Answer): string {
  if (answer === null) return "$-1\r\n";
  if (typeof answer === "number") return `:${answer}\r\n`;
  if (typeof answer !== "string") return `*${answer.length}\r\n${answer.map(encoded).join("")}`;
  return /^-[A-Z]/.test(answer) ? `${answer}\r\n` : `$${answer.length}\r\n${answer}\r\n`;
}

/** Each key holds a document. `own` replaces the answers to commands, and may be changed later. */
export async function fakeRedis(documents: Record<string, string>, own: Record<string, (...args) => Answer> = {}) {
  const usual = {
    INFO: () => "run_id:abc\r\n",
    SCAN: () => ["0", Object.keys(documents)],
    STRLEN: () => "-WRONGTYPE Operation against a key holding the wrong kind of value",
    TYPE: () => "ReJSON-RL",
    PEXPIRETIME: (key) => (key.endsWith(":expiring") ? 4102444800000 : -1),
    FUNCTION: () => [],
    DUMP: (key) => dumpOf(documents[key]),
    // RedisJSON 1 escapes each byte of a character on its own.
    "JSON.GET": (key, option) =>
      documents[key].replace(/[\x80-\xff]/g, (byte) =>
        option === "NOESCAPE" ? byte : `\\u00${byte.charCodeAt(0).toString(16)}`,
      ),
  };
  const server = createServer({ noDelay: true }, (socket) => {
    const reader = new ReplyReader();
    socket.on("error", () => socket.destroy());
    socket.on("data", (chunk) =>
      reader.push(chunk, ({ items }) => {
        const [name, ...args] = items.map(({ bytes }) => byteString(bytes));
        const answer = own[name] ?? usual[name] ?? (() => `-ERR unknown command '${name}'`);
        socket.write(encoded(answer(...args)), "latin1");
      }),
    );
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { url: `redis://127.0.0.1:${server.address().port}`, [Symbol.dispose]: () => server.close() };
}

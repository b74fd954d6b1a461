/**
 * etcd's own protocol, gRPC, as far as small Puts need it. A general client would take much of the machine from etcd.
 *
 *   frame (HTTP/2)   length u24 · type u8 · flags u8 · stream u32 · payload
 *   request          HEADERS, DATA (0 · length u32 · PutRequest { 1: key, 2: value })
 *   reply            HEADERS, DATA, HEADERS that end the stream; a failure has no DATA
 *
 * The server's flow-control window is not tracked: a connection has only a few hundred bytes outstanding.
 */
import { BLANK_KEY, joined, type NewDialect, Template } from "./dialects.ts";

const Type = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 } as const;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const HEAD_BYTES = 9;
const STREAM_OFFSET = 5;
const WINDOW_BYTES = 2 ** 30;

const FIELDS = Object.entries({
  ":method": "POST",
  ":scheme": "http",
  ":path": "/etcdserverpb.KV/Put",
  ":authority": "127.0.0.1",
  "content-type": "application/grpc",
  te: "trailers",
});
/** HPACK: the first request adds the fields to the dynamic table, where the last one gets index 62. Later ones refer to them. */
const LITERALS = FIELDS.map(([name, value]) => joined(Buffer.of(0x40), withLength(name), withLength(value)));
const INDEXES = FIELDS.map((_, i) => 0x80 | (61 + FIELDS.length - i));
const FIRST_HEADERS = frame(Type.headers, END_HEADERS, joined(...LITERALS));
const LATER_HEADERS = frame(Type.headers, END_HEADERS, Buffer.from(INDEXES));
const PREFACE = joined(
  "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  frame(Type.settings, 0, joined()),
  frame(Type.windowUpdate, 0, u32(WINDOW_BYTES)),
);

export function etcd(value: Buffer): NewDialect {
  const put = joined(Buffer.of(0x0a), withLength(BLANK_KEY), Buffer.of(0x12), withLength(value));
  const data = new Template(frame(Type.data, END_STREAM, joined(Buffer.of(0), u32(put.length), put)));
  return (send) => {
    let stream = -1;
    let rest = joined();
    const succeeded = new Set<number>();
    send(PREFACE);
    return {
      requestBytes: FIRST_HEADERS.length + data.bytes.length,
      encode(into, offset, isWrite, key) {
        if (!isWrite) throw new Error("only writes are sent to etcd");
        stream += 2;
        const dataOffset = offset + (stream === 1 ? FIRST_HEADERS : LATER_HEADERS).copy(into, offset);
        const end = data.write(into, dataOffset, key);
        into.writeUInt32BE(stream, offset + STREAM_OFFSET);
        into.writeUInt32BE(stream, dataOffset + STREAM_OFFSET);
        return end;
      },
      receive(chunk) {
        const bytes = rest.length === 0 ? chunk : joined(rest, chunk);
        let count = 0;
        let at = 0;
        while (at + HEAD_BYTES <= bytes.length) {
          const end = at + HEAD_BYTES + bytes.readUIntBE(at, 3);
          if (end > bytes.length) break;
          const [type, flags, id] = [bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + STREAM_OFFSET)];
          if (type === Type.reset || type === Type.goAway) throw new Error("etcd ended a stream or the connection");
          if (type === Type.settings && flags !== ACK) send(frame(type, ACK, joined()));
          if (type === Type.ping && flags !== ACK) send(frame(type, ACK, bytes.subarray(at + HEAD_BYTES, end)));
          if (type === Type.data) succeeded.add(id);
          if (type === Type.headers && (flags & END_STREAM) !== 0) {
            if (!succeeded.delete(id)) throw new Error("etcd refused a Put");
            count += 1;
          }
          at = end;
        }
        rest = bytes.subarray(at);
        return count;
      },
    };
  };
}

/** For stream 0. */
function frame(type: number, flags: number, payload: Buffer): Buffer {
  return joined(u32(payload.length * 256 + type), Buffer.of(flags), u32(0), payload);
}

/** HPACK and protobuf write a short length alike. */
function withLength(text: string | Buffer): Buffer {
  if (text.length > 126) throw new Error("a value for etcd has at most 126 bytes");
  return joined(Buffer.of(text.length), text);
}

function u32(value: number): Buffer {
  return Buffer.of(value >>> 24, value >>> 16, value >>> 8, value);
}

/** The parser of Redis's protocol, the messages of the binary one, and the codecs of values. */
import { json, text } from "../../src/client/codec.ts";
import { encodeRequest as encodeResp } from "../../src/cli/resp/request.ts";
import { ByteWriter } from "../../src/core/bytes/byte-writer.ts";
import { encodeReply } from "../../src/wire/binary-reply-format.ts";
import { type BinaryRequest, decodeRequest, encodeRequest, RequestType } from "../../src/wire/binary-request-format.ts";
import { PackReader } from "../../src/wire/message-pack.ts";
import { ParseStatus, RespParser } from "../../src/wire/resp-parser.ts";
import { type Cases, keyOf, MIB, repeated, VALUE, type Work } from "./case.ts";

const DOCUMENT = { name: "Ann", visits: 3, tags: ["a", "b"], city: "Berlin", note: "v".repeat(40) };
const PUT: BinaryRequest = {
  type: "operation",
  deadlineMs: 0,
  bucket: "0",
  mode: "linearizable",
  staleMs: 0,
  once: null,
  operation: {
    type: "put",
    key: keyOf(1),
    value: VALUE,
    expiry: { kind: "none" },
    condition: { kind: "always" },
    returnOld: false,
  },
};

function parsing(command: readonly (string | Uint8Array)[]): Work {
  const parser = new RespParser({ valueBytesMax: MIB, argumentsMax: 1024, lineBytesMax: MIB, frameBytesMax: MIB });
  const chunk = Buffer.concat(Array(500).fill(encodeResp(command)));
  const run = (): number => {
    let count = 0;
    for (parser.feed(chunk); parser.next() === ParseStatus.command; ) count += 1;
    return count;
  };
  return { run };
}

function encoding<Message>(encode: (message: Message, writer: ByteWriter) => void, message: NoInfer<Message>): Work {
  const writer = new ByteWriter();
  return repeated(() => {
    writer.reset();
    encode(message, writer);
    return writer.length > VALUE.length;
  });
}

export const WIRE: Cases = {
  "parser-get": () => parsing(["GET", keyOf(1)]),
  "parser-set": () => parsing(["SET", keyOf(1), VALUE]),
  "codec-encode-put": () => encoding(encodeRequest, PUT),
  "codec-encode-value": () => encoding(encodeReply, { type: "value", value: VALUE, expiryMs: 0, version: 0n }),
  "codec-decode-put"() {
    const [writer, reader] = [new ByteWriter(), new PackReader()];
    encodeRequest(PUT, writer);
    const body = writer.copy();
    return repeated(() => decodeRequest(RequestType.operation, reader.over(body), 1000)?.type === "operation");
  },
  "codec-text": () => repeated(() => text.decode(text.encode(DOCUMENT.note)) === DOCUMENT.note),
  "codec-json"() {
    const codec = json<typeof DOCUMENT>();
    return repeated(() => codec.decode(codec.encode(DOCUMENT)).visits === DOCUMENT.visits);
  },
};

/** The parsers of commands that clients call by name, and of the queries that peers forward. */
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import type { Random } from "../../../src/core/random.ts";
import { NAMED_ROWS } from "../../../src/keys/command-table.ts";
import { answerQuery } from "../../../src/keys/query.ts";
import { type CallOperation, parsedCall } from "../../../src/server/binary/calls.ts";
import { decodeOperation, encodeOperation } from "../../../src/wire/binary-operation-format.ts";
import { PackReader } from "../../../src/wire/message-pack.ts";
import { type FuzzTarget, nearly } from "../target.ts";

const NAMES = [...NAMED_ROWS.keys(), "nothing"];
const WORDS = [
  "0",
  "1",
  "1",
  "-1",
  "7",
  "100",
  "4095",
  "-9223372036854775808",
  "1.5",
  "1e30",
  "",
  "bit",
  "a.b[0]",
  "#1",
];
const FIELDS = ["get u8 3", "set i5 #2 -3", "incrby u63 9 7", "overflow sat", "get i64 32760", "get u64 0"];
const JSON_WORDS = [
  "$ [1]",
  "$ 7 xx",
  "$ 2",
  "$[*]",
  '$[*] "é"',
  "$..* 0 1",
  "$ 1 1",
  '$ {"a":null,"b":{}}',
  "$[*] 0.2",
  "$",
  "$..a",
  "$.a[0] {}",
  ".a 1 nx",
  "$[?(@.a)]",
  '$..[?@>=""||!(@!=$[0])] "é"',
  "indent x",
  "$['a',1:]",
];
const LONG = { valueBytes: new Uint8Array(70_000).fill(0x35), valueStart: 0, valueEnd: 70_000 };

export function randomCall(random: Random): CallOperation {
  const name = NAMES[random.below(NAMES.length)]!;
  const own = name.startsWith("bitfield") ? FIELDS : name.startsWith("json.") ? JSON_WORDS : WORDS;
  const known = random.chance(0.8) ? own : WORDS;
  const words = Array.from({ length: random.below(5) }, () => known[random.below(known.length)]!.split(" ")).flat();
  return { type: "call", key: utf8("k"), name, arguments: words.map((word) => utf8(word)) };
}

function encodedCall(random: Random): Uint8Array {
  const writer = new ByteWriter();
  encodeOperation(writer, randomCall(random));
  return writer.copy();
}

function encodedQuery(random: Random): Uint8Array {
  for (;;) {
    const parsed = parsedCall(randomCall(random));
    if ("run" in parsed && parsed.encoded !== undefined) return parsed.encoded;
  }
}

export const CALLS: FuzzTarget = {
  name: "calls by name",
  refusals: ["PROTOCOL"],
  make: (random) => nearly(encodedCall, random),
  take(input) {
    const operation = decodeOperation(new PackReader().over(input));
    const parsed = operation.type === "call" ? parsedCall(operation, 4096) : null;
    if (parsed !== null && "run" in parsed) for (const value of [null, input]) parsed.run(value);
    return parsed === null || "kind" in parsed ? 0 : 1;
  },
};

export const QUERIES: FuzzTarget = {
  name: "forwarded queries",
  refusals: ["PROTOCOL"],
  make: (random) => nearly(encodedQuery, random),
  take(input) {
    // A node answers such a query with the value. The campaign counts only errors as refusals.
    if (answerQuery(input, LONG) === null) throw new EnvelopeError("PROTOCOL", "the query was not run");
    return 1;
  },
};

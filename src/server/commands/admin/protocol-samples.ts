/** One reply of each type of RESP (DEBUG PROTOCOL), with Redis's content, so that client libraries can test their parsers. */
import { utf8 } from "../../../core/bytes/bytes.ts";

const THREE = ":0\r\n:1\r\n:2\r\n";
const AFTER_ATTRIBUTE = "$39\r\nSome real reply following the attribute\r\n";
const AFTER_PUSH = "$40\r\nSome real reply following the push reply\r\n";
const LARGE = "1234567999999999999999999999999999999";

/** RESP2 has fewer types, so some become others there. */
const SAMPLES: Readonly<Record<string, readonly [resp2: string, resp3: string]>> = {
  string: ["$11\r\nHello World\r\n", "$11\r\nHello World\r\n"],
  integer: [":12345\r\n", ":12345\r\n"],
  double: ["$5\r\n3.141\r\n", ",3.141\r\n"],
  bignum: [`$37\r\n${LARGE}\r\n`, `(${LARGE}\r\n`],
  null: ["$-1\r\n", "_\r\n"],
  array: [`*3\r\n${THREE}`, `*3\r\n${THREE}`],
  set: [`*3\r\n${THREE}`, `~3\r\n${THREE}`],
  map: ["*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n", "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n"],
  attrib: [AFTER_ATTRIBUTE, `|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n${AFTER_ATTRIBUTE}`],
  push: ["-ERR RESP2 is not supported by this command\r\n", `>2\r\n$16\r\nserver-cpu-usage\r\n:42\r\n${AFTER_PUSH}`],
  verbatim: ["$25\r\nThis is a verbatim\nstring\r\n", "=29\r\ntxt:This is a verbatim\nstring\r\n"],
  true: [":1\r\n", "#t\r\n"],
  false: [":0\r\n", "#f\r\n"],
};

export const SAMPLE_NAMES: readonly string[] = Object.keys(SAMPLES);

/** The encoded reply; null: there is no type of this name. */
export function protocolSample(name: string, version: 2 | 3): Uint8Array | null {
  const sample = Object.hasOwn(SAMPLES, name) ? SAMPLES[name] : undefined;
  return sample === undefined ? null : utf8(sample[version === 2 ? 0 : 1]);
}

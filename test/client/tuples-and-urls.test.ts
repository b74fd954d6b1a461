/** The encoding of tuples, and the URLs of `connect`. */
import { beforeEach, expect, test } from "bun:test";
import {
  connect,
  decodeTuple,
  encodeTuple,
  InvalidArgumentError,
  type Tuple,
  type TuplePart,
} from "../../src/client.ts";
import { optionsOfUrl } from "../../src/client/transport/connect-url.ts";
import { unpackTuple } from "../../src/core/text/tuple-format.ts";
import { rowsIn, sectionOf } from "../docs/pages.ts";
import { FakeNode } from "./fake-node.ts";
import { scaled } from "../scale.ts";

const SEED = 29;
let state = SEED;
beforeEach(() => {
  state = SEED;
});
function below(count: number): number {
  state = (Math.imul(state, 1103515245) + 12345) >>> 0;
  return Math.floor((state / 2 ** 32) * count);
}
const pick = <T>(items: readonly T[]): T => items[below(items.length)]!;
const some = <T>(most: number, make: () => T): T[] => Array.from({ length: below(most + 1) }, make);

const PARTS: readonly (() => TuplePart)[] = [
  () => Uint8Array.from(some(3, () => pick([0, 1, 255]))),
  () => some(3, () => pick(["\0", "a", "\ufeff", "🎈"])).join(""),
  () => pick([1n, -1n]) * (2n ** BigInt(pick([0, 8, 63, 64, 72, 2000])) - BigInt(below(2))),
  () => pick([1, -1]) * pick([5e-324, 0.5, 1, 1.5, 10, 2 ** 53, Number.POSITIVE_INFINITY]),
  () => below(2) === 0,
];
const TYPES = ["object", "string", "bigint", "number", "boolean"];

function compare(a: Tuple, b: Tuple): number {
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const [x, y] = [a[i], b[i]];
    const rank = TYPES.indexOf(typeof x);
    const order =
      rank - TYPES.indexOf(typeof y) ||
      (rank < 2 ? Buffer.compare(Buffer.from(x), Buffer.from(y)) : Number(x > y) - Number(x < y));
    if (order !== 0) return Math.sign(order);
  }
  return Math.sign(a.length - b.length);
}

test(`random tuples come back, and their bytes sort as their parts (seed ${SEED})`, () => {
  for (let i = 0; i < scaled(5000); i++) {
    const common = some(2, () => pick(PARTS)());
    const [a, b] = [0, 1].map(() => [...common, ...some(2, () => pick(PARTS)())]);
    const bytes = encodeTuple(a);
    expect(decodeTuple(bytes)).toEqual(a);
    expect(Buffer.compare(bytes, encodeTuple(b))).toBe(compare(a, b));
    bytes[below(bytes.length)] = below(256);
    const damaged = bytes.subarray(0, bytes.length - below(2));
    const other = unpackTuple(damaged);
    if (other !== null) expect(encodeTuple(other)).toEqual(damaged);
  }
  expect(encodeTuple([-0])).toEqual(encodeTuple([0]));
  expect(() => encodeTuple(["a", 2n ** 2040n])).toThrow("part 1 of the key has more than 255 bytes");
});

test("the vectors of the protocol's description hold", () => {
  const rows = rowsIn(sectionOf("docs/internals/binary-protocol.md", "Tuples as keys")).filter(([first]) =>
    first.startsWith("`["),
  );
  const wanted = rows.map(([, hex]) => hex.replaceAll("`", ""));
  expect(rows.map(([source]) => encodeTuple(new Function(`return ${source.replaceAll("`", "")}`)()).toHex())).toEqual(
    wanted,
  );
  expect([wanted.length, wanted]).toEqual([19, wanted.toSorted()]);
});

test("a URL gives nodes, login, TLS and options", () => {
  expect(
    optionsOfUrl("envelopedbs://a%40b:p:%2F@é@h:1,[::1],[::1]:2,h2/?timeoutMs=5&compress=true", { tls: undefined }),
  ).toEqual({
    nodes: ["h:1", "[::1]:9001", "[::1]:2", "h2:9001"],
    user: "a@b",
    password: "p:/@é",
    timeoutMs: 5,
    compress: true,
    tls: {},
  });
  expect(optionsOfUrl("envelopedb://token:t@h?read=lease", { read: "follower" })).toEqual({
    nodes: ["h:9001"],
    token: "t",
    read: "follower",
  });
  expect(optionsOfUrl("envelopedb://:p@h", {})).toEqual({ nodes: ["h:9001"], user: "default", password: "p" });
  for (const url of [
    "redis://h",
    "envelopedb://",
    "envelopedb://h,",
    "envelopedb://h/b",
    "envelopedb://h?constructor=1",
    "envelopedb://h?compress=1",
    "envelopedb://u:p@h?clientName=a@b",
    "envelopedb://h:70000",
  ])
    expect(() => optionsOfUrl(url, {})).toThrow(InvalidArgumentError);
});

test(`any password survives percent-encoding, and none is quoted without it (seed ${SEED})`, () => {
  for (let i = 0; i < scaled(3000); i++) {
    const password = some(5, () => pick([..."/?#@%:,=& []1", "secret"])).join("");
    expect(optionsOfUrl(`envelopedb://u:${encodeURIComponent(password)}@h`, {}).password).toBe(password);
    try {
      expect(optionsOfUrl(`envelopedb://u:${password}@h`, {}).nodes).toEqual(["h:9001"]);
    } catch (error) {
      expect(error).toBeInstanceOf(InvalidArgumentError);
      expect(error.message).not.toContain("secret");
    }
  }
});

test("connect takes a URL, and does not quote one that is given as a node", async () => {
  const node = await FakeNode.start("n1");
  try {
    await using db = await connect(`envelopedb://${node.address}/`);
    await db.bucket("b").put("k", 1);
    expect(node.store.has("k")).toBe(true);
    const error = await connect({ nodes: [`envelopedb://u:secret@${node.address}`] }).catch((cause) => cause);
    expect(error.message).toBe("nodes are host:port; pass a URL as connect(url)");
  } finally {
    await node.stop();
  }
});

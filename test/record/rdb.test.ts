/** Payloads survive a round trip in parts, and any damage to one is refused with an offset. */
import { expect, test } from "bun:test";
import { Random } from "../../src/core/random.ts";
import { ID_MIN, streamId } from "../../src/record/collections/stream-format.ts";
import { Crc64 } from "../../src/record/rdb/rdb-input.ts";
import { encodePayload, isIntact, readPayload } from "../../src/record/rdb/value-format.ts";
import { scaled } from "../scale.ts";

const SEED = 32;
const words = Array.from({ length: 40 }, (_, i) => `\xff${"w".repeat(i * i)}`);
const entries = [1, 2, 2n ** 63n].map((ms, i) => ({ id: streamId(ms, 9 - i), words: words.slice(0, 2 + 14 * i) }));
const pending = [{ id: entries[0].id, consumer: "c", timeMs: 5, count: 2n }];
const groups = [
  { name: "g", position: { lastId: ID_MIN, entriesRead: -1n }, consumers: [{ name: "c", seenMs: 7 }], pending },
];
const PARTS = [
  { type: "string", words: [""] },
  ...["list", "set", "hash"].map((type) => ({ type, words })),
  { type: "zset", members: [-Infinity, 0.1, 1e300].map((score, i) => ({ member: words[i], score })) },
  { type: "stream", entries, lastId: entries[2].id, deletedIdMax: ID_MIN, entriesAdded: 3n, groups },
];

test("the checksum of the standard input is the published one", () => {
  expect(new Crc64().add(Buffer.from("123456789")).value).toBe(0xe9c6d914c4b8d9can);
});

test.each(PARTS)("a $type is read as it was written, whole and in parts", (part) => {
  const payload = encodePayload(part);
  expect([isIntact(payload), isIntact(payload.with(1, payload[1] ^ 1))]).toEqual([true, false]);
  expect([...readPayload(payload, 1e6, Infinity)]).toEqual([part]);
  const items = (one) => one.words ?? one.members ?? one.entries;
  expect([...readPayload(payload, 1e6, 1)].flatMap(items)).toEqual(items(part));
});

test("the groups in a stream of Redis 6 get their count of reads where the position tells it", () => {
  const three = [2, 3, 4].map((ms) => ({ id: streamId(ms, 0), words: ["a", "b"] }));
  const newer = encodePayload({ ...PARTS[5], entries: three, lastId: three[2].id, groups: [] });
  // Type 15 has no counters between the last id and the groups. A group is its name, its id and two empty lists.
  const positions = [1, 2, 3, 4].flatMap((ms) => [1, 96 + ms, ms, 0, 0, 0]);
  const older = Uint8Array.of(15, ...newer.subarray(1, -16), 4, ...positions, ...newer.subarray(-10));
  const [stream] = readPayload(older, 1e6, Infinity);
  expect(stream.groups.map(({ position }) => position.entriesRead)).toEqual([0n, 1n, -1n, 3n]);
});

test(`changed and cut values of every type end in an error that has an offset, seed ${SEED}`, () => {
  const random = new Random(SEED);
  // The stream has a listpack, which other types then take for theirs.
  const payloads = PARTS.map(encodePayload).map((payload) => payload.filter((byte, i) => byte !== 119 || i < 99));
  let refusedCount = 0;
  for (let i = 0; i < scaled(5000); i++) {
    const whole = random.chance(0.5) ? encodePayload(PARTS[5]) : random.pick(payloads);
    const changed = whole.slice(random.pick([0, 0, 0, 18]), random.chance(0.2) ? 30 + random.below(99) : undefined);
    changed[0] = random.chance(0.5) ? whole[0] : random.below(27);
    for (let left = random.below(4); left > 0; left--)
      changed[random.below(Math.min(80, changed.length + 1))] = random.below(256);
    try {
      if (changed.length > 10) Array.from(readPayload(changed, 1e6, 1000));
    } catch (cause) {
      expect(`${cause.code} ${cause.message}`).toMatch(/^(CORRUPTION|TOO_LARGE|NEWER_FORMAT) .*at offset \d+/);
      refusedCount += 1;
    }
  }
  expect(refusedCount).toBeGreaterThan(scaled(2500));
});

/** The short paths of a commit read and write the same bytes as the general ones. */
import { expect, test } from "bun:test";
import { caught, EnvelopeError } from "../../../src/core/errors.ts";
import { Random } from "../../../src/core/random.ts";
import { bytesIn, CommandType } from "../../../src/record/command-format.ts";
import {
  decodeLock,
  encodeDecision,
  encodeFinish,
  encodeLock,
  lockPlaces,
  stampIn,
} from "../../../src/record/system/commit-format.ts";
import { PutLists, writePlaces } from "../../../src/record/system/commit-lists-format.ts";

const HEAD = { sequence: 3, stream: 4, part: 1, home: 2, leaseMs: 5, waitPolicy: 2 };

const bytesOf = (random: Random): Uint8Array => Uint8Array.from({ length: random.below(40) }, () => random.below(256));
const some = <Item>(random: Random, make: (place: number) => Item): Item[] =>
  Array.from({ length: random.below(4) }, (_, place) => make(place));

test.each([1, 2])("the places of a lock are its keys and writes, also after damage, seed %d", (seed) => {
  const random = new Random(seed);
  for (let round = 0; round < 500; round++) {
    const encoded = encodeLock({
      ...HEAD,
      keys: some(random, () => ({
        ...{
          bucket: 20,
          key: bytesOf(random),
          isExclusive: random.chance(0.5),
          wanted: random.below(8),
          addedBytes: 9,
        },
        ...{ mark: random.pick([null, 7n]), schemaRevision: random.pick([undefined, 2]) },
      })),
      ranges: some(random, () => ({ bucket: 20, low: bytesOf(random), high: null, count: 1 })),
      staged: some(random, (position) => ({
        position,
        cause: 1,
        expiryMs: 2 ** 41,
        value: random.pick([null, bytesOf(random)]),
      })),
    });
    if (round % 2 === 1) encoded[random.below(encoded.length)] = random.below(256);
    const [lock, places] = [caught(() => decodeLock(encoded)), caught(() => lockPlaces(encoded))];
    expect(places instanceof EnvelopeError).toBe(lock instanceof EnvelopeError);
    if (lock instanceof EnvelopeError || places instanceof EnvelopeError) continue;
    expect([places.part, places.rangeCount]).toEqual([lock.part, lock.ranges.length]);
    expect(places.keys.map((one) => [one.bucket, one.wanted, bytesIn(one)])).toEqual(
      lock.keys.map((one) => [one.bucket, one.wanted, one.key]),
    );
    expect(writePlaces(places.staged).map((one) => ({ ...one, value: one.value && bytesIn(one.value) }))).toEqual(
      lock.staged.map((one) => ({ stampsBack: 0, ...one })),
    );
  }
});

test("packed puts are encoded like other keys and writes", () => {
  const bytes = Uint8Array.from({ length: 100 }, (_, i) => i);
  const words = { bytes, starts: [0, 2, 9, 60, 63], ends: [0, 5, 50, 61, 63], count: 5 };
  const word = (at: number): Uint8Array => bytes.subarray(words.starts[at], words.ends[at]);
  const lists = new PutLists();
  lists.begin(20);
  for (const at of [1, 3]) lists.add(words, at, at * 2 ** 40);
  const packed = lists.take();
  const keys = [1, 3].map((at) => {
    return {
      bucket: 20,
      key: word(at),
      isExclusive: true,
      wanted: 0,
      addedBytes: word(at).length + word(at + 1).length,
      mark: null,
    };
  });
  const writes = [1, 3].map((at, position) => ({
    position,
    cause: CommandType.put,
    expiryMs: at * 2 ** 40,
    value: word(at + 1),
  }));
  const lock = { ...HEAD, keys: [], ranges: [], staged: [] };
  expect(encodeLock(lock, packed.keys)).toEqual(encodeLock({ ...lock, keys }));
  const finish = { sequence: 3, stamp: { high: 6, low: 7 } };
  expect(encodeFinish({ ...finish, writes: packed.writes })).toEqual(encodeFinish({ ...finish, writes }));
});

test("the stamp of a step is read without its writes", () => {
  const stamp = { high: 6, low: 7 };
  expect(stampIn(encodeFinish({ sequence: 3, stamp, writes: [] }))).toEqual(stamp);
  expect(stampIn(encodeFinish({ sequence: 3, stamp: null, writes: [] }))).toBeNull();
  expect(stampIn(encodeDecision({ sequence: 3, stream: 4, stamp, parts: [] }, null))).toEqual(stamp);
});

/**
 * The files of LevelDB, LMDB and Redis, and the collections of an export. Checksums are computed after the mutation, or the decoders behind them would never be
 * reached.
 */

import { CollectionAssembler } from "../../../src/cli/export/collection-commands.ts";
import { entryOfRow } from "../../../src/cli/export/export-format.ts";
import {
  checksumOf,
  expandSnappy,
  logVersions,
  readManifest,
  tableVersions,
} from "../../../src/cli/import/sources/leveldb-format.ts";
import { leavesOf, readSnapshot } from "../../../src/cli/import/sources/lmdb-format.ts";
import { RdbReader } from "../../../src/cli/import/sources/rdb-format.ts";
import { readerOf, type SourceFile } from "../../../src/cli/import/sources/source-file.ts";
import { bytesOfString, concatBytes, EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { invalidArgument } from "../../../src/core/errors.ts";
import type { Random } from "../../../src/core/random.ts";
import { streamId } from "../../../src/record/collections/stream-format.ts";
import { encodePayload } from "../../../src/record/rdb/value-format.ts";
import { moduleValue, saved, tree } from "../../cli/import/redis-samples.ts";
import { chanceBytes } from "../mutation.ts";
import { type FuzzTarget, nearly } from "../target.ts";

/** These readers return a problem as a text, and the campaign counts only a thrown one as a refusal. */
function entryCount(found: readonly unknown[]): number {
  const problem = found.find((one) => typeof one === "string");
  if (problem !== undefined) throw invalidArgument(problem);
  return found.length;
}

const REFUSALS = ["CORRUPTION", "INVALID_ARGUMENT"] as const;
const PAGE_BYTES = 256;

function fileOf(bytes: Uint8Array): SourceFile {
  return { path: "input", size: () => bytes.length, read: (offset, count) => bytes.subarray(offset, offset + count) };
}

const join = (...parts: (Uint8Array | number[])[]) => concatBytes(parts.map((part) => Uint8Array.from(part)));
const fixed = (value: number, byteCount: number) =>
  Array.from({ length: byteCount }, (_, i) => Math.floor(value / 256 ** i) & 255);
const varint = (value: number): number[] => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)]);
const slice = (bytes: Uint8Array) => join(varint(bytes.length), bytes);
const some = (random: Random) => chanceBytes(random.between(1, 20), random);
const storedKey = (random: Random) => join(some(random), [random.below(2)], fixed(random.u32(), 7));

function logOf(record: Uint8Array): Uint8Array {
  return join(fixed(checksumOf(join([1], record)), 4), fixed(record.length, 2), [1], record);
}

/** Mutates either the content, or the file around it. */
function framed(content: (random: Random) => Uint8Array, frame: (bytes: Uint8Array) => Uint8Array) {
  return (random: Random) =>
    random.chance(0.6) ? frame(nearly(content, random)) : nearly((again) => frame(content(again)), random);
}

function tableOf(block: Uint8Array): Uint8Array {
  const stored = (bytes: Uint8Array) => join(bytes, [0], fixed(checksumOf(join(bytes, [0])), 4));
  const place = join([0], varint(block.length));
  const index = join([0, 9, place.length, 255, 1], fixed(0, 7), place, fixed(0, 4), fixed(1, 4));
  const places = join(place, varint(block.length + 5), varint(index.length));
  const magic = Uint8Array.fromHex("57fb808b247547db");
  return join(stored(block), stored(index), places, fixed(0, 40 - places.length), magic);
}

/** A branch over two leaves, with a plain value, one on its own page, and several values of one key. */
function lmdbOf(random: Random): Uint8Array {
  const version = random.between(1, 2);
  const headerBytes = 8 + 8 * version;
  const base = version === 1 ? 0 : headerBytes;
  const header = (number: number, flags: number, count: number) =>
    join(fixed(number, headerBytes - 8), [0, 0, flags, 0], fixed(headerBytes - base + 2 * count, 2), [0, 0]);
  const node = (size: number, flags: number, key: string, data: Uint8Array = EMPTY_BYTES) =>
    join(fixed(size, 4), fixed(flags, 2), fixed(key.length, 2), utf8(key), data, fixed(0, data.length % 2));
  const page = (number: number, flags: number, ...nodes: Uint8Array[]) => {
    const offsets = nodes.map((_, i) => headerBytes - base + 2 * nodes.length + join(...nodes.slice(0, i)).length);
    return join(header(number, flags, nodes.length), ...offsets.map((offset) => fixed(offset, 2)), ...nodes);
  };
  const mark = join(Uint8Array.fromHex("dec0efbe"), fixed(version, 20), fixed(PAGE_BYTES, 48));
  const meta = (number: number) =>
    join(header(number, 8, 0), mark, fixed(0, 6), fixed(2, 26), fixed(4, 8), fixed(2, 16), fixed(number, 8));
  const value = some(random);
  const several = page(0, 0x42, node(0, 0, "v1"), node(0, 0, "v2"));
  const pages = [
    meta(0),
    meta(1),
    page(2, 1, node(3, 0, ""), node(4, 0, "cc")),
    page(3, 2, node(value.length, 0, "aa", value), node(200, 1, "bb", join(fixed(5, 8)))),
    page(4, 2, node(several.length, 4, "cc", several)),
    header(5, 4, 0),
  ];
  const file = new Uint8Array(PAGE_BYTES * pages.length);
  for (const [i, one] of pages.entries()) file.set(one, i * PAGE_BYTES);
  return file;
}

function rdbOf(random: Random): Uint8Array {
  const id = streamId(1, random.below(9));
  const pending = [{ id, consumer: "c", timeMs: 1, count: 1n }];
  const groups = [
    { name: "g", position: { lastId: id, entriesRead: 1n }, consumers: [{ name: "c", seenMs: 1 }], pending },
  ];
  const values = [
    { type: "string", words: ["v"] },
    { type: "hash", words: ["a", "b"] },
    { type: "zset", members: [{ member: "a", score: 1 }] },
    { type: "stream", entries: [{ id, words: ["a", "b"] }], lastId: id, deletedIdMax: id, entriesAdded: 1n, groups },
  ].map(encodePayload);
  const keys = values.map((payload) =>
    join([252], fixed(7, 8), [payload[0]], slice(some(random)), payload.subarray(1, -10)),
  );
  const others = [
    250, 1, 97, 0xc0, 64, 254, 1, 251, 4, 4, 244, 1, 2, 3, 243, 1, 97, 1, 0, 9, 7, 1, 109, 9, 2, 1, 5, 1, 97, 0,
  ];
  const documents = [moduleValue(0, tree({ a: [1n, 0.5, "b", true, null] })), moduleValue(3, saved("[1]"))];
  const more = bytesOfString(`\xf5\x02#!${documents.map((value) => `\x07\x01d${value}`).join("")}`);
  return join(utf8("REDIS0011"), others, more, ...keys, [255], fixed(0, 8));
}

const STREAM_ROW =
  '{"type":"stream","members":[["1-0",["a",{"base64":"/w=="}]]],"lastId":"2-0","entriesAdded":2,"groups":[{"name":"g",' +
  '"lastId":"1-0","entriesRead":-1,"consumers":[{"name":"c","seenMs":1}],"pending":[{"id":"1-0","consumer":"c","timeMs":1,"count":1}]}]}';
const COMMANDS =
  "DEL z\nZADD z 1 a\nPERSIST z\nDEL s\nXADD s 1-0 a b\nXSETID s 2-0 ENTRIESADDED 2 MAXDELETEDID 0-0\n" +
  "XGROUP CREATE s g 1-0 ENTRIESREAD 1\nXCLAIM s g c 0 1-0 TIME 1 RETRYCOUNT 1 JUSTID FORCE\nPEXPIREAT s 9";

// The first block reserves 4 GiB of addresses for WebAssembly, which must not count as the growth by an input.
expandSnappy(readerOf(join([1, 0, 7]), fileOf(EMPTY_BYTES), 0));

export const IMPORT_SOURCES: readonly FuzzTarget[] = [
  {
    name: "rdb-file",
    refusals: ["CORRUPTION", "NEWER_FORMAT", "TOO_LARGE"],
    make: (random) => nearly(rdbOf, random),
    take: (input) => {
      const reader = new RdbReader(fileOf(input), "input");
      const sizes = Array.from(reader.keys(), ({ value }) => [...value].length);
      return sizes.length + [...reader.checkEnd()].length;
    },
  },
  {
    name: "export-collection-row",
    refusals: ["INVALID_ARGUMENT"],
    make: (random) => nearly(() => utf8(STREAM_ROW), random),
    take: (input) =>
      entryCount([entryOfRow({ key: "k", value: Buffer.from(input).toString(), encoding: "collection" })]),
  },
  {
    name: "export-collection-commands",
    refusals: ["INVALID_ARGUMENT"],
    make: (random) => nearly(() => utf8(COMMANDS), random),
    take: (input) => {
      const [reader, lines] = [new CollectionAssembler(), Buffer.from(input).toString().split("\n")];
      const taken = lines.map((line) => reader.take(line.split(" ").map((word) => utf8(word))));
      return entryCount(taken.flatMap((entries) => entries ?? ["A command is out of its place."]));
    },
  },
  {
    name: "snappy",
    refusals: REFUSALS,
    make: (random) =>
      nearly(
        () => join([3 + 4 + 9 + 5, 2 << 2, 1, 2, 3], [1, 3], [(8 << 2) | 2, 1, 0], [(4 << 2) | 3, 7, 0, 0, 0]),
        random,
      ),
    take: (input) => expandSnappy(readerOf(input, fileOf(input), 0)).length,
  },
  {
    name: "leveldb-log",
    refusals: REFUSALS,
    make: framed(
      (random) =>
        join(fixed(7, 8), fixed(2, 4), [1], slice(some(random)), slice(some(random)), [0], slice(some(random))),
      logOf,
    ),
    take: (input) => [...logVersions(fileOf(input))].length,
  },
  {
    name: "leveldb-manifest",
    refusals: REFUSALS,
    make: framed(
      (random) => join([2, 3, 9, 0, 6, 0, 4, 7, 1, 5, 99], slice(storedKey(random)), slice(storedKey(random))),
      logOf,
    ),
    take: (input) => readManifest(fileOf(input)).tables.length,
  },
  {
    name: "leveldb-table",
    refusals: REFUSALS,
    make: framed((random) => {
      const entries = [0, 1, 1].map((shared) => {
        const [key, value] = [storedKey(random), some(random)];
        return join([shared, key.length, value.length], key, value);
      });
      return join(...entries, fixed(0, 4), fixed(1, 4));
    }, tableOf),
    take: (input) => [...tableVersions(fileOf(input), input.length, EMPTY_BYTES)].length,
  },
  {
    name: "lmdb",
    refusals: REFUSALS,
    make: (random) => {
      const file = lmdbOf(random);
      if (random.chance(0.2)) return nearly(() => file, random);
      // Changes in place keep the pages where they are.
      for (let left = random.below(4); left > 0; left--) {
        file[PAGE_BYTES * random.below(6) + random.below(random.chance(0.7) ? 64 : 160)] =
          random.below(256) >> random.below(8);
      }
      return file;
    },
    take: (input) => {
      const snapshot = readSnapshot(fileOf(input));
      return Array.from(leavesOf(snapshot, snapshot.main), (leaf) => leaf.value()).length;
    },
  },
];

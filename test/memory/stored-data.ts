/**
 * The data of the examples, in two shapes: 30 values of 70 KB, and 10,000 short ones. A bucket of either shape has:
 *
 *   doc:000000 …             a JSON document for each value, with the index `docs`
 *   hash, list, set, zset    all values. The scores are also places, which lie close together.
 *   stream                   all values, pending in the group `readers`
 *   long                     a JSON document as long as all values, only in the wide shape
 *
 * The buckets `spread` and `quorum` have the strings of the wide shape, and `ledger` has them as records.
 * The bucket `queues` has a queue for each shape, with a page of its values as jobs and then the job `long`.
 * Its queue `failed` has four failed jobs with that long value.
 */
import type { Argument } from "../../src/cli/resp/request.ts";

const WIDE_COUNT = 30;
const MANY_COUNT = 10_000;
/** The ports and the pool treat values above 64 KiB as long. */
const WIDE_BYTES = 70_000;
export const DATA_BYTES = WIDE_COUNT * WIDE_BYTES;
export const JOB_BUCKET = "queues";
export const LONG: Uint8Array = Buffer.from(JSON.stringify({ n: 1, text: "".padEnd(DATA_BYTES, "a long value ") }));
export const SCRIPT = "return redis.call('lrange', KEYS[1], 0, -1)";
const LIBRARY = `#!lua name=l
redis.register_function{function_name='f', flags={'no-writes'}, callback=function(KEYS) ${SCRIPT} end}`;
const WRITTEN_AT_ONCE = 5_000;

export interface Shape {
  readonly bucket: string;
  readonly keys: readonly string[];
  readonly names: readonly string[];
  readonly values: readonly string[];
  /** The token of a watch from before the documents were stored. */
  since: string;
}

function shapeOf(bucket: string, count: number, valueBytes: number): Shape {
  const names = Array.from({ length: count }, (_, i) => String(i).padStart(6, "0"));
  const values = names.map((name) => name.padEnd(valueBytes, " value"));
  return { bucket, names, values, keys: names.map((name) => `doc:${name}`), since: "" };
}

export const WIDE: Shape = shapeOf("wide", WIDE_COUNT, WIDE_BYTES);
export const MANY: Shape = shapeOf("many", MANY_COUNT, 12);

type Words = (shape: Shape, i: number) => Argument[];

const documentOf = ({ values }: Shape, i: number): string => JSON.stringify({ n: i, v: [i, 0], text: values[i] });

/** The words with a dollar sign that stand for some arguments for each value. */
export const LISTS: Readonly<Record<string, Words>> = {
  $keys: ({ keys }, i) => [keys[i]],
  $names: ({ names }, i) => [names[i]],
  $values: ({ values }, i) => [values[i]],
  $ids: (_, i) => [`${i + 1}-0`],
  $fields: ({ names, values }, i) => [names[i], values[i]],
  $scores: ({ values }, i) => [String(i), values[i]],
  $places: ({ values }, i) => [String(i / 10_000), "0", values[i]],
  $copies: ({ names }, i) => [`copy:${names[i]}`],
  $pairs: ({ names, values }, i) => [`copy:${names[i]}`, values[i]],
};

/** The arguments for a word of an example, unless they depend on a node. */
export function argumentsFor(word: string, shape: Shape): Argument[] {
  if (word in LISTS) return shape.names.flatMap((_, i) => LISTS[word](shape, i));
  if (word === "$long") return [LONG];
  if (word === "$script") return [SCRIPT];
  if (word === "$library") return [LIBRARY];
  if (word === "$range") return ["@v:[VECTOR_RANGE inf $v]", "PARAMS", "2", "v", new Uint8Array(8)];
  if (word === "$short") return ["ab".repeat(500)];
  const texts = { $name: shape.names[0], $value: shape.values[0], $count: shape.names.length, $bucket: shape.bucket };
  return [word.replace(/\$[a-z]+/, (name) => texts[name])];
}

/** One command for each part of the values. */
function inParts(shape: Shape, head: readonly string[], words: Words): Argument[][] {
  return Array.from({ length: Math.ceil(shape.names.length / WRITTEN_AT_ONCE) }, (_, part) => {
    const first = part * WRITTEN_AT_ONCE;
    return [...head, ...shape.names.slice(first, first + WRITTEN_AT_ONCE).flatMap((_, i) => words(shape, first + i))];
  });
}

export function storingStrings(shape: Shape): Argument[][] {
  return inParts(shape, ["MSET"], ({ keys }, i) => [keys[i], documentOf(shape, i)]);
}

export function storingCollections(shape: Shape): Argument[][] {
  const addEntries = "for i = 1, #ARGV, 2 do redis.call('xadd', 'stream', ARGV[i], 'f', ARGV[i + 1]) end";
  return [
    ...inParts(shape, ["HSET", "hash"], LISTS.$fields),
    ...inParts(shape, ["RPUSH", "list"], LISTS.$values),
    ...inParts(shape, ["SADD", "set"], LISTS.$values),
    ...inParts(shape, ["ZADD", "zset"], LISTS.$scores),
    ...inParts(shape, ["EVAL", addEntries, "0"], ({ values }, i) => [`${i + 1}-0`, values[i]]),
    "XGROUP CREATE stream readers 0".split(" "),
    "XREADGROUP GROUP readers ann STREAMS stream >".split(" "),
  ];
}

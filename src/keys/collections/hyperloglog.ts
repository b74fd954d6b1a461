/**
 * HyperLogLog: estimates the number of distinct elements with a standard error of 0.81 %. A sketch is a string in
 * Redis's format, and hash and estimator are Redis's too, so both give the same counts. Any thread.
 */
import { bytesOfString } from "../../core/bytes/bytes.ts";
import { I64_MIN } from "../../core/text/integer.ts";
import {
  cachedCount,
  decodeRegisters,
  denseRegister,
  encodeSketch,
  INDEX_BITS,
  isDense,
  isSketch,
  REGISTER_COUNT,
} from "../../record/collections/hyperloglog-format.ts";
import { OK_REPLY, type Reply } from "../../record/collections/reply-format.ts";
import { type Args, type CollectionCommand, refusal } from "./command.ts";
import type { Keyspace } from "./keyspace.ts";

const HASH_SEED = 0xadc83b19n;
/** The bits of a hash that do not choose the register. */
const RUN_BITS = 64 - INDEX_BITS;
const ALPHA = 1 / (2 * Math.LN2);

// biome-ignore format: a table
export const HYPERLOGLOG_COMMANDS: readonly CollectionCommand[] = [
  { number: 170, syntax: "pfadd <key> [<element> ...]", arity: -2, summary: "Adds elements to a HyperLogLog",
    flags: "write denyoom fast @hyperloglog", docs: "hyperloglog 2.8.9 O(1)", keySpecs: "RW insert", growth: "unknown",
    run: add },
  { number: 171, syntax: "pfcount <key> [<key> ...]", arity: -2, summary: "Estimates the number of distinct elements",
    flags: "readonly @hyperloglog", docs: "hyperloglog 2.8.9 O(1)", keys: [1, -1, 1], run: count,
    keySpecs: "RW access (RW because it may change the internal representation of the key, and propagate to replicas)" },
  { number: 172, syntax: "pfmerge <destination> [<source> ...]", arity: -2, summary: "Adds HyperLogLogs to another",
    flags: "write denyoom @hyperloglog", docs: "hyperloglog 2.8.9 O(N)", keys: [1, -1, 1], target: 1,
    keySpecs: "RW access insert; RO access", run: merge },
];

function sketchOf(keys: Keyspace, key: string): Uint8Array | null {
  const sketch = keys.string(key);
  if (sketch !== null && !isSketch(sketch)) throw refusal("Key is not a valid HyperLogLog string value.", "WRONGTYPE");
  return sketch;
}

/** The greatest value of each register in the sketches of these keys. */
function registersOf(keys: Keyspace, names: Args): Uint8Array {
  const registers = new Uint8Array(REGISTER_COUNT);
  for (const name of new Set(names)) {
    const sketch = sketchOf(keys, name);
    if (sketch !== null && !decodeRegisters(sketch, registers))
      throw refusal("INVALIDOBJ Corrupted HLL object detected");
  }
  return registers;
}

/** The register of an element, and its value there: the position of the lowest set bit among the other bits. */
function placeOf(element: string): readonly [index: number, value: number] {
  const hash = Bun.hash.murmur64v2(bytesOfString(element), HASH_SEED);
  let value = 1;
  for (let rest = Number(hash >> BigInt(INDEX_BITS)); rest % 2 === 0 && value <= RUN_BITS; rest /= 2) value += 1;
  return [Number(BigInt.asUintN(INDEX_BITS, hash)), value];
}

function add(keys: Keyspace, args: Args): number {
  const key = args[1]!;
  const sketch = sketchOf(keys, key);
  if (sketch !== null && args.length === 2) return 0;
  const places = args.slice(2).map(placeOf);
  // Most elements change nothing in a full sketch.
  if (sketch !== null && isDense(sketch) && places.every(([index, value]) => value <= denseRegister(sketch, index)))
    return 0;
  const registers = registersOf(keys, [key]);
  if (sketch !== null && places.every(([index, value]) => value <= registers[index]!)) return 0;
  for (const [index, value] of places) registers[index] = Math.max(registers[index]!, value);
  keys.setString(key, encodeSketch(registers, sketch !== null && isDense(sketch)));
  keys.notify(key, "pfadd");
  return 1;
}

function merge(keys: Keyspace, args: Args): Reply {
  const names = args.slice(1);
  const registers = registersOf(keys, names);
  const hasDense = names.some((name) => isDense(sketchOf(keys, name) ?? new Uint8Array()));
  keys.setString(args[1]!, encodeSketch(registers, hasDense));
  keys.notify(args[1]!, "pfadd");
  return OK_REPLY;
}

/** Redis stores the count in the sketch. A read cannot, but it uses a count that a sketch from Redis has. */
function count(keys: Keyspace, args: Args): Reply {
  const sketch = args.length === 2 ? sketchOf(keys, args[1]!) : null;
  return (sketch && cachedCount(sketch)) ?? estimate(registersOf(keys, args.slice(1)));
}

/** Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017, algorithm 6. */
function estimate(registers: Uint8Array): bigint {
  const histogram = new Uint16Array(64);
  for (let index = 0; index < REGISTER_COUNT; index++) histogram[registers[index]!]! += 1;
  let sum = REGISTER_COUNT * tau(1 - histogram[RUN_BITS + 1]! / REGISTER_COUNT);
  for (let value = RUN_BITS; value >= 1; value--) sum = (sum + histogram[value]!) / 2;
  sum += REGISTER_COUNT * sigma(histogram[0]! / REGISTER_COUNT);
  const distinct = Math.round((ALPHA * REGISTER_COUNT * REGISTER_COUNT) / sum);
  // Only a sketch that was not built from hashes exceeds an i64. Redis answers the same.
  return distinct < 2 ** 63 ? BigInt(distinct) : I64_MIN;
}

/** The correction for the share of empty registers: x + Σ x^(2^k) · 2^(k−1). */
function sigma(share: number): number {
  if (share === 1) return Infinity;
  for (let sum = share, power = share * share, weight = 1; ; power *= power, weight *= 2) {
    if (sum + power * weight === sum) return sum;
    sum += power * weight;
  }
}

/** The correction for the share of registers that are not full: (1 − x − Σ (1 − x^(2^−k))² · 2^−k) / 3. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0;
  for (let sum = 1 - share, root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight;
    if (next === sum) return sum / 3;
    sum = next;
  }
}

/** The process of one embedded store: fills it and runs timed loads. A read that does not find its data fails the run. */
import { Random } from "../../src/core/random.ts";
import { offer } from "../support/remote.ts";
import { type Pair, STORES, type Store, type StoreName } from "./stores.ts";
import { type MixName, randomValue, Workload } from "./workload.ts";

export interface StoreData {
  readonly keys: number;
  readonly valueBytes: number;
  readonly isSynced: boolean;
  readonly isFlushed: boolean;
}

type StoreSetup = StoreData & { readonly name: StoreName; readonly path: string };

export type StoreLoad =
  | { readonly type: "put" }
  | { readonly type: "batch"; readonly operation: "update" | "insert" }
  | { readonly type: "get" | "scan"; readonly isAwaited: boolean }
  | { readonly type: "ycsb"; readonly mix: MixName; readonly callers: number };

const KEY_BYTES = 16;
const BATCH = 100;
const FILL_BYTES = 8_000_000;
const SCAN = 100;
const VALUE_COUNT = 64;
const DRAWS_PER_KEY = 3;

const random = new Random(2);
const keyBuffer = Buffer.from("user:key00000000");
let store: Store;
let workload: Workload;
let keys: string[];
/**
 * Uniformly drawn keys, as strings that lie in memory in the order of their use. Fetching a random one of `keys` waits for memory
 * three times, as long as a whole read of the quickest store.
 */
let drawnKeys: string[] | undefined;
let drawnCount = 0;
let values: Uint8Array[];
/** A scan from a later key may reach the end of the data. */
let lastFullScan: string;

function makeData(given: StoreData): void {
  workload = new Workload(given.keys);
  keys = Array.from({ length: given.keys }, (_, number) => newKey(number));
  values = Array.from({ length: VALUE_COUNT }, () => randomValue(given.valueBytes, random));
  lastFullScan = keys.toSorted().at(-SCAN)!;
}

async function open(given: StoreSetup): Promise<void> {
  store = await STORES[given.name](given.path, given.isSynced, given.valueBytes);
  makeData(given);
  const count = Math.ceil(FILL_BYTES / given.valueBytes);
  for (let i = 0; i < given.keys; i += count) {
    await store.putMany(keys.slice(i, i + count).map((key) => [key, nextValue()]));
  }
  if (given.isFlushed) await store.flush?.();
}

async function close(): Promise<void> {
  await store.close();
}

/** Returns the milliseconds from loading the library to the first value of a filled store. */
async function firstRead(given: StoreSetup): Promise<number> {
  values = [new Uint8Array(given.valueBytes)];
  const startMs = performance.now();
  store = await STORES[given.name](given.path, given.isSynced, given.valueBytes);
  checkValue(await store.get(newKey(given.keys >> 1)));
  return performance.now() - startMs;
}

/** Fills a new store by atomic batches. Returns keys a second. */
async function firstBatches(given: StoreSetup): Promise<number> {
  makeData(given);
  store = await STORES[given.name](given.path, given.isSynced, given.valueBytes);
  const write = store.putAtomically ?? store.putMany;
  const startMs = performance.now();
  for (let i = 0; i < keys.length; i += BATCH) await write(keys.slice(i, i + BATCH).map((key) => [key, nextValue()]));
  return (keys.length * 1000) / (performance.now() - startMs);
}

/** Fills a new store, and then scans as many entries as it has. Returns entries a second. */
async function firstScans(given: StoreSetup): Promise<number> {
  await firstBatches(given);
  workload.use("get");
  drawnKeys = Array.from({ length: keys.length / SCAN }, () => newKey(workload.nextKey("read")));
  const startMs = performance.now();
  const entries = await scans(store.awaited ?? store, drawnKeys.length);
  return (entries * 1000) / (performance.now() - startMs);
}

/** Returns operations a second; for batches and plain scans, keys a second. */
async function run({ load, seconds }: { load: StoreLoad; seconds: number }): Promise<number> {
  workload.use(load.type === "ycsb" ? load.mix : "get");
  if (load.type !== "ycsb")
    drawnKeys ??= Array.from({ length: DRAWS_PER_KEY * keys.length }, () => newKey(workload.nextKey("read")));
  const startMs = performance.now();
  const endMs = startMs + seconds * 1000;
  let count = 0;
  const caller = async (): Promise<void> => {
    do {
      const done = await step(load);
      count += done;
    } while (performance.now() < endMs);
  };
  await Promise.all(Array.from({ length: load.type === "ycsb" ? load.callers : 1 }, caller));
  return (count * 1000) / (performance.now() - startMs);
}

/** Some operations between two readings of the clock. Only promises are awaited, so synchronous calls pay for none. */
function step(load: StoreLoad): Promise<number> {
  if (load.type === "batch") return batch(load.operation);
  if (load.type === "ycsb") return mixed(32);
  if (load.type === "put") return puts(16);
  const reader = load.isAwaited ? (store.awaited ?? store) : store;
  return load.type === "get" ? gets(reader, 256) : scans(reader, 8);
}

async function batch(operation: "update" | "insert"): Promise<number> {
  const pairs: Pair[] = [];
  for (let i = 0; i < BATCH; i++)
    pairs.push([operation === "update" ? nextDrawnKey() : keyOf(workload.nextKey(operation)), nextValue()]);
  await store.putMany(pairs);
  return BATCH;
}

/** The caller awaits each put, also a synchronous one. */
async function puts(count: number): Promise<number> {
  const put = store.putAlone ?? store.put;
  for (let i = 0; i < count; i++) await put(nextDrawnKey(), nextValue());
  return count;
}

async function gets(reader: Pick<Store, "get">, count: number): Promise<number> {
  for (let i = 0; i < count; i++) {
    const found = reader.get(nextDrawnKey());
    checkValue(found instanceof Promise ? await found : found);
  }
  return count;
}

async function scans(reader: Pick<Store, "scan">, count: number): Promise<number> {
  let entries = 0;
  for (let i = 0; i < count; i++) {
    const start = nextDrawnKey();
    const length = reader.scan(start, SCAN);
    entries += checkScan(start, SCAN, typeof length === "number" ? length : await length);
  }
  return entries;
}

/** Ends early after a scan or a write, which may take long, so that all callers stop on time. */
async function mixed(count: number): Promise<number> {
  for (let i = 0; i < count; i++) {
    const operation = workload.nextOperation();
    const number = workload.nextKey(operation);
    const key = keyOf(number);
    if (operation === "scan") {
      const limit = 1 + random.below(SCAN);
      const length = store.scan(key, limit);
      checkScan(key, limit, typeof length === "number" ? length : await length);
      return i + 1;
    }
    if (operation === "read" || operation === "modify") {
      const found = store.get(key);
      checkValue(found instanceof Promise ? await found : found);
    }
    if (operation === "read") continue;
    if (operation === "insert") keys[number] = key;
    await store.put(key, nextValue());
    if (operation === "insert") workload.acknowledgeInsert(number);
    return i + 1;
  }
  return count;
}

function checkValue(value: Uint8Array | undefined): void {
  if (value?.length !== values[0]!.length) throw new Error("a read did not find its value");
}

/** Returns the number of entries. */
function checkScan(start: string, limit: number, length: number): number {
  const count = length / (KEY_BYTES + values[0]!.length);
  if (count !== limit && start <= lastFullScan) throw new Error(`a scan found ${count} entries instead of ${limit}`);
  return count;
}

function nextDrawnKey(): string {
  return drawnKeys![drawnCount++ % drawnKeys!.length]!;
}

function keyOf(number: number): string {
  return number < keys.length ? keys[number]! : newKey(number);
}

/** Consecutive numbers give scattered keys, as in YCSB. */
function newKey(number: number): string {
  const hash = Math.imul(number, 0x9e3779b1);
  for (let i = 0; i < 8; i++) keyBuffer[KEY_BYTES - 1 - i] = 97 + ((hash >>> (4 * i)) & 15);
  return keyBuffer.toString("latin1");
}

function nextValue(): Uint8Array {
  return values[random.below(VALUE_COUNT)]!;
}

const functions = { open, run, close, firstRead, firstBatches, firstScans };
export type StoreFunctions = typeof functions;
offer(functions);

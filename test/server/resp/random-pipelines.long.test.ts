/**
 * Random pipelines with expiries, a tracking client, and limits that are reached. Their replies depend on timing, so
 * models judge them instead of a run of their single commands. In simulated time.
 */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { times } from "./counted-node.ts";
import { COMMANDS, KEYS, pipelineOf, SEVERAL, scriptOf } from "./random-pipelines.ts";
import { PLACES, SET_UPS, type SetUp, SetUpCluster } from "./set-ups.ts";

const seeds = (fullCount: number): number[] => times(scaled(fullCount), (i) => [FIRST_SEED + i]);
const placeOf = (seed: number) => PLACES[seed % PLACES.length];

/** By then every short expiry has passed, and every invalidation has arrived. */
const QUIET_MS = 100;

/** In most of these pipelines, only scripts write. A commit merges their writes, and plain reads lie between them. */
function scriptedPipelineOf(random: Random, commands: readonly string[]): string[][] {
  const entries = pipelineOf(random, commands);
  if (random.chance(0.4)) return entries;
  return entries
    .flatMap((entry) => (entry[0] === "MULTI" ? entry.slice(1, -1) : entry))
    .map((command) => [/^(EVAL|M?GET|EXISTS|HLEN|LRANGE) /.test(command) ? command : scriptOf(random, command)]);
}

// ── expiries ──

/** Every reply except that of a plain SET shows whether the key was there. */
// biome-ignore format: a list
const EXPIRING_COMMANDS = [
  "SET s 1 PX 1", "SET s 2 PX 1", "SET s 3 PX 4", "SET s 4 NX", "SET s 5", "PEXPIRE s 1", "PEXPIRE s 7", "PERSIST s",
  "GET s", "GET s", "GET s", "GET s", "EXISTS s", "APPEND s 6", "DEL s",
];
/** It takes several milliseconds of simulated time, in which keys expire. */
const SLOW_SCRIPT = "EVAL for\ti=1,50000\tdo\tend 0";

type Stored = { readonly value: string; readonly expires: boolean } | undefined;

/** Returns the reply, and the key after the command. */
function applied(stored: Stored, [name, , argument, option]: string[]): [string, Stored] {
  const found = stored === undefined ? "0" : "1";
  const appended = (stored?.value ?? "") + argument;
  const outcomes: Record<string, [string, Stored]> = {
    SET: option === "NX" && stored ? ["nil", stored] : ["OK", { value: argument, expires: option === "PX" }],
    PEXPIRE: [found, stored && { ...stored, expires: true }],
    PERSIST: [stored?.expires ? "1" : "0", stored && { ...stored, expires: false }],
    GET: [stored?.value ?? "nil", stored],
    EXISTS: [found, stored],
    APPEND: [`${appended.length}`, { value: appended, expires: stored?.expires === true }],
    DEL: [found, undefined],
  };
  return outcomes[name];
}

/** The words of the commands that an entry of a pipeline runs. */
function callsOf(entry: string[]): string[][] {
  if (entry[0] === SLOW_SCRIPT) return [];
  if (entry[0] === "MULTI") return entry.slice(1, -1).map((command) => command.split(" "));
  const words = entry[0].split(" ");
  if (words[0] !== "EVAL") return [words];
  const calls = words.slice(3 + Number(words[2])).join(" ");
  return (words[1] === SEVERAL ? calls.slice(0, -2).split(" ; ") : [calls]).map((call) => call.split(" "));
}

/** A key with an expiry may vanish before any script or command, but not within one, and it never returns. */
function checkExpiries(setUp: SetUp): void {
  const cluster = new SetUpCluster(setUp);
  cluster.createBucket("b");
  let expiryCount = 0;
  for (const seed of seeds(100)) {
    const random = new Random(seed);
    const peer = cluster.client(placeOf(seed), "b");
    const entries = scriptedPipelineOf(random, EXPIRING_COMMANDS).flatMap((entry) =>
      random.chance(0.08) ? [entry, [SLOW_SCRIPT]] : [entry],
    );
    peer.ask(`DEL ${KEYS.join(" ")}`);
    const replies = peer.pipeline(...entries.flat());
    const model = new Map<string, Stored>();
    const story = [`seed ${seed}`];
    for (const entry of entries) {
      const found = replies.splice(0, entry.length).at(-1);
      const used = new Set<string>();
      const expected = callsOf(entry).map((words, i) => {
        const key = words[1];
        const mayHaveExpired = model.get(key)?.expires === true && !used.has(key);
        const hasExpired = mayHaveExpired && applied(model.get(key), words)[0] !== found.split(" ")[i];
        const [reply, stored] = applied(hasExpired ? undefined : model.get(key), words);
        expiryCount += Number(hasExpired);
        // The time to live of a command in MULTI counts from its arrival, so it may be over when EXEC runs.
        if (entry[0] !== "MULTI" || !/PX|PEXPIRE/.test(words.join())) used.add(key);
        model.set(key, stored);
        return reply;
      });
      story.push(`${entry.join(" ").replace(/EVAL [^ ]{31,}/, "EVAL")}: ${found}`);
      expect(found, story.join("\n")).toBe(expected.join(" ") || "nil");
    }
    cluster.settle(QUIET_MS);
    const lasting = KEYS.map((key) => (model.get(key)?.expires === false ? model.get(key).value : "nil"));
    expect(peer.ask(`MGET ${KEYS.join(" ")}`), story.join("\n")).toBe(lasting.join(" "));
  }
  expect(expiryCount).toBeGreaterThan(0);
}

// ── tracking ──

/** With these, a key often ends as it began, although a read in between has found something else. */
const TRANSIENT_COMMANDS = [
  ["SET s #", "DEL s", "DEL s", "GET s", "GET s"],
  ["SET s #", "SET s # PX 2", "GETDEL s", "RENAME s s", "GET s", "MGET s s"],
  ["RPUSH l #", "LPOP l", "DEL h l", "HSET h 0 #", "HDEL h 0", "LRANGE l 0 -1", "HLEN h"],
];
/** A read, alone or in a script that declares its only key. */
const TRACKED_READ = /^(?:MGET .*|(?:EVAL [^ ]+ 1 \S+ )?(?:GET|HLEN|LRANGE) .*)$/;

/** The reads that a client has cached and that no later message has invalidated, with their replies. */
function cacheOf(entries: string[][], arrived: readonly string[]): Map<string, string> {
  const reads = entries.flatMap((entry) =>
    entry.map((one) => (entry.length === 1 && TRACKED_READ.test(one) ? one : null)),
  );
  const cache = new Map<string, string>();
  for (const line of arrived) {
    if (line.startsWith("> invalidate ")) {
      const keys = line.split(" ").slice(2);
      for (const read of cache.keys())
        if (keys[0] === "nil" || read.split(" ").some((word) => keys.includes(word))) cache.delete(read);
    } else {
      const read = reads.shift();
      if (read !== null && !/^[A-Z]{3,} /.test(line)) cache.set(read, line);
    }
  }
  return cache;
}

/** The tracking client sends a pipeline, and sometimes another client sends one at the same time. */
function checkTracking(setUp: SetUp): void {
  const cluster = new SetUpCluster(setUp);
  cluster.createBucket("b");
  const writers = PLACES.map((place) => cluster.client(place, "b"));
  let cachedCount = 0;
  for (const seed of seeds(150)) {
    const random = new Random(seed);
    const commands = random.pick([COMMANDS, ...TRANSIENT_COMMANDS]);
    const entries = scriptedPipelineOf(random, commands);
    const others = random.chance(0.3) ? pipelineOf(random, commands).flat() : [];
    const writer = random.pick(writers);
    writer.ask(`DEL ${KEYS.join(" ")}`);
    cluster.settle(20);
    const peer = cluster.client(placeOf(seed), "b");
    peer.ask("HELLO 3", "CLIENT TRACKING ON");
    peer.send(...entries.flat());
    if (others.length > 0) writer.pipeline(...others);
    cluster.until(() => peer.arrived.filter((line) => !line.startsWith(">")).length === entries.flat().length);
    cluster.settle(QUIET_MS);
    const cache = cacheOf(entries, peer.arrived);
    const present = new Map([...cache.keys()].map((read) => [read, writer.ask(read)]));
    expect(cache, `seed ${seed}`).toEqual(present);
    cachedCount += cache.size;
    peer.reset();
  }
  expect(cachedCount).toBeGreaterThan(0);
}

// ── limits ──

/** A shard of a spread bucket may hold this multiple of its equal part. */
const SPREAD_SLACK = 1.25;
const VALUE_BYTES_MAX = 40;
const LIMITS = [
  { word: "KEYS", amounts: [16, 48, 96], sizeOf: () => 1 },
  { word: "QUOTA", amounts: [512, 2048], sizeOf: (key, value) => key.length + value.length },
  { word: "MAXMEMORY", amounts: [512, 2048], sizeOf: (key, value) => key.length + value.length },
];

/** Most commands add a key. The others overwrite or delete one. */
function fillingOf(random: Random) {
  const scriptChance = random.pick([0.1, 0.33, 0.9]);
  const deleteChance = random.pick([0, 0.2]);
  return times(random.between(40, 200), (i) => {
    const isDeletion = random.chance(deleteChance);
    const key = `k${isDeletion || random.chance(0.1) ? random.below(i + 1) : i}`;
    const value = isDeletion ? null : "1".repeat(random.between(1, VALUE_BYTES_MAX));
    const plain = isDeletion ? `DEL ${key}` : `SET ${key} ${value}`;
    return [{ key, value, command: random.chance(scriptChance) ? scriptOf(random, plain) : plain }];
  });
}

function shardOf(cluster: SetUpCluster, bucket: string, key: string): number {
  const { running, coordinator } = cluster.running[0];
  return running.tokens.shardOf(coordinator.buckets.ref(bucket), utf8(key), 0, key.length);
}

/** A write is refused only if its shard is or was too full for it, and a full shard does not grow. */
function checkLimits(setUp: SetUp): void {
  const cluster = new SetUpCluster(setUp);
  const limits = LIMITS.filter(({ word }) => !setUp.bucket?.includes(word));
  let refusalCount = 0;
  for (const seed of seeds(30)) {
    const random = new Random(seed);
    const bucket = `b${seed}`;
    const { word, amounts, sizeOf } = random.pick(limits);
    const amount = random.pick(amounts);
    const shardLimit = setUp.isSpread ? (SPREAD_SLACK * amount) / 4 : amount;
    const writes = fillingOf(random);
    cluster.createBucket(bucket, `${word} ${amount}`);
    const peer = cluster.client(placeOf(seed), bucket);
    const replies = peer.pipeline(...writes.map(({ command }) => command));
    const model = new Map<string, string | null>();
    const sizes = [0, 0, 0, 0];
    // If its last count refuses a write, a leader sees deletions only with the next one, up to a second later.
    const peaks = [0, 0, 0, 0];
    const size = (key: string, value: string | null = null): number => (value === null ? 0 : sizeOf(key, value));
    for (const [i, { key, value }] of writes.entries()) {
      const shard = shardOf(cluster, bucket, key);
      const story = `seed ${seed}, ${word} ${amount}: write ${i} got ${replies[i]} at ${sizes[shard]} of ${shardLimit}`;
      if (value !== null && /^(QUOTA|OOM) /.test(replies[i])) {
        expect(peaks[shard] + size(key, value), story).toBeGreaterThan(shardLimit);
        refusalCount += 1;
        continue;
      }
      const growth = size(key, value) - size(key, model.get(key));
      expect(replies[i], story).toBe(value === null ? `${Number(growth < 0)}` : "OK");
      if (growth > 0) expect(sizes[shard], story).toBeLessThan(shardLimit);
      sizes[shard] += growth;
      peaks[shard] = Math.max(peaks[shard], sizes[shard]);
      model.set(key, value);
    }
    const keys = [...new Set(writes.map(({ key }) => key))];
    expect(peer.ask(`MGET ${keys.join(" ")}`), `seed ${seed}`).toBe(
      keys.map((key) => model.get(key) ?? "nil").join(" "),
    );
  }
  expect(refusalCount).toBeGreaterThan(0);
}

describe.each(Object.keys(SET_UPS))("%s", (name) => {
  test("a key that has expired in a random pipeline does not return", () => checkExpiries(SET_UPS[name]));
  test("after a random pipeline, the cache of a tracking client equals the keys", () => checkTracking(SET_UPS[name]));
  test("a random pipeline is refused only where it reaches a limit", () => checkLimits(SET_UPS[name]));
});

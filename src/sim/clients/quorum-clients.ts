/**
 * Clients of two quorum buckets. They put, delete, expire, get and scan at all levels, alone and in pipelines. Every
 * answer is checked at once (quorum-history.ts). A key is used for a few requests, and afterwards is only read or
 * deleted. So no later put hides a loss, or a value that has returned.
 */
import { waiterOf } from "../../cluster/api/request.ts";
import { PURGE_DELAY_MS } from "../../modules/quorum/node/quorum-host.ts";
import { EMPTY_BYTES, text, utf8 } from "../../core/bytes/bytes.ts";
import type { Level } from "../../core/levels.ts";
import { firstStampAt, type Stamp, stampMs, stampNumber } from "../../core/stamp.ts";
import { CommandType } from "../../record/command-format.ts";
import { stampIn } from "../../record/quorum-version-format.ts";
import { type EntriesResult, OK, type Result } from "../../record/result.ts";
import { type Found, type QuorumCall, QuorumHistory, type StoredVersion } from "../checks/quorum-history.ts";
import { atNode, IDLE, readStamped, type Request, VERSIONED, working, write, writing } from "../requests.ts";
import type { SimNode } from "../sim-node.ts";
import type { Pace, Task, Tasks } from "../tasks.ts";
import { QuorumResets } from "./quorum-resets.ts";

export const QUORUM_BUCKETS: readonly string[] = ["quorum0", "quorum1"];
/** The replicas of the second bucket. The first has three. */
const OTHER_REPLICAS = [1, 2, 2, 4, 5];
/** The number of keys of a bucket that are in use at a time. */
const KEYS_IN_USE = 4;
const USES_MAX = 16;
const OLD_KEY_CHANCE = 0.3;
const OLD_DELETE_CHANCE = 0.2;
/** A wait takes 20 ms on average. */
const FOUNDING_WAITS = 26;
const IMPORT_CHANCE = 0.1;
/** The copy of an import's request is late, but does not outlast the purge of a tombstone. */
const COPY_AGE_MS_MAX = 3_600_000;
const PIPELINE_MAX = 6;
const PADDING_BYTES = 3000;
const LIFE_MS_MAX = 500;
const SCAN_ENTRIES_MAX = 8;
// biome-ignore format: a table
const KINDS = [[8, "get"], [6, "put"], [3, "delete"], [1, "expire"]] as const;
// biome-ignore format: a table
const LEVEL_SHARES = [[6, "quorum"], [3, "one"], [1, "local_quorum"], [1, "all"]] as const;

export interface SimBucket {
  readonly name: string;
  readonly replicas: number;
  /** By key. */
  readonly histories: Map<string, QuorumHistory>;
  readonly inUse: { readonly history: QuorumHistory; usesLeft: number }[];
}

export function valueText(value: Uint8Array): string {
  return text(value).trimEnd();
}

function keyName(number: number): string {
  return `k${String(number).padStart(4, "0")}`;
}

export class QuorumClients {
  readonly buckets: readonly SimBucket[];
  readonly #tasks: Tasks;
  readonly #nodes: readonly SimNode[];
  readonly #foundingWaitCount: number;
  #time = 0;

  constructor(tasks: Tasks, nodes: readonly SimNode[], clientCount: number) {
    const { random } = tasks;
    this.#tasks = tasks;
    this.#nodes = nodes;
    this.#foundingWaitCount = random.chance(0.8) ? FOUNDING_WAITS / (tasks.isCrowded ? 2 : 1) : 0;
    this.buckets = [3, random.pick(OTHER_REPLICAS)].map((replicas, place) => ({
      name: QUORUM_BUCKETS[place]!,
      replicas,
      histories: new Map(),
      inUse: [],
    }));
    const pace: Pace = { giveUpMs: 60, delayMs: () => random.fraction() * 40 };
    tasks.start(
      "quorum",
      Array.from({ length: clientCount }, () => this.#work()),
      pace,
    );
    tasks.start("quorum resets", [this.#reset()], pace);
  }

  get callCount(): number {
    return this.buckets
      .flatMap(({ histories }) => [...histories.values()])
      .reduce((sum, { calls }) => sum + calls.filter(({ endedAt }) => endedAt < Infinity).length, 0);
  }

  *#reset(): Task {
    yield* this.#awaitFounding();
    yield* new QuorumResets(this.#tasks, this.#nodes).work();
  }

  *#awaitFounding(): Task {
    // A ring that is made before the catalog has all racks begins with a move, which any absent node holds up.
    for (let i = 0; i < this.#foundingWaitCount; i++) yield IDLE;
  }

  *#work(): Task {
    const { random } = this.#tasks;
    yield* this.#awaitFounding();
    for (const { name, replicas } of this.buckets) {
      // A client may give up before the answer comes, so it looks for the bucket instead.
      const exists = (node: SimNode): boolean => (node.coordinator?.buckets.ref(name).id ?? 0) !== 0;
      while (!this.#tasks.isClosing && !this.#nodes.some(exists))
        yield working((node) => node.buckets.create(name, { consistency: "quorum", replicas }));
    }
    while (!this.#tasks.isClosing) {
      const bucket = this.buckets[random.chance(0.7) ? 0 : 1]!;
      const level = random.weighted<Level>(LEVEL_SHARES);
      const count = random.chance(0.25) ? random.between(2, PIPELINE_MAX) : 1;
      if (random.chance(IMPORT_CHANCE)) yield* this.#import(bucket, level);
      else yield random.chance(0.08) ? this.#scan(bucket, level) : this.#pipeline(bucket, level, count);
    }
  }

  /** A write with the client's own stamp, and after other requests a late copy of it. */
  *#import(bucket: SimBucket, level: Level): Task {
    const [history, kind] = this.#nextRequest(bucket);
    if (kind !== "put" && kind !== "delete") return;
    const call = { ...this.#newCall(kind, level), mayRemove: kind === "delete" };
    const request = this.#requestOf(history, call);
    history.calls.push(call);
    let fixedStamp: Stamp | null = null;
    const send: Request = (node, waiter, tag, ordering) => {
      const isCopy = fixedStamp !== null;
      const now = firstStampAt(node.wallMs());
      fixedStamp ??= { high: now.high, low: now.low + (call.beganAt & 0xffff) };
      if (Math.abs(node.wallMs() - stampMs(fixedStamp)) >= COPY_AGE_MS_MAX) return waiter.resolve(tag, OK);
      node.clients.setQuorumOptions(ordering, { readLevel: level, writeLevel: level, fixedStamp });
      const answered = waiterOf((result) => {
        // After an error the outcome stays unknown, because the copy may still be stored.
        if (result.kind !== "error" && !isCopy) {
          this.#tasks.work["quorum imports"] += 1;
          this.#report(this.#judge(bucket, history, call, result));
        }
        waiter.resolve(tag, result.kind === "error" && result.winningStamp !== undefined ? OK : result);
      });
      request(node, answered, 0, ordering);
    };
    yield send;
    yield this.#pipeline(bucket, level, PIPELINE_MAX);
    yield send;
  }

  #nextRequest({ name, histories, inUse }: SimBucket): [QuorumHistory, QuorumCall["kind"]] {
    const { random } = this.#tasks;
    const old = random.chance(OLD_KEY_CHANCE) ? histories.get(keyName(random.between(0, histories.size))) : undefined;
    if (old !== undefined) return [old, random.chance(OLD_DELETE_CHANCE) ? "delete" : "get"];
    const place = random.below(KEYS_IN_USE);
    if ((inUse[place]?.usesLeft ?? 0) === 0) {
      const history = new QuorumHistory(name, keyName(histories.size));
      histories.set(history.key, history);
      inUse[place] = { history, usesLeft: random.between(1, USES_MAX) };
    }
    inUse[place]!.usesLeft -= 1;
    return [inUse[place]!.history, random.weighted<QuorumCall["kind"]>(KINDS)];
  }

  /** A request begins when the writes before it on the same key have been answered. */
  #pipeline(bucket: SimBucket, level: Level, count: number): Request {
    const { violations } = this.#tasks;
    return (node, waiter, tag, ordering) => {
      node.clients.setQuorumOptions(ordering, { readLevel: level, writeLevel: level, fixedStamp: null });
      const requests = Array.from({ length: count }, () => {
        const [history, kind] = this.#nextRequest(bucket);
        const call = this.#newCall(kind, level);
        history.calls.push(call);
        return { history, call, isAnswered: false };
      });
      for (const [place, one] of requests.entries()) {
        const { history, call } = one;
        const later = requests.slice(place + 1).filter((other) => other.history === history);
        const answered = waiterOf((result) => {
          waiter.judge?.(result);
          const value = result.kind === "stamped" ? valueText(result.value) : undefined;
          if (one.isAnswered || later.some((other) => other.call.value === value))
            violations.push(history.describe(`the ${call.kind} @${call.beganAt} was overtaken, or answered twice`));
          one.isAnswered = true;
          this.#report(this.#judge(bucket, history, call, result));
          if (call.kind !== "get") for (const other of later) other.call.beganAt = ++this.#time;
          if (later.some((other) => other.isAnswered && other.call.stored !== null) && call.kind !== "get")
            violations.push(history.describe(`the ${call.kind} @${call.beganAt} was answered after a later request`));
          if (requests.every(({ isAnswered }) => isAnswered)) waiter.resolve(tag, OK);
        });
        this.#requestOf(history, call)(node, answered, 0, ordering);
      }
    };
  }

  #newCall(kind: QuorumCall["kind"], level: Level): QuorumCall {
    const beganAt = ++this.#time;
    const mayRemove = kind === "delete" || kind === "expire" || (kind === "put" && this.#tasks.random.chance(0.1));
    const value = kind === "put" ? `v${beganAt}` : null;
    const gone = this.#nodes.filter((node) => node.isRetired);
    return { kind, level, value, mayRemove, beganAt, gone, endedAt: Infinity, hasNoEffect: false, stored: null };
  }

  #requestOf({ bucket, key }: QuorumHistory, { kind, value, mayRemove }: QuorumCall): Request {
    const { random } = this.#tasks;
    if (kind === "get") return readStamped(bucket, utf8(key));
    const type = kind === "put" ? CommandType.put : kind === "delete" ? CommandType.delete : CommandType.expire;
    const bytes = utf8(value?.padEnd(random.chance(0.3) ? PADDING_BYTES : 0) ?? "");
    return atNode((node) => {
      const expiryMs = mayRemove && kind !== "delete" ? node.wallMs() + random.between(1, LIFE_MS_MAX) : 0;
      return write(bucket, writing(type, utf8(key), bytes, expiryMs), VERSIONED);
    });
  }

  #judge(bucket: SimBucket, history: QuorumHistory, call: QuorumCall, result: Result): string | null {
    if (result.kind === "error" && result.code === "UNKNOWN_OUTCOME") return null;
    call.endedAt = ++this.#time;
    if (result.kind !== "stamped" && result.kind !== "written") {
      call.hasNoEffect = true;
      // An EXPIRE that answers 0 has found the key absent.
      return result.kind === "error" ? null : history.judgeRead(call, null);
    }
    const stamp = stampNumber({ high: result.stampHigh, low: result.stampLow });
    call.stored = this.#storedAt(bucket, history, stamp, call.gone);
    this.#tasks.work[result.kind === "written" ? "quorum writes" : "quorum reads"] += 1;
    if (result.kind === "written")
      return history.judgeWrite(call, stamp, (old) => this.#isPurged(bucket, history, old));
    return history.judgeRead(call, { value: valueText(result.value), stamp });
  }

  /** A clock that is days ahead takes the cluster's time along, and so ends the tombstones that await their purge. */
  #isPurged(bucket: SimBucket, history: QuorumHistory, stamp: bigint): boolean {
    const hasLeapt = this.#nodes.some(({ aheadMs }) => aheadMs > PURGE_DELAY_MS);
    return hasLeapt && this.#storedAt(bucket, history, stamp, []).holders.length === 0;
  }

  #storedAt(
    { name, replicas }: SimBucket,
    { key }: QuorumHistory,
    stamp: bigint,
    gone: readonly SimNode[],
  ): StoredVersion {
    const present = this.#nodes.filter((node) => !node.isRetired);
    const holders = present.filter((node) => {
      const id = node.coordinator?.buckets.ref(name).id ?? 0;
      const version = id === 0 ? null : node.readLocal((reader) => reader.get(id, utf8(key), null));
      return version !== null && stampNumber(stampIn(version.value)) >= stamp;
    });
    const rings = present.flatMap((node) => node.quorum?.node.ring.current ?? []);
    const layouts = rings.map(({ layout }) => layout);
    const isOrphaned = rings.some(({ layout, buckets }) => {
      const bucket = buckets.values().find((one) => one.name === name);
      return layout.phase === "moving" && bucket?.owners.former[bucket.partitionOf(utf8(key))]?.length === 0;
    });
    const hostCounts = layouts.flatMap(({ hosts, formerHosts }) => [hosts.length, formerHosts.length || Infinity]);
    return {
      stamp,
      holders,
      isOrphaned,
      ownerCount: Math.min(replicas, ...hostCounts),
      lostCount: () => this.#nodes.filter((node) => node.hasLostData && !gone.includes(node)).length,
    };
  }

  /** Reads one page, mostly of the latest keys. A key that the page passes over counts as read and absent. */
  #scan({ name, histories }: SimBucket, level: Level): Request {
    const { random } = this.#tasks;
    return (node, waiter, tag) => {
      const call = this.#newCall("scan", level);
      const isReverse = random.chance(0.5);
      const all = isReverse ? [...histories.values()].reverse() : [...histories.values()];
      const ahead = all.slice(isReverse ? 0 : random.below(all.length + 1));
      const bound = ahead[0] === undefined ? null : { key: utf8(ahead[0].key), isInclusive: true };
      const range = { prefix: EMPTY_BYTES, lower: isReverse ? null : bound, upper: isReverse ? bound : null };
      const limits = { entriesMax: random.between(1, SCAN_ENTRIES_MAX), bytesMax: 4 * PADDING_BYTES };
      const answered = waiterOf((result) => {
        waiter.judge?.(result);
        if (result.kind === "entries") this.#judgePage(call, ahead, result);
        waiter.resolve(tag, OK);
      });
      const ref = node.buckets.ref(name);
      node.keysOf(ref).scan(ref, 0, { ...range, ...limits, isReverse, keysOnly: false, level }, answered, 0);
    };
  }

  #judgePage(call: QuorumCall, ahead: readonly QuorumHistory[], { entries, isCut }: EntriesResult): void {
    const found = new Map<string, Found>(
      entries.map(({ key, value }) => [text(key), { value: valueText(value), stamp: null }]),
    );
    const examinedCount = isCut ? ahead.findLastIndex(({ key }) => found.has(key)) + 1 : ahead.length;
    for (const history of ahead.slice(0, examinedCount))
      this.#report(history.judgeRead(call, found.get(history.key) ?? null));
  }

  #report(violation: string | null): void {
    if (violation !== null) this.#tasks.violations.push(violation);
  }
}

/**
 * The simulator's check that one instant decides about expiry. Holders create keys with a short life and extend it at
 * about the last moment, in every way to write. They never create a key again, so a key that any reader has found
 * absent must stay absent. An extension that has succeeded must also find the key alive in the history just before its
 * own version, and a watch must report no expiry before it.
 *
 * This holds only while all clocks agree, because reads are not logged.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { EMPTY_BYTES, text, utf8 } from "../../core/bytes/bytes.ts";
import { stampNumber, stampOf, stampOfNumber } from "../../core/stamp.ts";
import { CommandType } from "../../record/command-format.ts";
import { OK, type Result } from "../../record/result.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import type { Task, Tasks } from "../tasks.ts";
import {
  atNode,
  type ClientWaiter,
  IDLE,
  outcomeOfWork,
  readAtOnce,
  reading,
  type Request,
  transact,
  transactBulk,
  VERSIONED,
  working,
  write,
  writing,
} from "../requests.ts";

/** No other client of the simulation uses it. */
const BUCKET = { name: "10" };
const HOLDER_COUNT = 3;
const READER_COUNT = 4;
const KEY_COUNT = 3;
const LIFE_MS = { min: 25, max: 100 };
const KEPT_MS = 86_400_000;

export class ExpiringKeys {
  readonly #tasks: Tasks;
  /** The keys that each holder has created last. */
  readonly #held: (readonly Uint8Array[])[] = [];
  /** For each key that was found absent: the kind of request that found it so. */
  readonly #absent = new Map<string, string>();
  #createdCount = 0;

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  tasks(): readonly Task[] {
    const holders = Array.from({ length: HOLDER_COUNT }, (_, holder) => this.#hold(holder));
    return [...holders, ...Array.from({ length: READER_COUNT }, () => this.#read())];
  }

  *#hold(holder: number): Task {
    const settings = { historyMs: KEPT_MS, changesMs: KEPT_MS };
    while ((yield working((node) => node.buckets.alter(BUCKET.name, settings))).kind === "error");
    if (holder === 0) yield (node, waiter) => this.#watch(node, waiter);
    const { random } = this.#tasks;
    while (!this.#tasks.isClosing) {
      const keys = Array.from({ length: KEY_COUNT }, () => utf8(`life/${this.#createdCount++}`));
      const lifeMs = random.between(LIFE_MS.min, LIFE_MS.max);
      if ((yield commit(lifeOf(CommandType.put, keys, lifeMs))).kind === "error") continue;
      this.#held[holder] = keys;
      while (!this.#tasks.isClosing && (yield* this.#extend(keys, lifeMs)));
    }
  }

  /** False once a key has expired. */
  *#extend(keys: readonly Uint8Array[], lifeMs: number): Task<boolean> {
    const { random } = this.#tasks;
    const ofAll = lifeOf(CommandType.expire, keys, lifeMs);
    if (random.chance(0.4)) {
      for (const key of keys) if (!(yield* this.#ask([key], "EXPIRE", expire(key, lifeMs)))) return false;
      return true;
    }
    if (random.chance(0.2)) return yield* this.#ask(keys, "an interactive transaction", interact(ofAll));
    return yield* this.#ask(keys, "a transaction", commit(ofAll));
  }

  *#read(): Task {
    const { random } = this.#tasks;
    while (!this.#tasks.isClosing) {
      const keys = this.#held[random.below(HOLDER_COUNT)];
      if (keys === undefined) {
        yield IDLE;
        continue;
      }
      const key = random.pick(keys);
      const operations = keys.map((one) => reading(one, true));
      const readers: readonly (readonly [readonly Uint8Array[], string, Request])[] = [
        [[key], "GET", readAtOnce(BUCKET.name, key, "linearizable", true)],
        [[key], "a follower", readAtOnce(BUCKET.name, key, "follower", true)],
        [[key], "a snapshot", getAtMoment(key)],
        [keys, "MGET", transact(BUCKET.name, { conditions: [], operations })],
        [keys, "a long MGET", transactBulk(BUCKET.name, operations)],
      ];
      yield* this.#ask(...random.pick(readers));
    }
  }

  /** Checks what a request tells about each of its keys. False if it has found one absent. */
  *#ask(keys: readonly Uint8Array[], how: string, request: Request): Task<boolean> {
    const before = keys.map((key) => this.#absent.get(text(key)));
    const answer = yield request;
    const result = answer.kind === "written" ? answer.result : answer;
    const alive: Uint8Array[] = [];
    let absentCount = 0;
    for (const [i, found] of (result.kind === "results" ? result.results : [result]).entries()) {
      if (found.kind === "error") continue;
      const name = text(keys[i]!);
      if (found.kind === "nil" || (found.kind === "integer" && found.value === 0n)) {
        this.#absent.set(name, how);
        absentCount += 1;
      } else if (before[i] !== undefined)
        this.#tasks.violations.push(`${how} finds ${name}, which had expired for ${before[i]}`);
      else alive.push(keys[i]!);
    }
    if (answer.kind === "written" && alive.length > 0 && this.#tasks.random.chance(0.3)) {
      const justBefore = stampOfNumber(stampNumber(stampOf(answer)) - 1n);
      const past = yield (node, waiter) => node.moments.history(justBefore).get(BUCKET, alive[0]!, true, waiter, 0);
      if (past.kind === "nil")
        this.#tasks.violations.push(`${how} has extended ${text(alive[0]!)}, which had expired in the history`);
    }
    return absentCount === 0;
  }

  /** The watch lasts until its first failure. */
  #watch(node: Coordinator, waiter: ClientWaiter): void {
    const expired = new Set<string>();
    const query = { key: EMPTY_BYTES, isPrefix: true, since: null, withPrevious: false };
    node.changes.watch(node.buckets.ref(BUCKET.name), query, {
      mayLeave: () => true,
      page: (changes) => {
        for (const { type, key } of changes) {
          if (expired.has(text(key))) this.#tasks.violations.push(`a watch shows ${text(key)} after its expiry`);
          if (type === "expire") expired.add(text(key));
        }
      },
      failed: (code, message) => waiter.judge?.({ kind: "error", code, message }),
    });
    waiter.resolve(0, OK);
  }
}

/** Makes a transaction that gives each key this lifetime from the node's present time. */
function lifeOf(type: CommandType, keys: readonly Uint8Array[], lifeMs: number): (node: Coordinator) => Transaction {
  return (node) => {
    const expiryMs = node.wallMs() + lifeMs;
    return { conditions: [], operations: keys.map((key) => writing(type, key, EMPTY_BYTES, expiryMs)) };
  };
}

function commit(make: (node: Coordinator) => Transaction): Request {
  return atNode((node) => transact(BUCKET.name, make(node), VERSIONED));
}

/** The result is that of the operations if the transaction has committed. */
function interact(make: (node: Coordinator) => Transaction): Request {
  return (node, waiter) => {
    const transaction = node.interactive.begin({ timeoutMs: 1_000, owner: "", mayLock: () => true });
    let found: Result = OK;
    transaction.start((started) => waiter.judge?.(started));
    transaction.execute(BUCKET.name, [make(node)], 1 << 20, (groups) => {
      waiter.judge?.(groups);
      found = groups.kind === "results" ? groups.results[0]! : groups;
    });
    transaction.commit(undefined, (outcome) => waiter.resolve(0, outcome.kind === "error" ? outcome : found));
  };
}

function expire(key: Uint8Array, lifeMs: number): Request {
  return atNode((node) =>
    write(BUCKET.name, writing(CommandType.expire, key, EMPTY_BYTES, node.wallMs() + lifeMs), VERSIONED),
  );
}

function getAtMoment(key: Uint8Array): Request {
  return ({ moments }, waiter) =>
    outcomeOfWork(moments.take({ leaseMs: 500 }), (moment) => {
      if ("kind" in moment) waiter.resolve(0, moment);
      else moments.at(moment.stamp).get(BUCKET, key, true, waiter, 0);
    });
}

/**
 * An application whose bucket moves while it works. It writes each key once, so no later write hides what a move has
 * lost. It must hold that
 *
 *   - SCAN, DBSIZE and stale reads find every key that exists, and none that was deleted, also across the switch
 *   - a list keeps its elements, although it is extended, renamed or saved from its expiry between two rounds
 *   - a command of a session that is repeated after the move is not executed again
 *   - the pin of an archive ends with the move
 *   - a FLUSHDB that meets the switch empties the bucket
 */
import { resultOf } from "../cluster/api/request.ts";
import type { Coordinator } from "../cluster/coordinator.ts";
import { EMPTY_BYTES, text, utf8 } from "../core/bytes/bytes.ts";
import { runAll, type Waiting } from "../core/waiting.ts";
import { INCOMPLETE } from "../keys/collections/collection.ts";
import { CommandType } from "../record/command-format.ts";
import { errorResult, integerResult, isError, type PageResult, type Result } from "../record/result.ts";
import { ScanCursors } from "../server/command-api/scan-cursors.ts";
import { scanPage } from "../server/commands/keys/scan.ts";
import { walkKeys } from "../server/scan/key-walk.ts";
import { errorsIn } from "./checks/client-errors.ts";
import { direct, wordsOf } from "./collections/calls.ts";
import {
  atNode,
  i64Bytes,
  IDLE,
  read,
  type Request,
  resolveWith,
  transact,
  working,
  write,
  writing,
} from "./requests.ts";
import { CLOCK_DRIFT_MAX } from "./sim-node.ts";
import { createBucket, type Pace, takeMoment, type Task, type Tasks } from "./tasks.ts";
import { MoveClients } from "./clients/move-clients.ts";

/** The keys with this prefix exist from the start, and only FLUSHDB deletes them. */
const FIXED = "fixed/";
const FIXED_KEYS = Array.from({ length: 12 }, (_, i) => `${FIXED}${i}`);
const WRITER_COUNT = 3;
/** So long that the list has pages. */
const ELEMENTS = Array.from({ length: 5 }, () => "~".repeat(900));
/** This list only grows. */
const JOURNAL = "journal";
const LIST_LIFE_MS = 100;
/** The first page of a scan is short, so that it ends within a shard. */
const SCAN_COUNT = { first: 4, later: 64 };
const SCAN_STEPS_MAX = 40;
/** Enough to reach most nodes directly after a move. */
const LATE_STALE_READS = 4;
const FLUSH_CHANCE = 0.3;
const FLUSH_DELAY_MS_MAX = 20;
const THINK_MS_MAX = 20;
const LEASE_MS = 20_000;
const CURSORS = new WeakMap<Coordinator, ScanCursors>();

/** The application continues in a new bucket after each FLUSHDB, because that may take effect at any later time. */
export function* runMoveWorkloads(tasks: Tasks): Task {
  for (let number = 0; !tasks.isClosing; number++) yield* new MoveWorkload(tasks, `house${number}`).run();
}

class MoveWorkload {
  readonly #tasks: Tasks;
  readonly #name: string;
  readonly #pace: Pace;
  /** Keys whose write was acknowledged and whose deletion has not been sent. */
  readonly #present = new Set(FIXED_KEYS);
  /** Keys that have been through a move and a scan. Others are not deleted, because that would hide their loss. */
  #deletable: string[] = [];
  readonly #deleted = new Set<string>();
  /** The keys that may hold a list of ELEMENTS. */
  readonly #lists = new Set<string>();
  /** The acknowledged elements of the journal. */
  #journalLength = 0;
  #lastNumber = 0;
  #filledMs = 0;
  /** The clients of one move work until this number changes. */
  #shift = 0;
  #mayBeEmptied = false;

  constructor(tasks: Tasks, name: string) {
    this.#tasks = tasks;
    this.#name = name;
    this.#pace = {
      giveUpMs: 300,
      delayMs: (_, previous) => tasks.random.fraction() * THINK_MS_MAX * (isError(previous) ? 3 : 1),
    };
  }

  *run(): Task {
    const tasks = this.#tasks;
    yield* createBucket(this.#name, {});
    if (isError(yield this.#put(FIXED_KEYS))) return;
    this.#filledMs = tasks.nowMs;
    for (let isSpread = tasks.random.chance(0.5); !this.#mayBeEmptied; isSpread = !isSpread) {
      yield* this.#move(isSpread);
      if (tasks.isClosing) return;
    }
  }

  *#move(isSpread: boolean): Task {
    const tasks = this.#tasks;
    const operator = new MoveClients(tasks, [], []);
    const archive = yield* takeMoment({ leaseMs: LEASE_MS, isDurable: true, keepsLater: true });
    const countBefore = yield* this.#moveCount();
    const repeatCommand = yield* this.#sendOnce();
    const steps = [
      ...Array.from({ length: WRITER_COUNT }, () => () => this.#write()),
      ...[() => this.#count(), () => this.#readStale(), () => this.#extendJournal(), () => this.#renameList()],
    ];
    const clients = [...steps.map((step) => this.#repeat(step, this.#shift)), this.#saveList(operator)];
    if (tasks.random.chance(FLUSH_CHANCE)) clients.push(this.#flushAtSwitch(operator));
    tasks.start("moveWorkload", clients, this.#pace);
    yield* this.#scan(operator.move(this.#name, isSpread));
    for (let i = 0; i < LATE_STALE_READS; i++) yield* this.#readStale();
    this.#shift += 1;
    const countAfter = yield* this.#moveCount();
    yield* repeatCommand;
    yield* this.#scan();
    this.#deletable = [...this.#present].slice(FIXED_KEYS.length);
    yield* this.#checkLists();
    if (archive === null) return;
    const hasMoved = countBefore !== null && countAfter !== null && countAfter > countBefore;
    if (hasMoved && !isError(yield working(({ moments }) => moments.renew(archive, LEASE_MS))))
      this.#complain("has moved, and the pin of an archive still stands");
    yield working(({ moments }) => moments.release(archive));
  }

  *#repeat(step: () => Task, shift: number): Task {
    while (this.#lasts(shift)) yield* step();
  }

  #lasts(shift: number): boolean {
    return this.#shift === shift && !this.#mayBeEmptied && !this.#tasks.isClosing;
  }

  /** Null after an error. */
  *#moveCount(): Task<number | null> {
    const name = this.#name;
    const result = yield working(function* ({ buckets }) {
      yield* buckets.lookUp(name);
      return buckets.ref(name).moveCount;
    });
    return result.kind === "integer" ? Number(result.value) : null;
  }

  // ---- strings

  /** A plain write, or a transaction that may span shards. */
  *#write(): Task {
    const { random } = this.#tasks;
    const keys = Array.from({ length: random.pick([1, 3, 3]) }, () => this.#newKey());
    if (!isError(yield this.#put(keys))) for (const key of keys) this.#present.add(key);
    const old = this.#deletable.pop();
    if (old === undefined || !this.#present.delete(old)) return;
    if (!isError(yield write(this.#name, writing(CommandType.delete, utf8(old))))) this.#deleted.add(old);
  }

  /** Each value is unique, so committed-writes.ts notices a write that is logged twice. */
  #put(keys: readonly string[]): Request {
    const operations = keys.map((key) => writing(CommandType.put, utf8(key), utf8(this.#name)));
    return keys.length === 1 ? write(this.#name, operations[0]!) : transact(this.#name, { conditions: [], operations });
  }

  /** Executes a command in a session. The returned task repeats it, as a client does that has lost the answer. */
  *#sendOnce(): Task<Task> {
    const opened = yield working(({ clients }) => clients.openSession("", LEASE_MS));
    const once = { session: opened.kind === "integer" ? Number(opened.value) : 0, sequence: 1 };
    const increment = writing(CommandType.increment, utf8(`${this.#name}/${this.#newKey()}`), i64Bytes(1n));
    const request = write(this.#name, increment, { once, isVersioned: false });
    if (!isError(opened)) yield request;
    return function* (this: MoveWorkload): Task {
      const again = isError(opened) ? opened : yield request;
      const result = again.kind === "written" ? again.result : again;
      if (result.kind === "integer" && result.value !== 1n) this.#complain("has executed a command of a session twice");
    }.call(this);
  }

  /** Each step may reach another node. `interruption` runs after the first one. */
  *#scan(interruption?: Task): Task {
    const [present, deleted] = [new Set(this.#present), new Set(this.#deleted)];
    const found = new Set<string>();
    let cursor = 0;
    for (let stepCount = 0; stepCount < SCAN_STEPS_MAX; stepCount++) {
      const result = yield scanStep(this.#name, cursor, found);
      if (stepCount === 0) yield* interruption ?? [];
      if (result.kind !== "integer") continue;
      cursor = Number(result.value);
      if (cursor !== 0) continue;
      const [missed] = present.intersection(this.#present).difference(found);
      const [revived] = deleted.intersection(found);
      if (missed !== undefined) this.#complain(`was scanned without its key ${missed}`);
      if (revived !== undefined) this.#complain(`was scanned with its deleted key ${revived}`);
      return;
    }
  }

  /** The walk of DBSIZE, for the keys whose number is known. */
  *#count(): Task {
    let count = 0;
    const add = ({ matchCount }: PageResult): boolean => {
      count += matchCount;
      return true;
    };
    const result = yield working((coordinator) => {
      const walk = { coordinator, bucket: coordinator.buckets.ref(this.#name), pattern: utf8(`${FIXED}*`), pace: null };
      return walkKeys({ ...walk, mode: "count" }, add, () => (count = 0));
    });
    if (!isError(result) && count !== FIXED_KEYS.length)
      this.#complain(`was counted with ${count} of its ${FIXED_KEYS.length} fixed keys`);
  }

  /**
   * The bound is the longest that excludes the time before the keys were written. The reads of another bucket let the
   * node know how fresh its replicas of the targets are.
   */
  *#readStale(): Task {
    const { random } = this.#tasks;
    const name = this.#name;
    const keys = FIXED_KEYS.filter(() => random.chance(0.5));
    yield (node, waiter, tag, ordering) => {
      const readOne = (bucket: string, key: string): Waiting => {
        const staleMs = Math.floor((this.#tasks.nowMs - this.#filledMs) * (1 - CLOCK_DRIFT_MAX));
        const judge = (result: Result): void => {
          waiter.judge?.(result);
          if (bucket === name && result.kind === "nil") this.#complain(`lacks its key ${key} in a stale read`);
        };
        return resultOf((own) => read(bucket, utf8(key), "stale", staleMs, false)(node, own, 0, ordering), judge);
      };
      function* readAll(): Waiting {
        yield* node.buckets.lookUp(name);
        const widest = node.buckets.list().reduce((one, other) => (other.width >= one.width ? other : one));
        yield* runAll(keys.flatMap((key) => [readOne(name, key), readOne(widest.name, key)]));
      }
      resolveWith(readAll(), waiter, tag);
    };
  }

  /** A snapshot shows the id that the catalog stores, whatever the nodes have learned before. */
  *#flushAtSwitch(operator: MoveClients): Task {
    const tasks = this.#tasks;
    const name = this.#name;
    const shift = this.#shift;
    while (operator.round === 0 && this.#lasts(shift)) yield IDLE;
    if (!this.#lasts(shift)) return;
    this.#mayBeEmptied = true;
    const flushed = yield working(function* ({ buckets, growth }) {
      while ((yield* growth.progress()).move?.round === 1) yield (resume) => tasks.later(2, resume);
      yield (resume) => tasks.later(tasks.random.fraction() * FLUSH_DELAY_MS_MAX, resume);
      yield* buckets.renew(name);
    });
    const moment = isError(flushed) ? null : yield* takeMoment({ leaseMs: LEASE_MS });
    if (moment === null) return;
    const range = { prefix: utf8(FIXED), lower: null, upper: null };
    const left = yield ({ moments }, waiter, tag) => moments.at(moment.stamp).count({ name }, range, waiter, tag);
    if (left.kind === "integer" && left.value > 0n) tasks.violations.push(`${name} has kept its keys after a FLUSHDB`);
    yield working(({ moments }) => moments.release(moment));
  }

  // ---- lists

  /** Returns the key of a new list; null after an error. */
  *#newList(): Task<string | null> {
    const key = this.#newKey();
    this.#lists.add(key);
    return isError(yield this.#command("rpush", key, ...ELEMENTS)) ? null : key;
  }

  *#extendJournal(): Task {
    const elements = this.#journalLength === 0 ? ELEMENTS : ["~"];
    if (!isError(yield this.#command("rpush", JOURNAL, ...elements))) this.#journalLength += elements.length;
  }

  *#renameList(): Task {
    const shift = this.#shift;
    for (let key = yield* this.#newList(); key !== null && this.#lasts(shift); ) {
      const next = this.#newKey();
      this.#lists.add(next);
      if (errorsIn(yield this.#command("rename", key, next)).length > 0) return;
      this.#lists.delete(key);
      key = next;
    }
  }

  /** The first round copies a head that expires soon, and the list is then kept for good. */
  *#saveList(operator: MoveClients): Task {
    const shift = this.#shift;
    const key = yield* this.#newList();
    if (key === null) return;
    const extend = atNode((node) =>
      write(this.#name, writing(CommandType.expire, utf8(key), EMPTY_BYTES, node.wallMs() + LIST_LIFE_MS)),
    );
    while (operator.round === 0 && this.#lasts(shift)) yield extend;
    yield write(this.#name, writing(CommandType.persist, utf8(key)));
  }

  *#checkLists(): Task {
    const leastLength = this.#journalLength;
    const journalLength = (yield* this.#lengthOf(JOURNAL)) ?? leastLength;
    if (journalLength < leastLength) this.#complain(`has ${journalLength} of ${leastLength} elements in its journal`);
    for (const key of [...this.#lists]) {
      const length = (yield* this.#lengthOf(key)) ?? 0;
      if (length !== 0 && length !== ELEMENTS.length) this.#complain(`has ${length} elements in the list ${key}`);
      this.#lists.delete(key);
    }
  }

  /** Reads all pages of a list. Null after an error. */
  *#lengthOf(key: string): Task<number | null> {
    const result = yield this.#command("lrange", key, "0", "-1");
    if (isError(result) && result.message === INCOMPLETE.message) this.#complain(`lacks pages of the list ${key}`);
    return result.kind === "reply" ? wordsOf(result.reply).length : null;
  }

  #command(...words: string[]): Request {
    return direct(this.#name, [words], undefined, false);
  }

  #newKey(): string {
    return `k${++this.#lastNumber}`;
  }

  #complain(what: string): void {
    if (!this.#mayBeEmptied) this.#tasks.violations.push(`the bucket ${this.#name} ${what}`);
  }
}

/** One call of SCAN. It adds its keys to `found`, and answers with the next cursor. */
function scanStep(name: string, cursor: number, found: Set<string>): Request {
  return (coordinator, waiter, tag) => {
    const cursors = CURSORS.getOrInsertComputed(coordinator, () => new ScanCursors());
    const port = { coordinator, cursors, settings: { outputBytesMax: 1 << 20 } };
    const count = cursor === 0 ? SCAN_COUNT.first : SCAN_COUNT.later;
    const query = { bucket: coordinator.buckets.ref(name), cursor, pattern: null, count, type: null };
    scanPage(port, null, query, (error, next, keys) => {
      for (const key of keys) found.add(text(key));
      waiter.resolve(tag, error === null ? integerResult(next) : errorResult("UNAVAILABLE", error));
    });
  };
}

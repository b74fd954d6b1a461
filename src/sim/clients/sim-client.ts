/**
 * A client of the simulated cluster. It has one connection at a time, to any node, with up to `depthMax` open
 * operations; with a depth of one it chooses a node for every operation. The answers go into the history. If an answer
 * takes too long, or the node is gone, it abandons the connection with all its operations, whose outcomes stay unknown.
 * Commands of a session are sent again (client-session.ts).
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { NIL, type Result } from "../../record/result.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Ordering } from "../../cluster/api/request.ts";
import {
  chooseReadMode,
  expiryMsOf,
  isError,
  isRefused,
  LEASE,
  LINEARIZABLE,
  OTHER_READS,
  type Outcome,
  outcomeOf,
  requestOf,
} from "./client-commands.ts";
import { ClientSession, type Expectation, type SessionHost } from "./client-session.ts";
import type { Call, History } from "../checks/history.ts";
import { describeResult, type KeyInput, swapOutput } from "../checks/key-model.ts";
import type { Range, Scheduler, SimProcess } from "../world/scheduler.ts";
import { CLOCK_DRIFT_MAX, type SimNode } from "../sim-node.ts";
import { SINGLE_BUCKET, type PlannedCall, type Workload } from "./workload.ts";
import { read, readPage, readStamped, type Request, resolveWith, transact, unchanged, writing } from "../requests.ts";
import { ownedResult } from "../../cluster/commit/read-results.ts";
import { CommandType } from "../../record/command-format.ts";
import { unexplainedErrors } from "../checks/client-errors.ts";
import type { ReadChoice } from "../../server/port/session.ts";

const WATCH_MS = 50;
const RETRY_MS = 20;
/** More than there are keys with one prefix, including removed ones. */
const PAGE_KEYS_MAX = 10_000;

export interface ClientOptions {
  /** Limit of open operations on its connection. */
  readonly depthMax: number;
  readonly thinkMs: Range;
  readonly giveUpMs: number;
  /** Chance to choose a node because it considers itself the leader. */
  readonly leaderChance: number;
  /** Chance that a connection uses lease reads, in addition to those that choose them. */
  readonly leaseChance: number;
  /** Lifetime of its sessions after each use; 0: it opens none. */
  readonly sessionTtlMs: number;
}

/** The part of a run that all its clients share. */
export interface ClientWorld {
  readonly scheduler: Scheduler;
  readonly nodes: readonly SimNode[];
  readonly history: History;
  /** The named buckets that certainly exist. */
  readonly created: Set<string>;
}

/** An open request. */
interface Pending {
  readonly sentMs: number;
  readonly expectation: Expectation;
}

interface Connection {
  readonly process: SimProcess;
  readonly coordinator: Coordinator;
  readonly ordering: Ordering;
  readonly session: number;
  /** The read mode, unless a read has its own. */
  readonly choice: ReadChoice;
  /** The arrival time of the last request. No later request overtakes it. */
  arrivalMs: number;
}

export class SimClient implements SessionHost<Connection> {
  readonly #name: string;
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #nodes: readonly SimNode[];
  readonly #history: History;
  readonly #workload: Workload;
  readonly #options: ClientOptions;
  readonly #resolved = new Set<number>();
  /** The open requests by tag, oldest first. */
  readonly #pending = new Map<number, Pending>();
  /** Requests of abandoned connections that still get their late answers. */
  readonly #forsaken = new Map<number, Expectation>();
  readonly #session: ClientSession<Connection>;
  /** Named buckets that this client knows to exist. */
  readonly #created: Set<string>;
  /** Calls on buckets that were known to exist. */
  readonly #inExisting = new WeakSet<Call>();
  #connection: Connection | null = null;
  #lastTag = 0;
  #isThinking = false;
  #isWatching = false;
  #stopped = false;
  /** Called for every bucket that is going to be emptied, with the node that does it. */
  onRenewal: (process: SimProcess) => void = () => undefined;
  readonly violations: string[] = [];

  constructor(
    name: string,
    { scheduler, nodes, history, created }: ClientWorld,
    workload: Workload,
    options: ClientOptions,
  ) {
    this.#name = name;
    this.#scheduler = scheduler;
    this.#random = scheduler.random;
    this.#nodes = nodes;
    this.#history = history;
    this.#workload = workload;
    this.#created = created;
    this.#options = options;
    this.#session = new ClientSession(scheduler, options.sessionTtlMs, this);
    this.#think();
  }

  /** Starts no new operations. */
  stop(): void {
    this.#stopped = true;
  }

  get isIdle(): boolean {
    return this.#pending.size === 0 && this.#session.retryCount === 0;
  }

  /** Reads an object once for the end of a history; repeats this until a node answers. */
  readFinally(bucket: string, key: string, input: KeyInput, done: () => void): void {
    const retry = (): void => {
      this.#scheduler.schedule(RETRY_MS, null, () => this.readFinally(bucket, key, input, done));
    };
    const connection = this.connect(true);
    if (connection === null) return retry();
    this.#operate(connection, bucket, key, input, LINEARIZABLE, (outcome) => {
      if (outcome === "returned" || outcome === "noBucket") done();
      else retry();
    });
  }

  resolve(tag: number, result: Result): void {
    if (!this.#scheduler.isAhead) return this.#resolve(tag, result);
    const kept = ownedResult(result);
    this.#scheduler.schedule(0, this.#scheduler.running, () => this.#resolve(tag, kept));
  }

  #resolve(tag: number, result: Result): void {
    if (this.#resolved.has(tag)) this.violations.push(`an operation of ${this.#name} was answered twice`);
    this.violations.push(...unexplainedErrors("keys", result, this.#nodes));
    this.#resolved.add(tag);
    this.#forsaken.get(tag)?.late?.(result);
    this.#forsaken.delete(tag);
    const pending = this.#pending.get(tag);
    if (pending === undefined) return;
    this.#pending.delete(tag);
    pending.expectation.answered(result);
    this.#think();
  }

  #think(): void {
    if (this.#stopped || this.#isThinking) return;
    this.#isThinking = true;
    this.#scheduler.schedule(this.#scheduler.duration(this.#options.thinkMs), null, () => {
      this.#isThinking = false;
      const room = this.#options.depthMax - this.#pending.size - this.#session.retryCount;
      if (this.#stopped || room <= 0) return;
      const connection = this.connect(this.#options.depthMax === 1);
      if (connection !== null) {
        this.#session.visit(connection);
        for (const planned of this.#workload.burst(this.#random.between(1, room))) this.#perform(connection, planned);
      }
      if (this.#pending.size < this.#options.depthMax) this.#think();
    });
  }

  // ---- connections

  connect(anew: boolean): Connection | null {
    if (this.#connection?.process.alive === true && !anew) return this.#connection;
    const { process, coordinator } = this.#pickNode();
    if (process === null || coordinator === null) return null;
    if (this.#connection?.process === process) return this.#connection;
    this.#leave();
    const session = this.#history.newSession();
    const ordering = coordinator.clients.newOrdering();
    const choice = this.#random.chance(this.#options.leaseChance) ? LEASE : chooseReadMode(this.#random);
    this.#connection = { process, coordinator, ordering, session, choice, arrivalMs: 0 };
    return this.#connection;
  }

  /** Often one that considers itself the leader: it may be isolated and accept writes that will be lost. */
  #pickNode(): SimNode {
    const any = this.#random.pick(this.#nodes);
    if (!this.#random.chance(this.#options.leaderChance)) return any;
    return this.#random.pickIfAny(this.#nodes.filter((node) => node.isLeader)) ?? any;
  }

  #leave(): void {
    const connection = this.#connection;
    this.#connection = null;
    const forsaken = [...this.#pending];
    this.#pending.clear();
    for (const [tag, { expectation }] of forsaken) {
      this.#forsaken.set(tag, expectation);
      expectation.abandoned?.();
    }
    if (connection?.process.alive === true) connection.coordinator.clients.endOrdering(connection.ordering);
  }

  /** Abandons the connection if an answer takes too long or the node is gone. */
  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#scheduler.schedule(WATCH_MS, null, () => {
      this.#isWatching = false;
      const [oldest] = this.#pending.values();
      if (oldest === undefined) return;
      const isLate = this.#scheduler.nowMs >= oldest.sentMs + this.#options.giveUpMs;
      if (this.#connection?.process.alive === true && !isLate) return this.#watch();
      this.#leave();
      this.#think();
    });
  }

  // ---- operations

  #perform(connection: Connection, planned: PlannedCall): void {
    const { bucket } = planned;
    if (planned.kind === "operation") this.#operate(connection, bucket, planned.key, planned.input, null, () => {});
    else if (planned.kind === "renew") this.#renew(connection, bucket);
    else this.#create(connection, bucket);
  }

  /** With `readAs` null, a read usually has the mode of its connection. Only reads are certain to call `done`. */
  #operate(
    connection: Connection,
    bucket: string,
    key: string,
    input: KeyInput,
    readAs: ReadChoice | null,
    done: (outcome: Outcome) => void,
  ): void {
    const usual = this.#random.chance(OTHER_READS) ? chooseReadMode(this.#random) : connection.choice;
    const choice = readAs ?? usual;
    const call = this.#called(connection, bucket, key, input, choice);
    if (this.#created.has(bucket)) this.#inExisting.add(call);
    const expiryMs = expiryMsOf(input, this.#scheduler.nowMs, this.#random);
    const finish = (outcome: Outcome, result: Result): void => {
      this.note(call, outcome, result);
      done(outcome);
    };
    const answered = (result: Result): void => finish(outcomeOf(result, input), result);
    const ask = (request: Request): void =>
      this.send(connection, { answered, abandoned: () => finish("unknown", NIL) }, request);
    if (input.kind === "swap") return this.#swap(connection, call, input.value, finish);
    if (input.kind === "get") return ask(read(bucket, utf8(key), choice.mode, choice.staleMs, false));
    if (input.kind === "list") {
      const page = { after: null, examineMax: PAGE_KEYS_MAX, pattern: utf8(`${input.prefix}*`), mode: "keys" } as const;
      return ask(readPage(bucket, input.shard, page));
    }
    if (input.kind === "look" || !this.#session.write(connection, call, input, expiryMs))
      ask(requestOf(call, input, expiryMs));
  }

  #called({ session }: Connection, bucket: string, key: string, input: KeyInput, { mode, staleMs }: ReadChoice): Call {
    if (input.kind === "get" && mode === "stale") {
      return this.#history.staleRead(bucket, key, input, staleMs / (1 - CLOCK_DRIFT_MAX));
    }
    // A page is not ordered with its connection's operations, and a swap is sent in two parts.
    const inOrder = input.kind === "list" || input.kind === "swap" ? this.#history.newSession() : session;
    return this.#history.call(bucket, key, input, inOrder);
  }

  /**
   * Reads, then writes a new value as a separate request. The whole counts as one operation at the place of the write.
   */
  #swap(connection: Connection, call: Call, value: string, finish: (outcome: Outcome, result: Result) => void): void {
    const key = utf8(call.key);
    const replace = (found: Result): void => {
      const output = swapOutput(describeResult(found));
      const answered = (result: Result): void => {
        if (result.kind === "results") this.#history.returned(call, output);
        else finish(isError(result, "CONFLICT") ? "notExecuted" : outcomeOf(result, call.input), result);
      };
      const transaction = {
        conditions: [unchanged(key, found)],
        operations: [writing(CommandType.put, key, utf8(value))],
      };
      this.send(connection, { answered, abandoned: () => finish("unknown", NIL) }, transact(call.bucket, transaction));
    };
    const answered = (result: Result): void => {
      if (result.kind === "stamped" || result.kind === "nil") replace(result);
      else finish(isError(result, "NO_BUCKET") ? "noBucket" : "notExecuted", result);
    };
    this.send(connection, { answered, abandoned: () => finish("notExecuted", NIL) }, readStamped(call.bucket, key));
  }

  #renew(connection: Connection, bucket: string): void {
    const renewal = this.#history.renew(bucket);
    const answered = (result: Result): void => {
      if (result.kind === "ok") this.#history.renewed(renewal);
      else if (isRefused(result)) renewal.void = true;
    };
    this.send(connection, { answered }, (node, waiter, tag) => {
      resolveWith(node.buckets.renew(bucket), waiter, tag);
      this.onRenewal(connection.process);
    });
  }

  #create(connection: Connection, bucket: string): void {
    const answered = (result: Result): void => {
      if (result.kind === "ok" || isError(result, "BUCKET_EXISTS")) this.#created.add(bucket);
    };
    const settings = bucket === SINGLE_BUCKET ? ({ placement: "single" } as const) : {};
    this.send(connection, { answered }, (node, waiter, tag) =>
      resolveWith(node.buckets.create(bucket, settings), waiter, tag),
    );
  }

  send(connection: Connection, expectation: Expectation, request: Request): void {
    const tag = ++this.#lastTag;
    this.#pending.set(tag, { sentMs: this.#scheduler.nowMs, expectation });
    // Some requests arrive together, others separately.
    const delayMs = this.#random.chance(0.5) ? 0 : this.#random.fraction();
    connection.arrivalMs = Math.max(connection.arrivalMs, this.#scheduler.nowMs + delayMs);
    this.#scheduler.schedule(connection.arrivalMs - this.#scheduler.nowMs, connection.process, () => {
      // Requests in flight to an abandoned node are lost.
      if (this.#pending.has(tag)) request(connection.coordinator, this, tag, connection.ordering);
    });
    this.#watch();
  }

  // ---- outcomes

  note(call: Call, outcome: Outcome, result: Result): void {
    if (outcome === "returned") this.#history.returned(call, describeResult(result));
    else if (outcome === "unknown") this.#history.forsaken(call);
    else if (outcome === "gone") this.#history.gone(call);
    else this.#history.notExecuted(call);
    if (outcome === "noBucket" && this.#inExisting.has(call)) {
      this.violations.push(`${this.#name} was told that there is no bucket ${call.bucket}, which there is`);
    }
  }

  sentAgain(call: Call): void {
    this.#history.sentAgain(call);
  }
}

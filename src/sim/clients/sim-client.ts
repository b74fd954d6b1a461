/**
 * A client of the simulated cluster. It has one connection at a time, to any node, with up to `depthMax` open operations; with a
 * depth of one it chooses a node for every operation. The answers go into the history. If an answer takes too long, or the node
 * is gone, it abandons the connection with all its operations, whose outcomes stay unknown. Commands of a session are sent again
 * (client-session.ts).
 */
import { Write } from "../../cluster/api/write.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import type { Result } from "../../record/result.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Ordering } from "../../cluster/api/request.ts";
import {
  chooseReadMode,
  commandOf,
  detached,
  expiryMsOf,
  isError,
  isRefused,
  keyRangeOf,
  LEASE,
  LINEARIZABLE,
  OTHER_READS,
  type Outcome,
  outcomeOf,
  type ReadChoice,
  swapTransaction,
} from "./client-commands.ts";
import { ClientSession, type Expectation, type SessionHost } from "./client-session.ts";
import type { Call, History } from "../checks/history.ts";
import { describeResult, type KeyInput, swapOutput } from "../checks/key-model.ts";
import { isPairInput, pairTransaction } from "../checks/pair-model.ts";
import type { Range, Scheduler, SimProcess } from "../world/scheduler.ts";
import { CLOCK_DRIFT_MAX, type SimNode } from "../sim-node.ts";
import { SINGLE_BUCKET, type PlannedCall, type Workload } from "./workload.ts";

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
  /** Later requests arrive later. */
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
  /** By tag, in order. */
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
  /** Set if a node violated a guarantee to this client. */
  broken: string | null = null;

  /** `created`: the named buckets that certainly exist; shared by all clients. */
  constructor(
    name: string,
    scheduler: Scheduler,
    nodes: readonly SimNode[],
    history: History,
    workload: Workload,
    created: Set<string>,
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
    const kept = detached(result);
    this.#scheduler.schedule(0, this.#scheduler.running, () => this.#resolve(tag, kept));
  }

  #resolve(tag: number, result: Result): void {
    if (this.#resolved.has(tag)) this.complain(`an operation of ${this.#name} was answered twice`);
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
        for (const planned of this.#workload.burst(this.#random.between(1, room))) this.#grant(connection, planned);
      }
      if (this.#pending.size < this.#options.depthMax) this.#think();
    });
  }

  // ---- connections

  connect(anew: boolean): Connection | null {
    if (this.#connection?.process.alive === true && !anew) return this.#connection;
    const node = this.#pickNode();
    const { process = null, coordinator = null } = node ?? {};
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
  #pickNode(): SimNode | undefined {
    const any = this.#nodes[this.#random.below(this.#nodes.length)];
    if (!this.#random.chance(this.#options.leaderChance)) return any;
    const leaders = this.#nodes.filter((node) => node.coordinator?.status.shards()[0]?.role === "leader");
    return leaders[this.#random.below(Math.max(1, leaders.length))] ?? any;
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

  #grant(connection: Connection, planned: PlannedCall): void {
    const { bucket } = planned;
    switch (planned.kind) {
      case "operation":
        return this.#operate(connection, bucket, planned.key, planned.input, null, () => undefined);
      case "renew":
        return this.#renew(connection, bucket);
      case "create":
        return this.#create(connection, bucket);
    }
  }

  /** `readAs` null: usually in the mode of its connection. */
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
    if (input.kind === "swap") return this.#swap(connection, call, input.value, done);
    if (
      input.kind !== "get" &&
      input.kind !== "list" &&
      input.kind !== "look" &&
      this.#session.write(connection, call, input, expiryMs)
    )
      return;
    const answered = (result: Result): void => {
      const outcome = outcomeOf(result, input);
      this.note(call, outcome, result);
      done(outcome);
    };
    const abandoned = (): void => {
      this.#history.forsaken(call);
      done("unknown");
    };
    this.send(connection, { answered, abandoned }, (tag) => {
      const { coordinator, ordering } = connection;
      const ref = coordinator.buckets.ref(bucket);
      if (input.kind === "list") {
        const pattern = utf8(`${input.prefix}*`);
        const page = { after: null, examineMax: PAGE_KEYS_MAX, pattern, mode: "keys" } as const;
        return coordinator.keysOf(ref).page(ref, input.shard, page, this, tag);
      }
      if (input.kind === "get") {
        coordinator.clients.setReadMode(ordering, choice.mode, choice.staleMs);
        return coordinator.keysOf(ref).read(ordering, ref, keyRangeOf(call), false, this, tag);
      }
      if (isPairInput(input))
        return coordinator.keysOf(ref).transact(ordering, ref, pairTransaction(key, input), this, tag);
      const [type, modifiers, value] = commandOf(input);
      coordinator
        .keysOf(ref)
        .write(ordering, ref, new Write().set(type, keyRangeOf(call), value, modifiers, expiryMs), this, tag);
    });
  }

  #called({ session }: Connection, bucket: string, key: string, input: KeyInput, { mode, staleMs }: ReadChoice): Call {
    if (input.kind === "get" && mode === "stale") {
      return this.#history.staleRead(bucket, key, input, staleMs / (1 - CLOCK_DRIFT_MAX));
    }
    // A page is not ordered with its connection's operations, and a swap is sent in two parts.
    const inOrder = input.kind === "list" || input.kind === "swap" ? this.#history.newSession() : session;
    return this.#history.call(bucket, key, input, inOrder);
  }

  /** Reads, then writes a new value as a separate request. The whole counts as one operation at the place of the write. */
  #swap(connection: Connection, call: Call, value: string, done: (outcome: Outcome) => void): void {
    const { coordinator, ordering } = connection;
    const ref = coordinator.buckets.ref(call.bucket);
    const answered = (outcome: Outcome, result: Result): void => {
      this.note(call, outcome, result);
      done(outcome);
    };
    const abandoned = (): void => {
      this.#history.forsaken(call);
      done("unknown");
    };
    const write = (read: Result): void => {
      const before = describeResult(read);
      const written = (result: Result): void => {
        if (result.kind !== "results") {
          const isConflict = isError(result, "CONFLICT");
          return answered(isConflict ? "notExecuted" : outcomeOf(result, call.input), result);
        }
        this.#history.returned(call, swapOutput(before));
        done("returned");
      };
      const transaction = swapTransaction(call.key, value, read);
      this.send(connection, { answered: written, abandoned }, (tag) =>
        coordinator.keysOf(ref).transact(ordering, ref, transaction, this, tag),
      );
    };
    const read = (result: Result): void => {
      if (result.kind === "stamped" || result.kind === "nil") return write(detached(result));
      answered(isError(result, "NO_BUCKET") ? "noBucket" : "notExecuted", result);
    };
    const unread = (): void => {
      this.#history.notExecuted(call);
      done("notExecuted");
    };
    this.send(connection, { answered: read, abandoned: unread }, (tag) =>
      coordinator.keysOf(ref).readStamped(ordering, ref, keyRangeOf(call), false, this, tag),
    );
  }

  #renew(connection: Connection, bucket: string): void {
    const renewal = this.#history.renew(bucket);
    const answered = (result: Result): void => {
      if (result.kind === "ok") this.#history.renewed(renewal);
      else if (isRefused(result)) renewal.void = true;
    };
    this.send(connection, { answered }, (tag) => {
      connection.coordinator.buckets.renew(bucket, this, tag);
      this.onRenewal(connection.process);
    });
  }

  #create(connection: Connection, bucket: string): void {
    const answered = (result: Result): void => {
      if (result.kind === "ok" || isError(result, "BUCKET_EXISTS")) this.#created.add(bucket);
    };
    const settings = bucket === SINGLE_BUCKET ? ({ placement: "single" } as const) : {};
    this.send(connection, { answered }, (tag) => connection.coordinator.buckets.create(bucket, settings, this, tag));
  }

  send(connection: Connection, expectation: Expectation, submit: (tag: number) => void): void {
    const tag = ++this.#lastTag;
    this.#pending.set(tag, { sentMs: this.#scheduler.nowMs, expectation });
    // Some requests arrive together, others separately.
    const delayMs = this.#random.chance(0.5) ? 0 : this.#random.fraction();
    connection.arrivalMs = Math.max(connection.arrivalMs, this.#scheduler.nowMs + delayMs);
    this.#scheduler.schedule(connection.arrivalMs - this.#scheduler.nowMs, connection.process, () => {
      // Requests in flight to an abandoned node are lost.
      if (this.#pending.has(tag)) submit(tag);
    });
    this.#watch();
  }

  // ---- what is known of calls

  note(call: Call, outcome: Outcome, result: Result): void {
    if (outcome === "returned") this.#history.returned(call, describeResult(result));
    else if (outcome === "unknown") this.#history.forsaken(call);
    else if (outcome === "gone") this.#history.gone(call);
    else this.#history.notExecuted(call);
    if (outcome === "noBucket" && this.#inExisting.has(call)) {
      this.complain(`${this.#name} was told that there is no bucket ${call.bucket}, which there is`);
    }
  }

  sentAgain(call: Call): void {
    this.#history.sentAgain(call);
  }

  complain(what: string): void {
    this.broken ??= what;
  }
}

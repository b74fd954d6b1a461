/**
 * One run of a simulated engine, identified by its seed and profile: the production shard on a simulated disk, with
 * random operations, crashes, faults and stops, and a witness that compares all replies with a model. At the end there
 * are no more faults, and the engine must come to rest with everything that was sent. Then it is stopped, opened again
 * and read completely.
 *
 * `engine-witness.ts` has the invariants. Durations are not checked, except that all work must end.
 */
import { type LogIndex, logIndex } from "../../core/ids.ts";
import { UNCHARGED } from "../../core/memory-pool.ts";
import { Random } from "../../core/random.ts";
import type { ReadRequest } from "../../bridge/shard-protocol.ts";
import { ALL_KEYS, randomKey } from "./engine-command.ts";
import { EngineHost, VALUE_BYTES_MAX } from "./engine-host.ts";
import { EngineLeader } from "./engine-leader.ts";
import type { Tolerance } from "./engine-log.ts";
import { EngineReplica } from "./engine-replica.ts";
import { EngineWitness } from "./engine-witness.ts";
import { Scheduler } from "../world/scheduler.ts";
import type { Survival } from "../world/sim-inode.ts";
import { Trace, type TraceListener } from "../world/trace.ts";
import { bytesOfString } from "../../core/bytes/bytes.ts";

/** Work that does not end within this many rounds counts as a hang. */
const ROUNDS_MAX = 2000;
const BACKGROUND_STEPS_MAX = 20_000;
const PATTERNS = ["*", "user:*", "n?", "*0", "user:1*", "\xff*", "zzz*"];

/** A simulated engine with its leader and witness, and the steps of all profiles. */
export class EngineSim {
  readonly random: Random;
  readonly trace: Trace;
  readonly host: EngineHost;
  readonly witness: EngineWitness;
  readonly leader: EngineLeader;
  readonly replica: EngineReplica;
  restartCount = 0;
  operationCount = 0;
  /** How fast main releases versions and arenas. A slow main makes the writer wait for space. */
  readonly #mainPace: number;
  /** Bytes of log that are kept for members that are behind. */
  readonly #retainedBytes: number;
  /** Power was cut since the engine last ran. */
  #isPowerCut = false;

  constructor(seed: number, listener: TraceListener) {
    const scheduler = new Scheduler(seed);
    this.random = scheduler.random;
    this.trace = new Trace(scheduler, listener);
    const host: EngineHost = new EngineHost(
      new Random(this.random.u32()),
      scheduler,
      this.trace,
      (reply) => {
        this.replica.heardEngine(reply);
        this.witness.heard(reply);
      },
      (what) => this.witness.violations.push(what),
    );
    this.host = host;
    this.#mainPace = host.fillsMemtables ? 0.05 : 0.8;
    this.witness = new EngineWitness(VALUE_BYTES_MAX, () => host.wallMs);
    this.witness.mayReadsFail = () => host.mayReadsFail;
    this.witness.hasDamagedSegment = () => host.disk.files().some((path) => path.endsWith(".evp.quarantine"));
    this.#retainedBytes = this.random.chance(0.3) ? this.random.below(200_000) : Number.MAX_SAFE_INTEGER;
    this.witness.isTruncated = this.#retainedBytes < Number.MAX_SAFE_INTEGER;
    this.leader = new EngineLeader(new Random(this.random.u32()), host, this.witness, this.trace);
    this.replica = new EngineReplica(new Random(this.random.u32()), host, this.witness, this.trace);
  }

  get hasViolation(): boolean {
    return this.witness.violations.length > 0;
  }

  /** Opens the engine; repeats this after planned disk faults until there are none left. */
  open(tolerance: Tolerance): void {
    for (let attempt = 1; attempt <= 10 && !this.hasViolation; attempt++) {
      this.restartCount += 1;
      this.trace.note("open");
      this.witness.boot = null;
      this.witness.mayLag = false;
      this.host.open();
      if (this.host.isUp) {
        const mayBeLost = this.#isPowerCut && tolerance === "nothing" ? "what was not synced" : tolerance;
        const found = this.witness.judgeBoot(mayBeLost);
        this.#isPowerCut = false;
        if (found === null || this.witness.boot === null) return;
        const { firstIndex, lastIndex, commitIndex } = this.witness.boot;
        this.trace.note(`opened with ${firstIndex} to ${lastIndex}, committed ${commitIndex}`);
        this.readLog();
        this.leader.begin(this.witness.boot, found);
        return;
      }
      if (!this.host.isExcused) return this.#complain("would not open");
      this.#bury();
      if (attempt >= 3) this.endFaults();
    }
    if (!this.hasViolation) this.#complain("did not open though nothing was wrong any more");
  }

  endFaults(): void {
    this.host.disk.cancelPlans();
    this.host.disk.giveRoom();
  }

  /** Lets the engine work for a moment, as its driver would, and restarts it if it ended. */
  work(): void {
    const { random, host } = this;
    this.witness.mayLag ||= host.disk.isSqueezed || host.disk.hasFailed;
    if (random.chance(this.#mainPace)) host.noteReaderTurn();
    if (random.chance(0.7)) host.run((shard) => shard.turn());
    else {
      // As in a worker, syncs may end between the two halves of the turn.
      host.run((shard) => shard.takeAndWrite(true));
      if (random.chance(0.5)) host.pass(random.below(5));
      host.run((shard) => shard.applyCommitted());
    }
    for (let i = random.chance(0.3) ? random.below(30) : random.below(3); i > 0; i--) {
      host.run((shard) => shard.backgroundStep());
    }
    if (random.chance(0.6)) host.pass(random.below(12));
    if (random.chance(this.#mainPace)) this.returnArenas();
    this.revive();
  }

  /** If the engine is down: checks whether that is allowed, and opens it again. */
  revive(): void {
    if (this.host.isUp || this.hasViolation) return;
    if (!this.host.isExcused) return this.#complain("went down");
    this.#bury();
    this.open("nothing");
  }

  returnArenas(): void {
    this.host.returnArenas(this.witness.retiredArenas);
  }

  /** Cuts the power, or kills the process. */
  crash(survival: Survival | null): void {
    this.trace.note(survival === null ? "kill" : `power cut, sectors survive by ${survival.sector}`);
    if (survival !== null) this.#isPowerCut = true;
    this.host.end(survival);
    this.replica.abandon();
  }

  /** How unsynced sectors survive: none, all, or each at random. */
  randomSurvival(): Survival {
    const { random } = this;
    return { sector: random.chance(0.3) ? 0 : random.chance(0.3) ? 1 : random.fraction() };
  }

  /**
   * A clean stop, after which everything that was sent must be there. There must be no more faults, or the engine may
   * fail.
   */
  stop(): void {
    const { host } = this;
    this.trace.note("stop");
    host.send({ type: "stop", tidyUntilMs: Number.MAX_SAFE_INTEGER });
    for (let round = 0; round < ROUNDS_MAX && host.isUp; round++) {
      host.run((shard) => shard.turn());
      host.pass(5);
      this.returnArenas();
    }
    if (host.isUp) this.#complain("did not stop");
  }

  // ---- reading ---------------------------------------------------------------------------------------------------

  sendRead(read: ReadRequest, minIndex: number): void {
    const requestId = this.witness.sentRead(read, minIndex);
    this.host.send({
      type: "read",
      requestId,
      minIndex: minIndex as LogIndex,
      nowMs: this.host.wallMs,
      reservationBytes: UNCHARGED.freeBytes,
      read,
    });
  }

  randomRead(): void {
    const { random, witness } = this;
    const bucket = this.randomBucket();
    // If the index is not applied yet, the answer must wait for its entry.
    const last = Math.min(witness.decidedIndex, witness.log.lastIndex);
    const minIndex = random.chance(0.3) ? random.between(Math.min(witness.appliedIndex, last), last) : 0;
    const dice = random.below(10);
    if (dice < 6) {
      const key = bytesOfString(randomKey(random));
      return this.sendRead({ type: "get", bucket, key, metadataOnly: random.chance(0.2) }, minIndex);
    }
    if (dice === 6) return this.sendRead({ type: "sample", bucket, random: random.u32() }, minIndex);
    const pattern = random.chance(0.5) ? null : bytesOfString(random.pick(PATTERNS));
    const after = random.chance(0.4) ? null : bytesOfString(randomKey(random));
    const mode = random.chance(0.6) ? "keys" : "count";
    const examineMax = random.between(1, 30);
    const bytesMax = random.between(1, 400);
    this.sendRead({ type: "page", bucket, after, examineMax, bytesMax, pattern, mode }, minIndex);
  }

  randomBucket(): number {
    const { buckets } = this.leader;
    return this.random.pick(buckets);
  }

  randomEntryRead(): void {
    const { random, witness } = this;
    const from = random.between(1, Math.max(1, witness.log.lastIndex));
    const bytesMax = random.between(1, 8000);
    witness.sentEntryRead(from, bytesMax);
    this.host.send({ type: "readEntries", from: logIndex(from), bytesMax });
  }

  maintain(type: "flush" | "compact"): void {
    this.trace.note(type);
    this.host.send({ type, requestId: this.witness.sentMaintenance() });
  }

  /** Releases all entries below some index from `least` on. */
  release(least: number): void {
    const { witness, random } = this;
    const index = random.between(least, witness.appliedIndex + 1);
    witness.releasedBelow = Math.max(witness.releasedBelow, index);
    const retainedBytes = this.#retainedBytes;
    this.trace.note(`release below ${index}, retain ${retainedBytes}`);
    this.host.send({ type: "release", index: logIndex(index), retainedBytes });
  }

  /** Reads every entry in the log. */
  readLog(): void {
    const { witness, host } = this;
    const first = witness.boot?.firstIndex ?? 1;
    if (first > witness.log.lastIndex) return;
    witness.sentEntryRead(first, Number.MAX_SAFE_INTEGER);
    host.send({ type: "readEntries", from: logIndex(first), bytesMax: Number.MAX_SAFE_INTEGER });
    host.run((shard) => shard.takeAndWrite());
  }

  /** Reads every key, and every bucket page by page. */
  readAll(): void {
    const { host, witness, random } = this;
    for (const bucket of witness.model.openBuckets) {
      for (const key of ALL_KEYS) this.sendRead({ type: "get", bucket, key, metadataOnly: false }, 0);
      for (const mode of ["keys", "count"] as const) {
        const page = { bucket, after: null, examineMax: 1000, bytesMax: 100_000, pattern: null } as const;
        this.sendRead({ type: "page", ...page, mode }, 0);
        const part = { ...page, after: bytesOfString(randomKey(random)), examineMax: random.between(1, 20) };
        this.sendRead({ type: "page", ...part, mode }, 0);
      }
    }
    host.run((shard) => shard.turn());
    const isHeard = witness.unanswered(false) === 0 || !host.isUp || this.hasViolation;
    if (!isHeard) this.#complain("left reads unanswered");
  }

  // ---- rest ------------------------------------------------------------------------------------------------------

  /** Without faults: everything sent must become durable, everything committed applied, and every request answered. */
  rest(): void {
    const { host, witness } = this;
    this.trace.note("rest");
    this.endFaults();
    this.revive();
    for (let round = 0; round < ROUNDS_MAX && host.isUp && !this.hasViolation; round++) {
      this.leader.decide(true);
      host.run((shard) => shard.turn());
      host.pass(round < 20 ? 25 : 300);
      this.returnArenas();
      this.runBackground();
      this.revive();
      if (this.#isAtRest()) break;
    }
    if (this.hasViolation) return;
    if (!this.#isAtRest()) {
      const { acknowledgedIndex, lastIndex } = witness.log;
      const applied = `applied ${witness.appliedIndex} of ${witness.decidedIndex}`;
      const state = `writable ${host.isWritable}, unanswered ${witness.unanswered(true)}`;
      return this.#complain(`came to no rest: durable ${acknowledgedIndex} of ${lastIndex}, ${applied}, ${state}`);
    }
    witness.judgeSystem();
    host.send({ type: "stats", requestId: 0 });
    this.readAll();
  }

  #isAtRest(): boolean {
    const { host, witness } = this;
    const isApplied = witness.appliedIndex >= Math.min(witness.decidedIndex, witness.log.lastIndex);
    return host.isUp && witness.log.isAcknowledged && isApplied && host.isWritable && witness.unanswered(true) === 0;
  }

  runBackground(): void {
    let isMore = true;
    for (let i = 0; isMore && this.host.isUp; i++) {
      isMore = false;
      this.host.run((shard) => {
        isMore = shard.backgroundStep();
      });
      this.returnArenas();
      if (i === BACKGROUND_STEPS_MAX) return this.#complain("its work in the background comes to no end");
    }
  }

  #bury(): void {
    const { host, random } = this;
    const { condition } = host;
    if (condition.kind === "failed") this.trace.note(`down: ${condition.code} ${condition.message}`);
    this.crash(random.chance(0.4) ? null : this.randomSurvival());
  }

  #complain(what: string): void {
    const { condition } = this.host;
    const why = condition.kind === "failed" ? `: ${condition.code} ${condition.message}` : "";
    this.witness.violations.push(`${what}${why}`);
  }
}

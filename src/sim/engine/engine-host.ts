/**
 * The production shard with all its lives on one simulated disk. All limits are small, so that a few hundred operations
 * cause rotations, recycling, flushes, compactions and several levels. A life ends by a stop, by a failure that the
 * shard reports, or by a crash within a disk call. Any other exception is a violation.
 */
import { createShardMemory, type ShardMemory } from "../../bridge/shard-memory.ts";
import { SharedState } from "../../engine/memtable/shared-state.ts";
import type { ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { shardId } from "../../core/ids.ts";
import type { Random } from "../../core/random.ts";
import { Shard } from "../../shard/shard.ts";
import { BlockCache } from "../../engine/sstable/block-cache.ts";
import type { ShardOptions } from "../../shard/shard-options.ts";
import type { ValueOptions } from "../../engine/tree-options.ts";
import { type Scheduler, SimProcess } from "../world/scheduler.ts";
import { SimClock } from "../world/sim-clock.ts";
import { SimDisk, SimulatedCrash, traitsOf } from "../world/sim-disk.ts";
import type { Survival } from "../world/sim-inode.ts";
import type { Trace } from "../world/trace.ts";
import type { Disk } from "../../env/disk.ts";
import { encrypted, isEncryptedSeed } from "../world/sim-encryption.ts";
import { SHARD_MODULES } from "../../node/shard-modules.ts";
import type { ModularEnvironment } from "../../shard/shard-module.ts";

export const DIRECTORY = "/shard-0000";
const CAPACITY_BYTES = 1 << 28;
const KIB = 1024;
export const VALUE_BYTES_MAX = KIB;
/** Share of lives that leave values in the log. */
const SEPARATING = 0.4;
/** Share of lives that read tables past the page cache. */
const READING_DIRECTLY = 0.4;

/** The state of a life. */
export type Condition =
  | { readonly kind: "up" }
  | { readonly kind: "stopped" }
  /** A disk call has crashed the process. */
  | { readonly kind: "dead" }
  /** The shard has replied `failed`, or did not open. */
  | { readonly kind: "failed"; readonly code: string; readonly message: string; readonly wasOpen: boolean };

export class EngineHost {
  readonly disk: SimDisk;
  /** The disk as the engine sees it, which may encrypt. */
  readonly #files: Disk;
  readonly #scheduler: Scheduler;
  readonly #trace: Trace;
  readonly #options: ShardOptions;
  /** True: memtables are flushed only when they are full, not because of the length of the replay. */
  readonly fillsMemtables: boolean;
  readonly #memtableBytes: number;
  readonly #onReply: (reply: ShardReply) => void;
  readonly #onViolation: (what: string) => void;
  #process = new SimProcess("engine");
  /** The machine's clock, which may be wrong. The engine gets the right time with its requests. */
  #clocks: SimClock[] = [];
  #wrongMs = 0;
  #shard: Shard | null = null;
  #state: SharedState | null = null;
  condition: Condition = { kind: "stopped" };
  /** A disk call was made to fail in an earlier life. */
  #hadFailedCalls = false;

  constructor(
    random: Random,
    scheduler: Scheduler,
    trace: Trace,
    onReply: (reply: ShardReply) => void,
    onViolation: (what: string) => void,
  ) {
    this.#scheduler = scheduler;
    this.#trace = trace;
    this.fillsMemtables = random.chance(0.2);
    const shape = shapeOf(random, this.fillsMemtables);
    this.#memtableBytes = random.between(36, 44) * KIB;
    this.#onReply = onReply;
    this.#onViolation = onViolation;
    const delayMs = { min: 0, max: random.between(1, 30) };
    const sync = random.chance(0.8) ? { scheduler, delayMs } : null;
    const seed = random.u32();
    this.disk = new SimDisk(seed, { capacityBytes: CAPACITY_BYTES, sync, ...traitsOf(seed) });
    this.#files = isEncryptedSeed(scheduler.seed) ? encrypted(this.disk, scheduler.seed) : this.disk;
    const tableIo = random.chance(READING_DIRECTLY) ? "direct" : "mmap";
    this.#options = { ...shape, tree: { ...shape.tree, tableIo } };
  }

  get isUp(): boolean {
    return this.condition.kind === "up";
  }

  /** The right time, with which the leader stamps and reads are sent. */
  get wallMs(): number {
    return new SimClock(this.#scheduler, this.#process, 1, 0).wallMs();
  }

  /** Sets the error of the machine's clock. */
  setClock(wrongMs: number): void {
    this.#trace.note(`the clock is wrong by ${wrongMs} ms`);
    for (const clock of this.#clocks) clock.jump(wrongMs - this.#wrongMs);
    this.#wrongMs = wrongMs;
  }

  /** Whether writes of clients are accepted. */
  get isWritable(): boolean {
    return this.#state?.writable === true;
  }

  /** Starts a new life on the disk's content; `condition` has the result. */
  open(): void {
    this.#process = new SimProcess("engine");
    this.#clocks = [];
    this.disk.mount(this.#process);
    const memory = createShardMemory(this.#memtableBytes, 3);
    this.#state = new SharedState(memory.state);
    this.condition = { kind: "up" };
    this.guard(() => {
      this.#shard = Shard.open(this.#environment("shard"), this.#options, memory, (reply) => this.#replied(reply));
    });
  }

  /**
   * Opens another shard of this process in its own directory. Null if that fails; `onReply` or `condition` has the
   * reason.
   */
  openBeside(
    directory: string,
    onReply: (reply: ShardReply) => void,
  ): { readonly shard: Shard | null; readonly memory: ShardMemory } {
    const memory = createShardMemory(this.#memtableBytes, 3);
    let shard: Shard | null = null;
    this.guard(() => {
      try {
        shard = Shard.open(this.#environment("beside"), { ...this.#options, directory }, memory, onReply);
      } catch (cause) {
        if (!(cause instanceof EnvelopeError)) throw cause;
        onReply({ type: "failed", code: cause.code, message: cause.message });
      }
    });
    return { shard, memory };
  }

  /** Runs code that may crash the process. */
  guard(work: () => void): void {
    if (!this.isUp) return;
    try {
      work();
    } catch (thrown) {
      this.#thrown(thrown);
    }
  }

  returnArenas(arenas: number[]): void {
    for (const arena of arenas.splice(0)) this.send({ type: "returnArena", arena });
  }

  send(request: ShardRequest): void {
    this.#shard?.handle(request);
  }

  /** A turn of main's loop begins, so main reads no memtable. */
  noteReaderTurn(): void {
    this.#state?.noteReaderTurn();
  }

  /** Lets the shard work. An exception ends its life. */
  run(work: (shard: Shard) => void): void {
    const shard = this.#shard;
    if (shard !== null) this.guard(() => work(shard));
  }

  /** Lets time pass, so that syncs complete. */
  pass(ms: number): void {
    try {
      this.#scheduler.runUntil(this.#scheduler.nowMs + ms, () => !this.isUp);
    } catch (thrown) {
      this.#thrown(thrown);
    }
  }

  /** Ends the process, or the machine: a power cut loses unsynced data. */
  end(survival: Survival | null): void {
    this.#process.end();
    this.#shard = null;
    this.#hadFailedCalls ||= this.disk.hasFailed;
    if (survival === null) this.disk.kill();
    else this.disk.crash(survival);
    this.condition = { kind: "stopped" };
  }

  /** Whether a planned disk fault explains the shard's failure. */
  get isExcused(): boolean {
    const { condition } = this;
    if (condition.kind !== "failed") return condition.kind === "dead";
    // A full disk may prevent an opening, but must not end an open shard. Reading existing data needs no space. After a
    // failed sync the content of the file is unknown.
    const isLasting = /cannot (?:open|map|read|sync)/.test(condition.message);
    const isFull = condition.code === "DISKFULL" || condition.message.includes("planned DISKFULL");
    if (condition.wasOpen && isFull && !isLasting) return false;
    return this.excuses(condition.code, condition.message);
  }

  /** Whether a planned disk fault explains this error. */
  excuses(code: string, message: string): boolean {
    if (message.includes("planned")) return true;
    if (code === "DISKFULL" && this.disk.isSqueezed) return true;
    return this.disk.hasFailed && (code === "IO" || code === "DISKFULL");
  }

  /** True if a disk call has failed, even in an earlier life, so that the engine may treat the file as damaged. */
  get mayReadsFail(): boolean {
    if (this.disk.hasFailed) return true;
    return this.#hadFailedCalls && this.disk.files().some((path) => path.endsWith(".quarantine"));
  }

  #environment(name: string): ModularEnvironment {
    const log = this.#trace.logger(name);
    return {
      disk: this.#files,
      clock: this.#clock(),
      log,
      blockCache: new BlockCache(8 * KIB),
      modules: SHARD_MODULES,
    };
  }

  #clock(): SimClock {
    const clock = new SimClock(this.#scheduler, this.#process, 1, this.#wrongMs);
    this.#clocks.push(clock);
    return clock;
  }

  #replied(reply: ShardReply): void {
    if (reply.type === "failed") this.#endBy(reply.code, reply.message, true);
    else if (reply.type === "stopped") this.condition = { kind: "stopped" };
    this.#onReply(reply);
  }

  #endBy(code: string, message: string, wasOpen: boolean): void {
    this.condition = { kind: "failed", code, message, wasOpen };
  }

  #thrown(thrown: unknown): void {
    if (thrown instanceof SimulatedCrash) {
      this.#trace.note(`died ${thrown.message}`);
      this.condition = { kind: "dead" };
    } else if (thrown instanceof EnvelopeError) {
      this.#trace.note(`refused: ${thrown.code} ${thrown.message}`);
      this.#endBy(thrown.code, thrown.message, false);
    } else {
      this.condition = { kind: "dead" };
      this.#onViolation(`threw ${thrown instanceof Error ? thrown.stack : String(thrown)}`);
    }
  }
}

/** Separates all values or only large ones; collects early, late or never; with and without memory for hot keys. */
function valuesOf(random: Random): ValueOptions {
  return {
    thresholdBytes: random.chance(0.4) ? 0 : random.between(1, 200),
    collectBelow: random.chance(0.2) ? 0 : random.between(1, 9) / 10,
    segmentBytes: random.between(1, 16) * KIB,
    hotKeyBytes: random.chance(0.5) ? random.between(1, 4) * KIB : 0,
  };
}

/** Draws the options of a shard. Its tables are mapped. */
function shapeOf(random: Random, fillsMemtables: boolean): ShardOptions {
  const shard = shardId(0);
  return {
    shard,
    directory: DIRECTORY,
    log: {
      shard,
      clusterId: new Uint8Array(16).fill(7),
      segmentBytes: random.between(3, 8) * 4 * KIB,
      isDirect: false,
    },
    tree: {
      blockBytes: 128 << random.below(3),
      bloomBitsPerKey: random.between(4, 12),
      compaction: random.chance(0.3) ? "tiered" : "leveled",
      compression: random.chance(0.4) ? "zstd" : "none",
      compressionLevel: 1,
      prefixFilterBytes: random.chance(0.3) ? random.between(1, 4) : 0,
      blockChecks: random.chance(0.7) ? "always" : "first",
      tableIo: "mmap",
      levelBytesBase: 256 << random.below(5),
      level0Tables: random.between(1, 4),
      tableBytesMax: 512 << random.below(4),
      slowRemovalBytes: 256 << random.below(6),
      ...(random.chance(SEPARATING) ? { values: valuesOf(random) } : {}),
    },
    memtableAgeMs: random.chance(0.3) ? random.between(50, 1000) : 0,
    valueBytesMax: VALUE_BYTES_MAX,
    replayBytesMax: fillsMemtables ? 1024 * KIB : random.between(2, 16) * KIB,
    pendingBytesMax: random.between(1, 8) * KIB,
    groupBytesMax: random.between(1, 16) * KIB,
    idleProofMs: random.between(5, 50),
    scrubBytesPerSecond: random.chance(0.5) ? 64 * KIB : 0,
    hasPeers: false,
    scrubIntervalMs: random.between(50, 1000),
    snapshotsMax: 16,
    snapshotAgeMs: 0,
    debtBytesMax: random.between(16, 256) * KIB,
    stepBytes: 256 << random.below(5),
  };
}

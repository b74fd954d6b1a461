/**
 * Holds a directory on a file system without locks (NFS without a lock service, some container volumes). The file
 * `LOCK.owner` names the owner by a random id. The owner changes its first line every second: the heartbeat. Every
 * process uses clocks only to measure durations, so the clocks of several machines need not agree.
 *
 *   owner      trusts its ownership for VALID_MS from the start of a heartbeat, if the file still had its id after it
 *   contender  sees no new heartbeat for SILENCE_MS, then replaces the file by its own (rename), and owns the directory
 *              if the file still has its id SETTLE_MS later
 *
 * The owner writes heartbeats to the file that it created, never to the current file of that name, so it cannot undo a
 * takeover. If two contenders replace the file, the last one wins. This requires that the rename follows soon after the
 * last look at the old file. A contender that was frozen in between waits another SILENCE_MS; by then an owner that it
 * replaced has noticed.
 *
 * An owner that was frozen for too long (a stopped process, a suspended machine, a disk that hung) has to prove its
 * ownership like a contender: it writes one heartbeat, and SETTLE_MS later the file must still have its id. `isHeld`
 * does this before any operation of this process takes effect. The kernel can still carry out an old write after a
 * freeze, but it is never acknowledged.
 */
import {
  closeSync,
  fdatasync,
  fdatasyncSync,
  openSync,
  readFileSync,
  renameSync,
  unlinkSync,
  write,
  writeSync,
} from "node:fs";
import { hostname } from "node:os";
import { openBootTime } from "../system-clocks.ts";
import { errnoOf, nullIfMissing, nullOn } from "../system-error.ts";
import { isRunning, ownThread, type SystemThread } from "../threads/system-thread.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";

const BEAT_MS = 1_000;
const VALID_MS = 3_000;
const SILENCE_MS = 5_000;
const SETTLE_MS = 500;
/** The longest time from the last look at a dead owner's file to its replacement. */
const PROMPT_MS = SETTLE_MS / 2;
const LOOK_MS = 100;
/** How long a file that cannot be read or written is tried again. */
const TRY_MS_MAX = 10_000;

const BEAT_DIGITS = 16;
const OWNER_LINE = 2;
const ID_BYTES = 16;
const MODE = 0o600;
/**
 * In the shared word: another process owns the directory. Other values: until when this one may trust its ownership.
 */
const LOST = -1n;

/** The state that other threads of the process need for `isHeld`. */
export interface HoldShare {
  readonly path: string;
  readonly id: string;
  /** The file that this owner created, even if another file has its name now. */
  readonly fd: number;
  readonly state: SharedArrayBuffer;
}

/** The third line of the file, for operators and for processes of the same machine. */
interface Owner {
  readonly host: string;
  readonly pid: number;
  readonly thread: SystemThread | null;
}

/** `gone`: the file belongs to an owner that no longer runs; `text` is its content. */
export type FoundOwner =
  | { readonly kind: "nobody" }
  | { readonly kind: "gone"; readonly text: string }
  | { readonly kind: "held"; readonly by: string };

/** Finds the owner of the directory. Blocks for SILENCE_MS if only the heartbeat can show whether the owner runs. */
export function findOwner(path: string): FoundOwner {
  const text = readText(path);
  if (text === null) return { kind: "nobody" };
  const owner = recordIn<Owner>(text, OWNER_LINE);
  const runs = owner === null || owner.thread === null ? null : isRunning(owner.thread);
  if (runs === false) return { kind: "gone", text };
  if (runs === true) return { kind: "held", by: describe(owner) };
  // Counts looks instead of time: if the whole machine is suspended meanwhile, the owner still gets the same number of
  // chances.
  for (let looks = 0; looks < SILENCE_MS / LOOK_MS; looks++) {
    pause(LOOK_MS);
    const next = readText(path);
    if (next === null) return { kind: "nobody" };
    if (next !== text) return { kind: "held", by: describe(recordIn<Owner>(next, OWNER_LINE)) };
  }
  return { kind: "gone", text };
}

/** Takes a directory that has no owner, or whose owner is gone; null if another process was faster. */
export function takeHold(path: string, from: Exclude<FoundOwner, { kind: "held" }>): DirectoryHold | null {
  const id = Buffer.from(crypto.getRandomValues(new Uint8Array(ID_BYTES))).toString("hex");
  const madeAs = from.kind === "nobody" ? path : `${path}.${id}`;
  const begunAt = now();
  const fd = create(madeAs, `${beat()}\n${id}\n${JSON.stringify(self())}\n`);
  if (fd === null) return null;
  const hold = new DirectoryHold({ path, id, fd, state: new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT) });
  if (from.kind === "nobody") hold.trustSince(begunAt);
  else if (!replace(path, madeAs, from.text)) unlinkSync(madeAs);
  if (hold.isHeld()) return hold;
  closeSync(fd);
  return null;
}

/** Null if the file exists. */
function create(path: string, text: string): number | null {
  const fd = nullOn(["EEXIST"], () => openSync(path, "wx", MODE));
  if (fd === null) return null;
  writeSync(fd, text);
  fdatasyncSync(fd);
  return fd;
}

/** Replaces the file with this text by the own one; false if the text has changed. */
function replace(path: string, own: string, text: string): boolean {
  const lookedAt = now();
  if (readText(path) !== text) return false;
  renameSync(own, path);
  if (now() - lookedAt > PROMPT_MS) pause(SILENCE_MS);
  return true;
}

export class DirectoryHold {
  readonly share: HoldShare;
  readonly #state: BigInt64Array;
  /** Runs once, when another process owns the directory. `NodeCore` is made after the hold, and sets it. */
  onLost: () => void = () => undefined;
  #timer: NodeJS.Timeout | null = null;
  /** The heartbeat being written. */
  #beating: Promise<void> = Promise.resolve();
  #isReleased = false;

  constructor(share: HoldShare) {
    this.share = share;
    this.#state = new BigInt64Array(share.state);
  }

  /**
   * Whether an operation of this process may take effect now. Normally this only reads the clock. After a freeze it
   * blocks for SETTLE_MS, and longer while the file cannot be read. Any thread.
   */
  isHeld(): boolean {
    if (this.#isTrusted) return true;
    for (const since = now(); !this.#isLost && now() - since < TRY_MS_MAX; ) {
      try {
        const begunAt = now();
        writeSync(this.share.fd, beat(), 0);
        fdatasyncSync(this.share.fd);
        if (!this.#isOwn(readText(this.share.path))) return false;
        pause(SETTLE_MS);
        if (!this.#isOwn(readText(this.share.path))) return false;
        this.trustSince(begunAt);
        if (this.#isTrusted) return true;
      } catch (cause) {
        if (errnoOf(cause) === undefined) throw cause;
        pause(LOOK_MS);
      }
    }
    return false;
  }

  /** Extends the trust: a heartbeat was started at `begunAt`, and after it the file still had the own id. */
  trustSince(begunAt: number): void {
    if (!this.#isLost) Atomics.store(this.#state, 0, BigInt(Math.floor(begunAt + VALID_MS)));
  }

  /** Starts the heartbeats. They do not keep the process alive. */
  start(): void {
    this.#timer = setTimeout(() => {
      this.#beating = this.#beat();
      void this.#beating.then(() => {
        if (this.#isReleased) return;
        if (this.#isLost) this.onLost();
        else this.start();
      });
    }, BEAT_MS);
    this.#timer.unref();
  }

  release(): void {
    this.#isReleased = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.isHeld()) unlinkSync(this.share.path);
    Atomics.store(this.#state, 0, LOST);
    void this.#beating.then(() => closeSync(this.share.fd));
  }

  /** Why `isHeld` returned false. */
  get lossMessage(): string {
    const { path } = this.share;
    return this.#isLost
      ? `another process has taken the directory over (${path})`
      : `${path} cannot be read or written`;
  }

  get #isTrusted(): boolean {
    return now() < Number(Atomics.load(this.#state, 0));
  }

  get #isLost(): boolean {
    return Atomics.load(this.#state, 0) === LOST;
  }

  /** Like `isHeld`, without blocking the thread. After a failure the next heartbeat tries again. */
  async #beat(): Promise<void> {
    try {
      const begunAt = now();
      await writeLater(this.share.fd, beat(), 0);
      await syncLater(this.share.fd);
      if (!this.#isOwn(await readTextLater(this.share.path))) return;
      if (!this.#isTrusted) {
        await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
        if (!this.#isOwn(await readTextLater(this.share.path))) return;
      }
      if (!this.#isReleased) this.trustSince(begunAt);
    } catch (cause) {
      if (errnoOf(cause) === undefined) throw cause;
    }
  }

  /** `text` is null if the file is gone: another process may have created a new one since. */
  #isOwn(text: string | null): boolean {
    if (text?.split("\n")[1] === this.share.id) return true;
    if (!this.#isReleased) Atomics.store(this.#state, 0, LOST);
    return false;
  }
}

function writeLater(fd: number, text: string, position: number): Promise<void> {
  return new Promise((resolve, reject) => write(fd, text, position, (error) => (error ? reject(error) : resolve())));
}

function syncLater(fd: number): Promise<void> {
  return new Promise((resolve, reject) => fdatasync(fd, (error) => (error ? reject(error) : resolve())));
}

/** The text of a lock file; null if it does not exist. */
export function readText(path: string): string | null {
  return nullOn(["ENOENT"], () => readFileSync(path, "latin1"));
}

function readTextLater(path: string): Promise<string | null> {
  return process.getBuiltinModule("node:fs/promises").readFile(path, "latin1").catch(nullIfMissing);
}

/** The JSON in a line of a lock file; null if the line is missing or incomplete. */
export function recordIn<T>(text: string, line: number): T | null {
  return (parseIfJson(text.split("\n")[line] ?? "") ?? null) as T | null;
}

function self(): Owner {
  return { host: hostname(), pid: process.pid, thread: ownThread() };
}

function describe(owner: Owner | null): string {
  return owner === null ? "another process" : `process ${owner.pid} on ${owner.host}`;
}

/** Contains the time, so that it differs from the last heartbeat. */
function beat(): string {
  return String(Math.floor(now() * 1_000)).padStart(BEAT_DIGITS, "0");
}

/** Milliseconds since the machine was started, the same on all threads. */
function now(): number {
  clock ??= openBootTime() ?? uptime;
  return clock();
}

let clock: (() => number) | undefined;

/** For systems without a C library that can be called. */
function uptime(): number {
  return Number.parseFloat(readFileSync("/proc/uptime", "latin1")) * 1_000;
}

function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

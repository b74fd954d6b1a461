/**
 * Keeps a prune from removing files that a running backup needs, and two archives of a database from running at once. A
 * process writes its lock and then lists the others, so of two rivals at least one sees the other. A lock is an empty
 * file, which even a full disk takes:
 *
 *   locks/<kind>.<host>.<process>.<random>
 *
 * A rival removes a lock whose process has ended or which was not renewed. So a holder calls `confirm` before it relies
 * on it.
 */
import { hostname } from "node:os";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { probeProcess } from "../../../env/threads/system-thread.ts";
import { type Location, writeListed } from "./location.ts";
import { Folder, sha256Of } from "../manifest-format.ts";
import { outcomeOf } from "../../../env/retries.ts";

const RENEW_MS = 30_000;
const STALE_MS = 300_000;
const LOCK_NAME = /^locks\/([\w-]+)\.(\w+)\.(\d{1,9})\.[\w-]+$/;
const HOST = sha256Of(hostname()).slice(0, 8);

type LockKind = "backup" | "prune" | `archive-${string}`;

export class LocationLock implements AsyncDisposable {
  readonly #location: Location;
  readonly #name: string;
  readonly #timer: ReturnType<typeof setInterval>;
  #renewal: Promise<unknown> = Promise.resolve();

  private constructor(location: Location, name: string) {
    this.#location = location;
    this.#name = name;
    const renew = (): Promise<void> => this.confirm().then(() => location.write(name, EMPTY_BYTES));
    this.#timer = setInterval(() => {
      this.#renewal = this.#renewal.then(() => outcomeOf(renew()));
    }, RENEW_MS);
  }

  static async take(location: Location, kind: LockKind): Promise<LocationLock> {
    const name = `${Folder.locks}/${kind}.${HOST}.${process.pid}.${crypto.randomUUID()}`;
    await writeListed(location, name, EMPTY_BYTES);
    return new LocationLock(location, name);
  }

  /** The path of another live lock of this kind; null if there is none. */
  async rival(kind: LockKind): Promise<string | null> {
    const locks = await this.#location.list(Folder.locks);
    const nowMs = locks.find(({ name }) => name === this.#name)?.modifiedMs ?? 0;
    for (const { name, modifiedMs } of locks) {
      const [, itsKind, host, pid] = LOCK_NAME.exec(name) ?? [];
      if (itsKind !== kind || name === this.#name) continue;
      const isStale = nowMs - modifiedMs > STALE_MS || (host === HOST && !isOtherProcess(Number(pid)));
      if (!isStale) return `${this.#location.shown}/${name}`;
      await this.#location.remove(name);
    }
    return null;
  }

  /** Throws CONFLICT if a rival has removed the lock. */
  async confirm(): Promise<void> {
    if ((await this.#location.read(this.#name)) !== null) return;
    throw new EnvelopeError("CONFLICT", `another process has removed the lock in ${this.#location.shown}; try again`);
  }

  /** A lock that cannot be removed becomes stale. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await this.#renewal;
    await outcomeOf(this.#location.remove(this.#name));
  }
}

/** A lock with the id of this process was left by an earlier run. */
function isOtherProcess(pid: number): boolean {
  return pid !== process.pid && probeProcess(pid) !== "gone";
}

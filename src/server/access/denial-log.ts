/**
 * The latest refusals on this node for ACL LOG, in memory, the newest first. A repeated refusal within a minute
 * increases the count of its entry, as in Redis. Main thread only.
 */
export interface Denial {
  /** `auth`: a failed login. */
  readonly reason: "auth" | "command" | "key";
  /** The command. */
  readonly object: string;
  readonly username: string;
  /** The client's address. */
  readonly address: string;
}

export interface DenialEntry extends Denial {
  readonly id: number;
  readonly createdMs: number;
  count: number;
  updatedMs: number;
}

const ENTRIES_MAX = 128;
const SAME_MS = 60_000;

export class DenialLog {
  #entries: DenialEntry[] = [];
  #nextId = 0;

  get entries(): readonly DenialEntry[] {
    return this.#entries;
  }

  note(denial: Denial, nowMs: number): void {
    const place = this.#entries.findIndex((entry) => isSame(entry, denial) && nowMs - entry.updatedMs < SAME_MS);
    const [known] = place < 0 ? [] : this.#entries.splice(place, 1);
    const entry = known ?? { ...denial, id: this.#nextId++, createdMs: nowMs, count: 0, updatedMs: nowMs };
    entry.count += 1;
    entry.updatedMs = nowMs;
    this.#entries.unshift(entry);
    if (this.#entries.length > ENTRIES_MAX) this.#entries.pop();
  }

  clear(): void {
    this.#entries = [];
  }
}

function isSame(one: Denial, other: Denial): boolean {
  return one.reason === other.reason && one.object === other.object && one.username === other.username;
}

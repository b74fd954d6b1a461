/**
 * Decides when the shard and the followers learn a new commit index. A message only for that index wakes a thread, and
 * wake-ups are most of what a short entry costs. Plain puts are answered at their commit, so usually nothing waits for
 * them to be applied. The index then travels with later entries:
 *
 *   the entry holds              the leader's shard learns it     the followers and their shards learn it
 *   only plain puts              with a group of entries          with the next append, and with a group of entries
 *   other commands on keys       at once                          the same
 *   anything else, or is long    at once                          at once
 *
 * A timer sends the index when no more entries follow. A read, a question or a listener that needs the applied state
 * ends the delay.
 *
 * The delay changes no answer, because everything that needs an entry waits until it is applied. Main thread only.
 */
import type { ShardLink } from "../../bridge/shard-protocol.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { isUserBucket } from "../../core/companions.ts";
import type { LogIndex } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import { writeRow } from "../../keys/command-table.ts";
import type { RaftEntry } from "../../raft/messages.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Ready } from "../../raft/ready.ts";
import { CommandReader, CommandType, FLAG_SESSION } from "../../record/command-format.ts";
import { ENTRY_HEADER_BYTES } from "../../record/entry-format.ts";

/**
 * The timer sends the commit index after an interval of this length without an append. It must be longer than a commit
 * on a slow disk takes, or else the timer ends the delay of every entry.
 */
const IDLE_MS = 15;
/** It also does so after this many intervals with appends, so that a slow stream of entries is not delayed for long. */
const INTERVALS_MAX = 4;
/** A group of delayed entries ends at either limit, so that applying it takes little time. */
const GROUP_ENTRIES_MAX = 16;
const GROUP_BYTES_MAX = 128 * 1024;
/** After something has waited, this many entries are not delayed, because it will probably wait again. */
const PROMPT_ENTRIES = 16;

const COMMAND = new CommandReader();

/** The parts of a group that the delay uses. */
export interface DelayedGroup {
  readonly raft: Pick<Raft, "role" | "isAlone" | "lastIndex" | "announce">;
  readonly link: Pick<ShardLink, "send">;
  readonly clock: Pick<Clock, "after">;
  readonly demand: ApplyDemand;
  /** Requests a turn. */
  readonly wake: () => void;
}

export interface ApplyDemand {
  /** The last entry that the shard has reported as applied. */
  readonly appliedIndex: number;
  /** Whether a listener or an open question needs every entry as soon as it is committed. */
  readonly isObserved: boolean;
}

export class CommitDelay {
  /** The shard knows that it may apply all entries up to this one. */
  sentIndex: number;
  readonly #group: DelayedGroup;
  /** The commit index of the last Ready. */
  #commitIndex: LogIndex;
  /** Something on this node waits until the entries up to this one are applied. */
  #awaitedIndex = 0;
  /** The last entry that the timer has announced to the followers in this term. */
  #announcedIndex = 0;
  /** The bytes that were appended since the shard last got the commit index. */
  #groupBytes = 0;
  #isTimerSet = false;
  /** Whether entries were appended since the timer was set. */
  #hasAppended = false;
  /** The intervals since the timer last sent the commit index. */
  #intervalCount = 0;

  /** `knownCommit` is the index that the shard knew as committed after its recovery. */
  constructor(group: DelayedGroup, knownCommit: LogIndex) {
    this.#group = group;
    this.sentIndex = this.#commitIndex = knownCommit;
  }

  /** Gives the shard the entries of a Ready, and its commit index if that is due. */
  send({ entries, commitIndex, roleChanged }: Ready): void {
    const { raft, link, demand } = this.#group;
    const isLeader = raft.role === "leader";
    this.#commitIndex = commitIndex;
    if (roleChanged) this.#announcedIndex = 0;
    for (const entry of entries) this.#note(entry, isLeader);
    const isAwaited = this.#awaitedIndex > demand.appliedIndex || demand.isObserved;
    const last = entries.at(-1);
    if (last !== undefined) {
      // The entries on the disk of a single voter are committed.
      const decidesAlone = isLeader && raft.isAlone;
      const isFull = commitIndex >= this.sentIndex + GROUP_ENTRIES_MAX || this.#groupBytes >= GROUP_BYTES_MAX;
      const isDue = isAwaited || isFull || decidesAlone;
      const told = isDue ? commitIndex : (Math.min(commitIndex, this.sentIndex) as LogIndex);
      const applyThrough = decidesAlone ? last.index : told;
      link.send({
        type: "append",
        entries: entries.map((entry) => entry.bytes),
        commitIndex: told,
        applyThrough,
        wantResults: isLeader,
      });
      if (isDue) this.#groupBytes = 0;
      this.sentIndex = applyThrough;
      this.#hasAppended = true;
    } else if (isAwaited) this.flush();
    this.#setTimerIfNeeded();
  }

  /** Something on this node waits until this entry is applied. The caller requests a turn. */
  expect(index: number): void {
    this.#awaitedIndex = Math.max(this.#awaitedIndex, index + PROMPT_ENTRIES);
    this.flush();
  }

  /** Something on a follower waits until this entry is applied there. The caller requests a turn. */
  expectOnFollowers(index: number): void {
    this.#group.raft.announce(index + PROMPT_ENTRIES);
  }

  /** Lets the shard apply all that is committed. */
  flush(): void {
    if (this.#commitIndex <= this.sentIndex) return;
    this.#group.link.send({ type: "commit", commitIndex: this.#commitIndex });
    this.sentIndex = Math.max(this.sentIndex, this.#commitIndex);
    this.#groupBytes = 0;
  }

  /** Called when the shard's data has been replaced. `knownCommit` is the commit index of the new data. */
  restart(knownCommit: LogIndex): void {
    this.sentIndex = this.#commitIndex = knownCommit;
  }

  #note({ index, bytes, configuration }: RaftEntry, isLeader: boolean): void {
    this.#groupBytes += bytes.length;
    const waiters = configuration !== null || bytes.length >= GROUP_BYTES_MAX ? "replicas" : waitersOf(bytes);
    if (waiters === "none" || (waiters === "leader" && !isLeader)) return;
    this.#awaitedIndex = Math.max(this.#awaitedIndex, index);
    if (waiters === "replicas") this.#group.raft.announce(index);
  }

  get #isDelaying(): boolean {
    const { raft } = this.#group;
    if (this.#commitIndex > this.sentIndex) return true;
    return raft.lastIndex > this.#announcedIndex && raft.role === "leader" && !raft.isAlone;
  }

  #setTimerIfNeeded(): void {
    if (this.#isTimerSet || !this.#isDelaying) return;
    this.#isTimerSet = true;
    this.#hasAppended = false;
    this.#group.clock.after(IDLE_MS, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const { raft, wake } = this.#group;
    this.#isTimerSet = false;
    if (this.#isDelaying && (!this.#hasAppended || ++this.#intervalCount === INTERVALS_MAX)) {
      this.#intervalCount = 0;
      this.#announcedIndex = raft.lastIndex;
      raft.announce(raft.lastIndex);
      this.flush();
      wake();
    }
    this.#setTimerIfNeeded();
  };
}

/** The replicas on which something may wait until this entry is applied. */
function waitersOf(entry: Uint8Array): "none" | "leader" | "replicas" {
  // An entry without commands begins a term.
  let waiters: "none" | "leader" | "replicas" = entry.length === ENTRY_HEADER_BYTES ? "replicas" : "none";
  COMMAND.over(entry);
  for (let offset = ENTRY_HEADER_BYTES; offset < entry.length && waiters !== "replicas"; ) {
    offset = COMMAND.read(offset, entry.length);
    const { type, flags, bucket } = COMMAND;
    if (offset < 0 || !isUserBucket(bucket)) waiters = "replicas";
    else if (type !== CommandType.put || (flags & FLAG_SESSION) !== 0)
      waiters = type === CommandType.transaction || writeRow(type) !== undefined ? "leader" : "replicas";
  }
  COMMAND.over(EMPTY_BYTES);
  return waiters;
}

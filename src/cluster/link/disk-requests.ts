/**
 * Converts the work of the Raft core into requests to the shard: hard states, entries and their commit
 * (commit-delay.ts), reads of old entries, and the part of the log that is not needed any more. Main thread only.
 */
import type { ShardLink } from "../../bridge/shard-protocol.ts";
import { type LogIndex, logIndex } from "../../core/ids.ts";
import type { Ready } from "../../raft/ready.ts";
import type { CommitDelay } from "./commit-delay.ts";

export class DiskRequests {
  readonly #link: ShardLink;
  readonly #commits: CommitDelay;
  readonly #retainedBytes: number;
  /** Below any index, so that the first release is sent. */
  #sentRelease = -1;
  #keptIndex = 0;
  #keeperCount = 0;

  /** `retainedBytes`: log that is kept for members that are behind. */
  constructor(link: ShardLink, commits: CommitDelay, retainedBytes: number) {
    this.#link = link;
    this.#commits = commits;
    this.#retainedBytes = retainedBytes;
  }

  send(ready: Ready): void {
    const link = this.#link;
    const { hardState } = ready;
    if (hardState !== null) link.send({ type: "saveHardState", term: hardState.term, vote: hardState.vote });
    this.#commits.send(ready);
    for (const read of ready.reads) link.send({ type: "readEntries", from: read.from, bytesMax: read.bytesMax });
  }

  /** Called when the shard's data has been replaced. `knownCommit` is the commit index of the new data. */
  restart(knownCommit: LogIndex): void {
    this.#commits.restart(knownCommit);
    this.#sentRelease = -1;
    this.#keptIndex = 0;
  }

  /** Sends `keepLog` and returns true, unless the shard knows these numbers. */
  keep(index: number, keeperCount: number): boolean {
    if (index === this.#keptIndex && (index === 0 || keeperCount === this.#keeperCount)) return false;
    this.#keptIndex = index;
    this.#keeperCount = keeperCount;
    this.#link.send({ type: "keepLog", index: logIndex(index), keeperCount });
    return true;
  }

  /** Lets the shard release the log below this index. Returns true if the index is new to the shard. */
  release(index: LogIndex): boolean {
    if (index <= this.#sentRelease) return false;
    this.#sentRelease = index;
    this.#link.send({ type: "release", index, retainedBytes: this.#retainedBytes });
    return true;
  }
}

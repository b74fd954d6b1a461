/**
 * Converts the work of the Raft core into requests to the shard: hard states, entries, how far they are committed and
 * may be applied, reads of old entries, and the part of the log that is not needed any more. It remembers what it has
 * sent, so that a commit index is sent only when it has changed. Main thread only.
 */
import type { ShardLink } from "../../bridge/shard-protocol.ts";
import type { LogIndex } from "../../core/ids.ts";
import type { Ready } from "../../raft/ready.ts";

export class DiskRequests {
  readonly #link: ShardLink;
  readonly #retainedBytes: number;
  /** The shard knows that it may apply all entries up to this one. */
  sentCommit: number;
  /** Below any index, so that the first release is sent. */
  #sentRelease = -1;

  /**
   * `knownCommit`: the index that the shard knew as committed after its recovery. `retainedBytes`: log that is kept for
   * members that are behind.
   */
  constructor(link: ShardLink, knownCommit: LogIndex, retainedBytes: number) {
    this.#retainedBytes = retainedBytes;
    this.#link = link;
    this.sentCommit = knownCommit;
  }

  /**
   * `wantResults`: this node has clients that wait for the results of these entries. `decidesAlone`: entries on this
   * leader's disk are committed.
   */
  send(ready: Ready, wantResults: boolean, decidesAlone: boolean): void {
    const link = this.#link;
    const { hardState, entries, commitIndex } = ready;
    if (hardState !== null) link.send({ type: "saveHardState", term: hardState.term, vote: hardState.vote });
    const last = entries.at(-1);
    if (last !== undefined) {
      const applyThrough = decidesAlone ? last.index : commitIndex;
      link.send({
        type: "append",
        entries: entries.map((entry) => entry.bytes),
        commitIndex,
        applyThrough,
        wantResults,
      });
      this.sentCommit = applyThrough;
    } else if (commitIndex > this.sentCommit) {
      this.sentCommit = commitIndex;
      link.send({ type: "commit", commitIndex });
    }
    for (const read of ready.reads) link.send({ type: "readEntries", from: read.from, bytesMax: read.bytesMax });
  }

  /** Called when the shard's data has been replaced. `knownCommit` is the commit index of the new data. */
  restart(knownCommit: LogIndex): void {
    this.sentCommit = knownCommit;
    this.#sentRelease = -1;
  }

  /** Lets the shard release the log below this index. Returns true if the index is new to the shard. */
  release(index: LogIndex): boolean {
    if (index <= this.#sentRelease) return false;
    this.#sentRelease = index;
    this.#link.send({ type: "release", index, retainedBytes: this.#retainedBytes });
    return true;
  }
}

/**
 * Finds the members that are behind in one shard that this node leads, and follows each until it has caught up
 * (member-lag.ts). Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { ShardLag } from "../../core/reports/lag-report.ts";
import type { Logger } from "../../env/environment.ts";
import type { MemberProgress } from "../../raft/progress.ts";
import { type LagSample, MemberLag } from "./member-lag.ts";
import type { SnapshotSource } from "./snapshot-source.ts";

/** The commit index is noted at this interval. */
const MARK_MS = 1_000;
/** A member is behind if it lacks the oldest of so many marks. */
const MARKS_MAX = 4;

/** The leader of one shard. */
export interface LagParts {
  readonly shard: number;
  readonly raft: {
    readonly commitIndex: number;
    readonly appendedBytes: number;
    readonly progresses: readonly MemberProgress[];
  };
  readonly source: Pick<SnapshotSource, "isMaking" | "byteCount" | "fetchedBytesOf">;
  readonly retainedBytes: number;
  readonly log: Logger;
}

/** What this node knows of a member apart from Raft. */
export type PeerState = (node: NodeId, shard: number) => Pick<LagSample, "link" | "restartCount" | "disk">;

export class ShardLags {
  /** The first entry that the log should keep; 0 for none. */
  keptIndex = 0;
  readonly #parts: LagParts;
  readonly #lags = new Map<MemberProgress, MemberLag>();
  /** Commit indexes, the oldest first. */
  readonly #marks: number[] = [];
  #markedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: LagParts) {
    this.#parts = parts;
  }

  /** Called at every tick. True if a member has begun or ceased to be hindered. */
  tick(nowMs: number, stateOf: PeerState): boolean {
    const { raft, source, retainedBytes, log, shard } = this.#parts;
    const { progresses, appendedBytes } = raft;
    let hasNews = false;
    this.#mark(nowMs);
    for (const [progress, { cause }] of this.#lags) {
      if (progresses.includes(progress) && !this.#hasCaughtUp(progress)) continue;
      this.#lags.delete(progress);
      hasNews ||= cause !== null;
    }
    this.keptIndex = 0;
    for (const progress of progresses) {
      if (!this.#lags.has(progress) && !this.#isBehind(progress)) continue;
      const fetchedBytes = source.fetchedBytesOf(progress.id, progress.snapshot?.id ?? 0);
      const known = { nowMs, progress, appendedBytes, fetchedBytes, isMakingSnapshot: source.isMaking };
      const sample = { ...known, ...stateOf(progress.id, shard) };
      const lag = this.#lags.get(progress) ?? new MemberLag(sample, retainedBytes);
      const wasHindered = lag.cause !== null;
      this.#lags.set(progress, lag);
      lag.update(sample);
      if (lag.keptIndex > 0) this.keptIndex = Math.min(lag.keptIndex, this.keptIndex || lag.keptIndex);
      if (wasHindered === (lag.cause !== null)) continue;
      hasNews = true;
      if (!wasHindered) log.warn("a member does not catch up", { shard, member: progress.id, cause: lag.cause });
    }
    return hasNews;
  }

  get reports(): readonly ShardLag[] {
    const { shard, raft, source } = this.#parts;
    return Array.from(this.#lags, ([{ id, matchIndex, receivedIndex, snapshot }, { cause }]) => ({
      shard,
      node: id,
      entries: Math.max(0, raft.commitIndex - Math.min(matchIndex, receivedIndex)),
      ...(snapshot !== null && {
        fetchedBytes: Math.min(source.byteCount, source.fetchedBytesOf(id, snapshot.id)),
        snapshotBytes: source.byteCount,
      }),
      ...(cause !== null && { cause }),
    }));
  }

  #mark(nowMs: number): void {
    const { raft } = this.#parts;
    if (raft.progresses.length === 0) this.#marks.length = 0;
    else if (nowMs - this.#markedMs >= MARK_MS) {
      this.#markedMs = nowMs;
      if (this.#marks.push(raft.commitIndex) > MARKS_MAX) this.#marks.shift();
    }
  }

  #isBehind(progress: MemberProgress): boolean {
    return progress.state === "snapshot" || (this.#marks.length === MARKS_MAX && !holds(progress, this.#marks[0]!));
  }

  /** It has been sent all committed entries, and lacks only recent ones. */
  #hasCaughtUp(progress: MemberProgress): boolean {
    const { state, nextIndex } = progress;
    return (
      state === "replicate" && nextIndex > this.#parts.raft.commitIndex && holds(progress, this.#marks.at(-2) ?? 0)
    );
  }
}

/** A member that was restored from an old copy has less than it has acknowledged. */
function holds({ matchIndex, receivedIndex }: MemberProgress, index: number): boolean {
  return matchIndex >= index && receivedIndex >= index;
}

/**
 * A leader's judgement of one member that is behind in its shard: whether it gains on the writes, why not, and whether
 * the log is kept for it. It does no I/O. Main thread only.
 *
 * The *backlog* is the bytes of the entries that the leader has appended, less the bytes of the entries and snapshots
 * that the member has received. Only its changes have a meaning. The size of the log on disk does not count, because a
 * short entry takes a whole block there.
 */
import type { LagCause } from "../../core/reports/lag-report.ts";
import { REPEATED_RESTARTS_MIN } from "../../core/reports/link-report.ts";
import type { MemberProgress } from "../../raft/progress.ts";

/** Gains are measured over at least this time. */
const GAIN_MS = 10_000;
/** A member that has not gained for this time does not catch up. */
const NO_GAIN_MS = 30_000;
/** The log is kept for this time after an offer, whatever has been fetched. */
const START_MS = 10_000;
/** No log is kept for a member that has received nothing for this time. */
const IDLE_MS_MAX = 60_000;
/** One snapshot may be fetched in vain by chance. */
const WASTED_SNAPSHOTS_MIN = 2;

/** What the leader knows of the member at one tick. */
export interface LagSample {
  readonly nowMs: number;
  readonly progress: MemberProgress;
  /** The bytes of all entries of this leader. */
  readonly appendedBytes: number;
  /** The bytes that the member has fetched of the snapshot that it is offered. */
  readonly fetchedBytes: number;
  readonly isMakingSnapshot: boolean;
  /** These two are the verdict of peers/link-watch.ts. */
  readonly link: "up" | "breaking" | "down";
  readonly restartCount: number;
  /** "full": it refuses entries. */
  readonly disk: "well" | "full" | "hung";
}

/** A snapshot and the entries after it. */
interface Transfer {
  /** Both are 0 while the snapshot is being made. */
  readonly id: number;
  readonly index: number;
  readonly beganMs: number;
  readonly firstBacklog: number;
  fetchedBytes: number;
}

export class MemberLag {
  /** The first entry that the log should keep for the member; 0 for none. */
  keptIndex = 0;
  /** Why the member does not catch up; null if it does, or may. */
  cause: LagCause | null = null;
  readonly #slackBytes: number;
  readonly #firstRestartCount: number;
  #last: Pick<LagSample, "nowMs"> & Pick<MemberProgress, "matchIndex">;
  #transfer: Transfer | null = null;
  /** The bytes of all snapshots that it has fetched. */
  #fetchedBytes = 0;
  /** When it last received something. */
  #movedMs: number;
  #gainedMs: number;
  /** The backlog directly after a delivery. Deliveries come in lumps, so only such points are compared. */
  #mark: { readonly ms: number; readonly backlog: number };
  #wastedCount = 0;
  /** The cause of the last snapshot that was fetched in vain, and until when it counts. */
  #waste: { readonly cause: LagCause; readonly untilMs: number } | null = null;

  /** `slackBytes`: how far the backlog may grow during a transfer before the log is released. */
  constructor(sample: LagSample, slackBytes: number) {
    const { nowMs, progress } = sample;
    this.#slackBytes = slackBytes;
    this.#firstRestartCount = sample.restartCount;
    this.#last = { nowMs, matchIndex: progress.matchIndex };
    this.#movedMs = nowMs;
    this.#gainedMs = nowMs;
    this.#mark = { ms: nowMs, backlog: this.#backlog(sample) };
  }

  /** Called at every tick. */
  update(sample: LagSample): void {
    const { nowMs, progress, link } = sample;
    const hasFetched = this.#followTransfer(sample);
    const backlog = this.#backlog(sample);
    if (hasFetched || progress.matchIndex > this.#last.matchIndex) this.#noteDelivery(nowMs, backlog);
    // The member is not to blame for these times.
    if (link === "down" || isAwaitingSnapshot(sample)) this.#gainedMs += nowMs - this.#last.nowMs;
    if (link === "down") this.#mark = { ms: nowMs, backlog };
    this.#last = { nowMs, matchIndex: progress.matchIndex };
    this.keptIndex = this.#isWorthLog(sample, backlog) ? Math.max(this.#transfer!.index, progress.matchIndex) + 1 : 0;
    this.cause = link === "down" ? null : this.#causeOf(sample);
  }

  #backlog({ appendedBytes, progress }: LagSample): number {
    return appendedBytes - progress.storedBytes - this.#fetchedBytes;
  }

  /** True if the member has fetched more of a snapshot. */
  #followTransfer(sample: LagSample): boolean {
    const { nowMs, progress, fetchedBytes, link } = sample;
    if (progress.state !== "snapshot") return false;
    const { id = 0, index = 0 } = progress.snapshot ?? {};
    let transfer = this.#transfer;
    if (transfer?.id !== id || (transfer.fetchedBytes === 0 && link === "down")) {
      if (transfer !== null && transfer.fetchedBytes > 0) this.#noteWaste(nowMs, transfer);
      transfer = { id, index, beganMs: nowMs, firstBacklog: this.#backlog(sample), fetchedBytes: 0 };
      this.#transfer = transfer;
    }
    if (fetchedBytes <= transfer.fetchedBytes) return false;
    this.#fetchedBytes += fetchedBytes - transfer.fetchedBytes;
    transfer.fetchedBytes = fetchedBytes;
    return true;
  }

  /** If the log was to be kept, the leader's disk had no room for it. The next attempt would end like this one. */
  #noteWaste(nowMs: number, { beganMs }: Transfer): void {
    this.#wastedCount += 1;
    if (this.#wastedCount < WASTED_SNAPSHOTS_MIN) return;
    this.#waste = { cause: this.keptIndex > 0 ? "leader" : "bandwidth", untilMs: nowMs + 2 * (nowMs - beganMs) };
  }

  #noteDelivery(nowMs: number, backlog: number): void {
    this.#movedMs = nowMs;
    if (nowMs - this.#mark.ms < GAIN_MS) return;
    if (backlog < this.#mark.backlog) this.#gainedMs = nowMs;
    this.#mark = { ms: nowMs, backlog };
  }

  /** The whole transfer counts, so that a short burst of writes does not waste a long one. */
  #isWorthLog(sample: LagSample, backlog: number): boolean {
    const { nowMs, link, disk } = sample;
    const transfer = this.#transfer;
    if (transfer === null) return false;
    const isStarting = transfer.id === 0 ? isAwaitingSnapshot(sample) : nowMs - transfer.beganMs < START_MS;
    if (isStarting && link === "up" && disk === "well") return true;
    const isMoving = transfer.fetchedBytes > 0 && nowMs - this.#movedMs < IDLE_MS_MAX;
    return isMoving && backlog <= transfer.firstBacklog + this.#slackBytes;
  }

  #causeOf(sample: LagSample): LagCause | null {
    const { nowMs, progress, link, disk } = sample;
    const isStill = nowMs - this.#movedMs >= GAIN_MS;
    const isLosing = nowMs - this.#gainedMs >= NO_GAIN_MS;
    if (disk !== "well") return disk === "full" ? "room" : "disk";
    const isRestarting = sample.restartCount - this.#firstRestartCount >= REPEATED_RESTARTS_MIN;
    if (isRestarting && (isStill || isLosing) && link !== "breaking") return "restarts";
    if (isStill && progress.receivedIndex < progress.matchIndex) return "copy";
    if (link === "breaking" && (isStill || isLosing)) return "mtu";
    if (!isLosing) return this.#waste !== null && nowMs < this.#waste.untilMs ? this.#waste.cause : null;
    if (progress.state !== "snapshot") return isMostlyReceived(progress) ? "disk" : "bandwidth";
    if (progress.hasSnapshotFailed) return "leader";
    // A member refuses a snapshot that does not fit.
    return isStill && progress.snapshot !== null && sample.fetchedBytes === 0 ? "room" : "bandwidth";
  }
}

function isAwaitingSnapshot({ progress, isMakingSnapshot }: LagSample): boolean {
  return progress.state === "snapshot" && progress.snapshot === null && isMakingSnapshot;
}

/** Whether most of the unacknowledged entries have arrived, and wait for the member's disk. */
function isMostlyReceived({ matchIndex, receivedIndex, nextIndex }: MemberProgress): boolean {
  return 2 * (receivedIndex - matchIndex) >= nextIndex - matchIndex;
}

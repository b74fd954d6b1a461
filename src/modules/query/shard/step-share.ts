/**
 * How long the leader makes the next step of a build. A logged step cannot end early, so it is short after one has kept
 * a request waiting. Each step also costs a sync, so it is long while the shard has nothing else to do. Shard thread.
 */
import { othersWait } from "../../../shard/store/step-timer.ts";

/**
 * Multiples of the usual visits: while requests wait, between other work, and in an idle shard. Only a plain index gets
 * more than the usual, because its rows take half the time of others.
 */
const [SHARE_MIN, BUSY_SHARE_MAX, IDLE_SHARE_MAX] = [1 / 8, 2, 4];
const GROWTH = 1.15;

export class StepShare {
  share = BUSY_SHARE_MAX;
  /** Whether a query or a write has run since the last step. A shard on the main thread sees no waiting request. */
  wasBusy = false;

  /** A step has been applied. */
  noteStep(): void {
    const shareMax = this.wasBusy ? BUSY_SHARE_MAX : IDLE_SHARE_MAX;
    this.share = othersWait() ? SHARE_MIN : Math.min(shareMax, GROWTH * this.share);
    this.wasBusy = false;
  }
}

/**
 * A leader's part in taking a moment (taker.ts): it pauses its shards and reports their newest stamp, then pins the
 * moment and continues with larger stamps.
 *
 * Safety does not depend on the pause or its timer. A moment is pinned only if no shard has stamped anything since the
 * report and each is still in the same term. The pause makes that likely. Main thread only.
 */
import { unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import { firstStampAt, isAbove, laterStamp, type Stamp } from "../../core/stamp.ts";
import { gather } from "../../core/waiting.ts";
import type { Clock, Timer } from "../../env/clock.ts";
import type { PinMoment } from "../../record/system/pin-format.ts";
import { type Done, errorResult, isError, OK, type Result, writtenResult } from "../../record/result.ts";
import type { ClusterSettings } from "../api/cluster-settings.ts";
import { waiterOf } from "../api/request.ts";
import type { Lane } from "../routing/lane.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Turns } from "../turns.ts";
import type { MomentAsk } from "./barrier-format.ts";
import { pinCommand, worstOf } from "./pin-commands.ts";

export const LEADER_MISSING = errorResult(
  "UNAVAILABLE",
  "a snapshot needs the leaders of all shards, and one did not take part",
);

export interface BarrierParts {
  readonly lanes: readonly Lane[];
  readonly time: Clock;
  readonly turns: Pick<Turns, "wake" | "isStopped">;
  readonly settings: Pick<ClusterSettings, "electionMs" | "syncsAllPins">;
}

interface Pause {
  readonly requester: NodeId;
  readonly askId: number;
  readonly reported: readonly { readonly group: ShardGroup; readonly term: number; readonly stamp: Stamp }[];
}

export class Barrier {
  readonly #node: BarrierParts;
  #pause: Pause | null = null;
  #timer: Timer | null = null;

  constructor(node: BarrierParts) {
    this.#node = node;
  }

  /** A `pause` is answered during the call. */
  asked(requester: NodeId, ask: MomentAsk, answer: Done): void {
    switch (ask.kind) {
      case "pause":
        return answer(this.#begin(requester, ask));
      case "pin":
        if (this.#pause?.requester !== requester || this.#pause.askId !== ask.paused) return answer(LEADER_MISSING);
        return this.#pin(this.#pause, ask.moment, answer);
      case "resume":
        if (this.#pause?.requester === requester) this.#resume();
        return;
      default:
        unreachable(ask);
    }
  }

  #begin(requester: NodeId, { askId, shards, pauseMs }: Extract<MomentAsk, { kind: "pause" }>): Result {
    const { lanes, time, settings } = this.#node;
    this.#resume();
    const groups = shards.flatMap((shard) => lanes[shard]?.group ?? []);
    if (groups.length < shards.length || !groups.every((group) => group.accepting)) return LEADER_MISSING;
    const reported = groups.map((group) => ({ group, term: group.term, stamp: group.newestStamp }));
    this.#pause = { requester, askId, reported };
    if (pauseMs > 0) {
      for (const group of groups) group.isPaused = true;
      this.#timer = time.after(Math.min(pauseMs, settings.electionMs), () => this.#resume());
    }
    // Include the present time, so that keys that have expired here have expired at the moment too.
    return writtenResult(reported.map(({ stamp }) => stamp).reduce(laterStamp, firstStampAt(time.wallMs())));
  }

  #pin({ reported }: Pause, moment: PinMoment, answer: Done): void {
    this.#resume();
    this.#pause = null;
    const isUnchanged = reported.every(
      ({ group, term, stamp }) => group.accepting && group.term === term && !isAbove(group.newestStamp, stamp),
    );
    if (!isUnchanged) return answer(LEADER_MISSING);
    const write = pinCommand(moment, this.#node.settings.syncsAllPins);
    // A query can read a shard that takes no writes without a pin (modules/query/ports/one-moment.ts).
    const needsNoPin = (refusal: Result): boolean =>
      isError(refusal) && refusal.code === "DISKFULL" && moment.holders.every(({ isOfQuery }) => isOfQuery);
    const pin = (place: number, done: Done): void => {
      const { group } = reported[place]!;
      group.observeStamp(moment.stamp);
      const outcome = group.admission!.write(write, waiterOf(done), 0);
      if (typeof outcome !== "number") done(needsNoPin(outcome) ? OK : outcome);
    };
    gather(reported.length, pin, (results) => answer(worstOf(results)));
  }

  #resume(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
    for (const { group } of this.#pause?.reported ?? []) group.isPaused = false;
    this.#node.turns.wake();
  }
}

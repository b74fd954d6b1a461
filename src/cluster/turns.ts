/**
 * The turns of a node. A turn runs after the events of the loop that filled it, so that one sync, one frame and one
 * write to each socket serve all of them:
 *
 *   waiting operations move → groups are driven → peers get their frames → shards get requests, and disks work
 *                                    ▲                                            │
 *                                    └──── replies of shards on this thread ──────┤
 *                                          clients get their answers ◄────────────┘ → shards on this thread apply
 *
 * Frames leave before the disk works, so that followers sync while the leader does. Between turns, shards on this
 * thread do their flushes and compactions, one bounded step at a time. Main thread only.
 */
import type { Timer } from "../env/clock.ts";
import { Backlog } from "./backlog.ts";
import type { ClusterTime } from "./peers/cluster-time.ts";
import type { GroupEvents } from "./group/group-events.ts";
import type { ShardGroup } from "./group/shard-group.ts";
import type { Lane } from "./routing/lane.ts";
import { TouchedGroups } from "./touched-groups.ts";
import { LOCAL_SHARD } from "../core/ids.ts";

/** While requests keep arriving, a turn waits for up to this many polls of the sockets, which saves syncs. */
const LINGER_POLLS_MAX = 4;
/**
 * The most passes from Raft to the disk and back in one turn: to write, to answer, and for the work that the answers
 * cause.
 */
const PASSES_MAX = 4;

/** The node's own work at a tick and in a turn. */
export interface TurnEvents {
  ticked(nowMs: number): void;
  begun(): void;
  flushPeers(): void;
  ended(): void;
}

export class Turns {
  readonly touched = new TouchedGroups(LOCAL_SHARD + 1);
  readonly backlog = new Backlog();
  /** Sends the replies that a turn has gathered. `ClusterNode.onTurnEnd` sets it, and again when the ports open. */
  flushClients: (() => void) | null = null;
  /** Also true before `start`: a node with a shard that cannot be opened has no turns. */
  isScheduled = true;
  isStopped = false;
  count = 0;
  readonly #time: ClusterTime;
  readonly #tickMs: number;
  readonly #events: TurnEvents;
  /** While a turn is "driving", it still sends new frames and handles new replies. */
  #phase: "idle" | "driving" | "ending" = "idle";
  /** Counts the requests for a turn. */
  #arrivals = 0;
  /**
   * The writes of one poll of the sockets share the time of the first. A time from before the poll would stamp a write
   * earlier than its client sent it, and a restore to a time in between would include it.
   */
  #writesWallMs = 0;
  #isTimeCurrent = false;
  #isUrged = false;
  #isStepScheduled = false;
  #dueTimer: Timer | null = null;
  #tickTimer: Timer | null = null;

  constructor(time: ClusterTime, tickMs: number, events: TurnEvents) {
    this.#time = time;
    this.#tickMs = tickMs;
    this.#events = events;
  }

  start(lanes: readonly Lane[]): void {
    this.touched.serve(lanes.map(({ group }) => group));
    this.backlog.lanes = lanes;
    this.isScheduled = false;
    this.wake();
  }

  startTicks(): void {
    this.#scheduleTick();
    this.wake();
  }

  /** Also drives a group whose lane has been added to the list that `start` got. */
  add(group: ShardGroup): void {
    this.touched.serve([group]);
    this.wake();
  }

  /** Also drives the local shard of quorum buckets. */
  addLocal(group: ShardGroup): void {
    this.backlog.local = {
      isWaiting: false,
      pump: () => undefined,
      get congested() {
        return group.congested;
      },
    };
    this.add(group);
  }

  stop(): void {
    this.isStopped = true;
    this.#dueTimer?.cancel();
    this.#tickTimer?.cancel();
  }

  get isRunning(): boolean {
    return this.#phase !== "idle";
  }

  /** Asks for a turn. */
  readonly wake = (): void => {
    this.#arrivals += 1;
    if (this.isScheduled || this.isStopped) return;
    this.isScheduled = true;
    this.#linger(0);
  };

  /** Like `wake`, for a caller that will call `run` itself before the event loop continues. */
  expectRun(): void {
    if (!this.isStopped) this.isScheduled = true;
  }

  /** Asks for a turn, unless the present one has yet to flush the peers. */
  readonly wakeForPeers = (): void => {
    if (this.#phase !== "driving") this.wake();
  };

  /** Returns the callbacks with which the group of a shard asks for turns. */
  eventsOf(shard: number): Pick<GroupEvents, "touched" | "gathered" | "urged" | "wake" | "replied" | "turnWallMs"> {
    const { touched, backlog } = this;
    return {
      touched: () => touched.touch(shard),
      gathered: () => {
        if (!this.#isTimeCurrent) this.#writesWallMs = this.#time.wallMs();
        this.#isTimeCurrent = true;
        touched.touch(shard);
        this.wake();
      },
      urged: () => {
        this.#isUrged = true;
      },
      wake: () => {
        touched.touch(shard);
        backlog.noteLoad(shard);
        this.wake();
      },
      replied: () => {
        touched.touch(shard);
        if (this.#phase === "idle") this.wake();
      },
      turnWallMs: () => this.#writesWallMs,
    };
  }

  runIfUrged(): void {
    if (this.#isUrged && this.isScheduled && !this.isRunning) this.run();
  }

  run(): void {
    this.isScheduled = this.#isUrged = false;
    if (this.isStopped) return;
    const { touched, backlog } = this;
    this.count += 1;
    this.#phase = "driving";
    touched.beginTurn();
    backlog.pump();
    this.#events.begun();
    let passes = 0;
    for (; passes < PASSES_MAX && touched.drive(); passes++) {
      this.#events.flushPeers();
      touched.flush();
    }
    this.#phase = "ending";
    if (passes === 0) this.#events.flushPeers();
    for (const shard of touched.shards) backlog.noteLoad(shard);
    this.flushClients?.();
    touched.endTurn();
    if (touched.owesSteps) {
      this.flushClients?.();
      this.#scheduleStep();
    }
    this.#phase = "idle";
    this.#isTimeCurrent = false;
    if (passes === PASSES_MAX) this.wake();
    this.#events.ended();
  }

  /** The turn begins when a poll of the sockets has brought nothing new, or after enough polls. */
  #linger(polls: number): void {
    const seen = this.#arrivals;
    this.#time.own.soon(() => {
      this.#isTimeCurrent = false;
      // A turn that ran meanwhile has done this one's work.
      if (!this.isScheduled) return;
      if (this.#arrivals > seen && polls < LINGER_POLLS_MAX) this.#linger(polls + 1);
      else this.run();
    });
  }

  #scheduleTick(): void {
    this.#tickTimer = this.#time.after(this.#tickMs, () => {
      if (!this.isStopped) this.#events.ticked(this.#time.monotonicMs());
      if (!this.isStopped) this.#scheduleTick();
    });
  }

  #scheduleStep(): void {
    if (this.#isStepScheduled) return;
    this.#isStepScheduled = true;
    this.#time.soon(() => {
      this.#isStepScheduled = false;
      if (this.isStopped) return;
      this.touched.step(this.#time.monotonicMs());
      if (this.touched.owesSteps) this.#scheduleStep();
      else this.#wakeWhenDue();
    });
  }

  /** Work that is due after the next tick is left to the tick. */
  #wakeWhenDue(): void {
    const dueInMs = this.touched.nextDueMs - this.#time.monotonicMs();
    if (this.#dueTimer !== null || dueInMs >= this.#tickMs) return;
    this.#dueTimer = this.#time.after(Math.max(1, dueInMs), () => {
      this.#dueTimer = null;
      this.touched.touchDue(this.#time.monotonicMs());
      this.wake();
    });
  }
}

/**
 * Repairs a damaged member: it asks its shard which ranges of keys are lost, asks one member after another for them,
 * its leader first, and fetches them piece by piece, as fast as its own disk permits. Several damages are repaired one
 * after another, each from a member that is undamaged there. So members with damage in different places repair each
 * other.
 *
 * Meanwhile the shard applies nothing after the index of the repair, which a leader cannot do. So a leader only asks
 * who could provide the ranges, and hands over to an undamaged voter. As a follower it then repairs itself. Main thread
 * only.
 */
import type { ShardRequest } from "../../bridge/shard-protocol.ts";
import { at } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import { awaited, run, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { REPAIR_CALL, type RepairAsk, type RepairGiven } from "./repair-frame-format.ts";
import { type Answer, type Question, whyNot } from "../link/shard-questions.ts";
import type { PeerCalls } from "../peers/peer-calls.ts";

/** Time between two failed attempts. */
const RETRY_MS = 1_000;
/** An answer that takes longer was lost with a connection. A piece is requested again; anything else is abandoned. */
const ANSWER_MS = 2_000;
/** Longest wait for the next piece of a member. */
const GIVE_UP_MS = 10_000;
/** The longest time for which received data may wait for the leader's entries and for the disk. */
const END_MS = 60_000;

export interface RangeFetchPorts {
  /** Sends a question to the shard. */
  ask(question: Question, done: (answer: Answer) => void): void;
  /** Sends a message to the shard. */
  tell(request: Extract<ShardRequest, { readonly type: "repairAbandon" }>): void;
  readonly peerCalls: PeerCalls;
  /** The factor for the limits on a peer's answer. */
  readonly timeoutFactor: number;
  /** The other members, the leader first. */
  others(): readonly NodeId[];
  isLeading(): boolean;
  /** Hands the leadership to a member that has all entries and no damage. */
  handTo(node: NodeId): void;
}

interface Fetching {
  readonly from: NodeId;
  readonly number: number;
  /** False if this node leads, and only asks which member could provide the ranges. */
  readonly holds: boolean;
  /** The id under which the other member has opened the ranges, until they are closed. */
  id: number | null;
  /** The time by which the present step must have ended. */
  deadlineMs: number;
}

export class RangeFetch {
  readonly #shard: number;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #ports: RangeFetchPorts;
  #fetching: Fetching | null = null;
  #attempts = 0;
  #number = 0;
  #nextMs = 0;

  constructor(shard: number, clock: Clock, log: Logger, ports: RangeFetchPorts) {
    this.#shard = shard;
    this.#clock = clock;
    this.#log = log;
    this.#ports = ports;
  }

  tick(isDamaged: boolean): void {
    const fetching = this.#fetching;
    const nowMs = this.#clock.monotonicMs();
    if (fetching === null) {
      if (isDamaged && nowMs >= this.#nextMs) this.#begin(nowMs);
      return;
    }
    if (fetching.holds && this.#ports.isLeading()) this.#giveUp(fetching, "this node leads");
    else if (nowMs > fetching.deadlineMs) this.#giveUp(fetching, "it takes too long");
  }

  /** The next attempt asks the next member for the same damage, until all have been asked. */
  #begin(nowMs: number): void {
    const others = this.#ports.others();
    this.#nextMs = nowMs + RETRY_MS;
    if (others.length === 0) return;
    const from = at(others, this.#attempts % others.length);
    const attempt = Math.floor(this.#attempts / others.length);
    this.#attempts += 1;
    this.#fetching = { from, number: ++this.#number, holds: !this.#ports.isLeading(), id: null, deadlineMs: 0 };
    run(this.#open(this.#fetching, attempt));
  }

  *#open(fetching: Fetching, attempt: number): Waiting {
    const { from, number, holds } = fetching;
    const wanted = yield* this.#askShard(fetching, { type: "repairBegin", attempt, holds }, END_MS);
    if (wanted.type !== "repairWanted") return this.#giveUp(fetching, whyNot(wanted));
    const { minIndex, ranges } = wanted;
    if (ranges.length === 0) return this.#close(fetching);
    const opened = yield* this.#askMember(fetching, { kind: "open", number, minIndex, ranges }, ANSWER_MS);
    if (opened?.kind !== "opened") return this.#giveUp(fetching, refusalOf(opened));
    fetching.id = opened.id;
    if (holds) return yield* this.#fetch(fetching, opened);
    this.#close(fetching);
    if (opened.isWhole && this.#ports.isLeading()) this.#ports.handTo(from);
  }

  *#fetch(fetching: Fetching, { id, index }: Extract<RepairGiven, { kind: "opened" }>): Waiting {
    const { from, number } = fetching;
    const placed = yield* this.#askShard(fetching, { type: "repairAt", index }, GIVE_UP_MS);
    if (!isOk(placed)) return this.#giveUp(fetching, whyNot(placed));
    this.#log.info("repairing damage from another member", { shard: this.#shard, from, index });
    for (let ordinal = 0, isLast = false; !isLast; ordinal++) {
      const piece = yield* this.#askMember(fetching, { kind: "read", number, id, ordinal }, GIVE_UP_MS);
      if (piece?.kind !== "piece") return this.#giveUp(fetching, refusalOf(piece));
      const taken = yield* this.#askShard(fetching, { type: "repairPiece", bytes: piece.bytes.slice() }, GIVE_UP_MS);
      if (taken.type !== "repairTaken") return this.#giveUp(fetching, whyNot(taken));
      isLast = taken.isLast;
    }
    this.#closeRanges(fetching);
    const ended = yield* this.#askShard(fetching, { type: "repairEnd" }, END_MS);
    if (!isOk(ended)) return this.#giveUp(fetching, whyNot(ended));
    this.#close(fetching);
    this.#attempts = 0;
    this.#nextMs = 0;
    this.#log.info("damage was repaired", { shard: this.#shard, from });
  }

  #askShard(fetching: Fetching, question: Question, limitMs: number): Waiting<Answer> {
    return this.#step(fetching, limitMs, (done) => this.#ports.ask(question, done));
  }

  #askMember(fetching: Fetching, question: RepairAsk, limitMs: number): Waiting<RepairGiven | null> {
    const asking = { node: fetching.from, shard: this.#shard, question, isOver: () => this.#fetching !== fetching };
    const { peerCalls, timeoutFactor } = this.#ports;
    const repeated = question.kind === "read" ? { ...asking, repeatMs: ANSWER_MS * timeoutFactor } : asking;
    return this.#step(fetching, limitMs * timeoutFactor, (done) => peerCalls.ask(REPAIR_CALL, repeated, done));
  }

  /** A repair that `tick` gives up meanwhile is not resumed. */
  #step<Value>(fetching: Fetching, limitMs: number, start: (done: (value: Value) => void) => void): Waiting<Value> {
    fetching.deadlineMs = this.#clock.monotonicMs() + limitMs;
    return awaited((done) => start((value) => this.#fetching === fetching && done(value)));
  }

  #closeRanges(fetching: Fetching): void {
    const { from: node, number, id } = fetching;
    if (id !== null)
      this.#ports.peerCalls.tell(REPAIR_CALL, { node, shard: this.#shard }, { kind: "close", number, id });
    fetching.id = null;
  }

  #close(fetching: Fetching): void {
    this.#closeRanges(fetching);
    this.#fetching = null;
  }

  #giveUp(fetching: Fetching, why: string): void {
    this.#close(fetching);
    if (fetching.holds) this.#ports.tell({ type: "repairAbandon" });
    this.#log.info("damage is not repaired yet", { shard: this.#shard, from: fetching.from, why });
  }
}

function refusalOf(given: RepairGiven | null): string {
  return given?.kind === "refused" ? given.why : "the member cannot be reached";
}

function isOk(answer: Answer): boolean {
  return answer.type === "done" && answer.result.kind === "ok";
}

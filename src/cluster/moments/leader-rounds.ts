/**
 * Asks the barriers of all nodes that lead shards, one round at a time. The questions have frames of their own, because forwarded
 * operations queue up behind a pause. Main thread only.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Timer } from "../../env/clock.ts";
import type { Result } from "../../record/result.ts";
import { FrameType, NO_SHARD } from "../../wire/peer-frame-format.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";
import { MOMENT_ASK, MOMENT_GIVEN, type MomentAsk } from "./barrier-format.ts";
import { Barrier, type BarrierParts, LEADER_MISSING } from "./barrier.ts";
import type { Failure } from "./moments.ts";

/** How often a round checks that the nodes that it waits for still lead. */
const CHECK_MS = 20;

/** The shards of each leader. */
export type Leaders = ReadonlyMap<NodeId, readonly number[]>;

interface RoundParts extends BarrierParts {
  readonly identity: { readonly nodeId: NodeId };
  readonly transport: Pick<PeerTransport, "frame" | "connected">;
}

interface Round {
  readonly number: number;
  readonly missing: Map<NodeId, readonly number[]>;
  readonly results: Result[];
  readonly deadlineMs: number;
  readonly done: (results: Result[] | Failure) => void;
  timer: Timer | null;
}

export class LeaderRounds {
  readonly #node: RoundParts;
  readonly #barrier: Barrier;
  readonly #reader = new ByteReader("PROTOCOL", "a message about a moment");
  #round: Round | null = null;

  constructor(node: RoundParts) {
    this.#node = node;
    this.#barrier = new Barrier(node);
  }

  /** `done` gets all results, or the first error. It runs during the call if all answers are there by then. */
  ask(leaders: Leaders, question: MomentAsk, deadlineMs: number, done: Round["done"]): void {
    if (leaders.size === 0) return done([]);
    const round: Round = {
      number: question.round,
      missing: new Map(leaders),
      results: [],
      deadlineMs,
      done,
      timer: null,
    };
    this.#round = round;
    for (const [node, shards] of leaders) {
      if (this.#round === round) this.tell(node, question.kind === "pause" ? { ...question, shards } : question);
    }
    if (this.#round === round) this.#checkLater(round);
  }

  tell(node: NodeId, ask: MomentAsk): void {
    const { identity, transport, turns } = this.#node;
    if (node === identity.nodeId)
      return this.#barrier.asked(node, ask, (result) => this.#answered(node, ask.round, result));
    const isSent = transport.frame(node, FrameType.momentAsk, NO_SHARD, (writer) => MOMENT_ASK.write(ask, writer));
    turns.wake();
    if (!isSent) this.#answered(node, ask.round, LEADER_MISSING);
  }

  /** Throws PROTOCOL if the frame does not parse. */
  received(from: NodeId, type: FrameType, body: Uint8Array): void {
    if (type === FrameType.momentGiven) {
      const { round, result } = MOMENT_GIVEN.read(this.#reader.over(body));
      return this.#answered(from, round, result);
    }
    const { transport, turns } = this.#node;
    const ask = MOMENT_ASK.read(this.#reader.over(body));
    this.#barrier.asked(from, ask, (result) => {
      transport.frame(from, FrameType.momentGiven, NO_SHARD, (writer) =>
        MOMENT_GIVEN.write({ round: ask.round, result }, writer),
      );
      turns.wake();
    });
  }

  #answered(node: NodeId, number: number, result: Result): void {
    const round = this.#round;
    if (round?.number !== number || !round.missing.delete(node)) return;
    round.results.push(result);
    if (result.kind !== "error" && round.missing.size > 0) return;
    this.#round = null;
    round.timer?.cancel();
    round.done(result.kind === "error" ? result : round.results);
  }

  #checkLater(round: Round): void {
    const { time, lanes, transport, identity, turns } = this.#node;
    round.timer = time.after(CHECK_MS, () => {
      const isLate = turns.isStopped || time.monotonicMs() > round.deadlineMs;
      for (const [node, shards] of round.missing) {
        const isThere = node === identity.nodeId || transport.connected(node);
        if (isLate || !isThere || shards.some((shard) => lanes[shard]!.leader !== node))
          return this.#answered(node, round.number, LEADER_MISSING);
      }
      this.#checkLater(round);
    });
  }
}

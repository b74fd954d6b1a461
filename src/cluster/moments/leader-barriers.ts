/**
 * Asks the barriers of all nodes that lead shards (barrier.ts). The questions have frames of their own, because
 * forwarded operations queue up behind a pause. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { gather } from "../../core/waiting.ts";
import type { Done, ErrorResult, Result } from "../../record/result.ts";
import { NO_SHARD } from "../../wire/peer-frame-format.ts";
import { MOMENT_CALL, type MomentAsk } from "./barrier-format.ts";
import { Barrier, LEADER_MISSING, type BarrierParts } from "./barrier.ts";
import type { NodeParts } from "../node-parts.ts";

/** The shards of each leader. */
export type Leaders = ReadonlyMap<NodeId, readonly number[]>;

type AskingParts = BarrierParts & Pick<NodeParts, "identity" | "transport" | "peerCalls">;

export class LeaderBarriers {
  readonly #node: AskingParts;

  constructor(node: AskingParts) {
    this.#node = node;
    const barrier = new Barrier(node);
    node.peerCalls.serve(MOMENT_CALL, (ask, from, answer) =>
      barrier.asked(from.node, ask, (result) => answer({ askId: ask.askId, result })),
    );
  }

  /** `done` gets all results, or the first error. It runs during the call if all answers are there by then. */
  ask(leaders: Leaders, ask: MomentAsk, deadlineMs: number, done: (results: Result[] | ErrorResult) => void): void {
    const { time, peerCalls } = this.#node;
    const asked = [...leaders];
    let hasFailed = false;
    const askOne = (place: number, answer: Done): void => {
      if (hasFailed) return;
      const [node, shards] = asked[place]!;
      const question = ask.kind === "pause" ? { ...ask, shards } : ask;
      const isOver = (): boolean => hasFailed || time.monotonicMs() > deadlineMs || !this.#leads(node, shards);
      peerCalls.ask(MOMENT_CALL, { node, shard: NO_SHARD, question, isOver }, (given) => {
        const result = given?.result ?? LEADER_MISSING;
        if (hasFailed) return;
        if (result.kind !== "error") return answer(result);
        hasFailed = true;
        done(result);
      });
    };
    gather(asked.length, askOne, done);
  }

  /** Ends the pause of a node without a pin. */
  resume(node: NodeId): void {
    this.#node.peerCalls.tell(MOMENT_CALL, { node, shard: NO_SHARD }, { kind: "resume", askId: 0 });
  }

  #leads(node: NodeId, shards: readonly number[]): boolean {
    const { lanes, transport, identity } = this.#node;
    const isThere = node === identity.nodeId || transport.connected(node);
    return isThere && shards.every((shard) => lanes[shard]!.leader === node);
  }
}

/**
 * Asks the barriers of all nodes that lead shards (barrier.ts). The questions have frames of their own, because
 * forwarded operations queue up behind a pause. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { gather, type Waiting } from "../../core/waiting.ts";
import type { Done, Result } from "../../record/result.ts";
import { NO_SHARD } from "../../wire/peer-frame-format.ts";
import { awaitedValue } from "../api/request.ts";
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

  /** Returns all results, or throws the first error at once. It does not wait if all answers come during the call. */
  ask(leaders: Leaders, ask: MomentAsk, deadlineMs: number): Waiting<Result[]> {
    const { time, peerCalls } = this.#node;
    const asked = [...leaders];
    let hasFailed = false;
    const askOne = (place: number, answer: Done, fail: Done<never>): void => {
      if (hasFailed) return;
      const [node, shards] = asked[place]!;
      const question = ask.kind === "pause" ? { ...ask, shards } : ask;
      const isOver = (): boolean => hasFailed || time.monotonicMs() > deadlineMs || !this.#leads(node, shards);
      peerCalls.ask(MOMENT_CALL, { node, shard: NO_SHARD, question, isOver }, (given) => {
        const result = given?.result ?? LEADER_MISSING;
        if (hasFailed) return;
        if (result.kind !== "error") return answer(result);
        hasFailed = true;
        fail(result);
      });
    };
    return awaitedValue((done) => gather<Result>(asked.length, (place, answer) => askOne(place, answer, done), done));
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

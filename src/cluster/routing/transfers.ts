/**
 * Transfers of leadership that an operator has requested at any node. The leader is told, and the operator gets an
 * answer when the other node leads, or when the time is up. Main thread only.
 */
import { nodeId, type NodeId } from "../../core/ids.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { Clock } from "../../env/clock.ts";
import { type Done, errorResult, OK } from "../../record/result.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import type { Lane } from "./lane.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";

/** The longest wait, in minimum election timeouts. A transfer takes up to one, then the successor must be elected. */
const ELECTIONS_MAX = 3;

interface Awaited {
  readonly lane: Lane;
  readonly to: NodeId;
  readonly deadlineMs: number;
  readonly done: Done;
}

export interface TransferParts {
  readonly lanes: readonly Lane[];
  readonly transport: Pick<PeerTransport, "frame">;
  readonly time: Clock;
  readonly settings: { readonly electionMs: number };
}

export class Transfers {
  readonly #node: TransferParts;
  readonly #reader = new ByteReader("PROTOCOL", "a transfer");
  #awaited: Awaited[] = [];

  constructor(node: TransferParts) {
    this.#node = node;
  }

  /** Transfers a shard to one of its voters; ok, UNAVAILABLE, or INVALID_ARGUMENT for an invalid shard. */
  ask(shard: number, to: NodeId, done: Done): void {
    const { lanes, transport, time, settings } = this.#node;
    const lane = lanes[shard];
    if (lane === undefined) return done(errorResult("INVALID_ARGUMENT", `there is no shard ${shard}`));
    const { leader, group } = lane;
    if (leader === to) return done(OK);
    if (leader === group.self) group.succession?.handOverTo(to);
    else transport.frame(leader, FrameType.handOver, shard, (writer) => writer.u16(to));
    this.#awaited.push({ lane, to, deadlineMs: time.monotonicMs() + ELECTIONS_MAX * settings.electionMs, done });
  }

  /** Another node asks this one to hand over a shard. Throws PROTOCOL. */
  asked(shard: number, body: Uint8Array): void {
    const lane = this.#node.lanes[shard];
    if (lane?.group.opened !== true) return;
    const to = nodeId(this.#reader.over(body).u16());
    if (lane.group.accepting) lane.group.succession?.handOverTo(to);
  }

  /** Called regularly: answers requests whose transfer has ended. */
  tick(): void {
    if (this.#awaited.length === 0) return;
    const awaited = this.#awaited;
    this.#awaited = [];
    const nowMs = this.#node.time.monotonicMs();
    for (const one of awaited) {
      if (one.lane.leader === one.to) one.done(OK);
      else if (nowMs < one.deadlineMs) this.#awaited.push(one);
      else one.done(errorResult("UNAVAILABLE", "the new leader has not taken over in time; it is safe to retry"));
    }
  }
}

/** Passes each frame from a peer to the node or to one of its groups. Main thread only. */
import { unreachable } from "../core/assert.ts";
import { ByteReader } from "../core/bytes/byte-reader.ts";
import type { NodeId } from "../core/ids.ts";
import { type Frame, FrameType } from "../wire/peer-frame-format.ts";
import { decodeFarewell } from "./group/farewell-format.ts";
import type { Lane } from "./routing/lane.ts";
import { beginAnswers, endAnswers } from "./api/answer-times.ts";
import type { NodeParts } from "./node-parts.ts";
import { decodeRaftMessage } from "./peers/raft-message-format.ts";
import { REPAIR_ASK, REPAIR_GIVEN } from "./catch-up/repair-frame-format.ts";
import { SNAPSHOT_ASK, SNAPSHOT_GIVEN } from "./catch-up/snapshot-frame-format.ts";

/** The frames that concern one shard. */
type ShardFrameType = Exclude<
  FrameType,
  | typeof FrameType.report
  | typeof FrameType.members
  | typeof FrameType.changes
  | typeof FrameType.question
  | typeof FrameType.answer
  | typeof FrameType.heartbeats
  | typeof FrameType.heartbeatReplies
  | typeof FrameType.momentAsk
  | typeof FrameType.momentGiven
  | typeof FrameType.hello
  | typeof FrameType.welcome
  | typeof FrameType.refused
  | typeof FrameType.alive
  | typeof FrameType.join
  | typeof FrameType.joined
>;

export class PeerFrames {
  readonly #to: NodeParts;
  readonly #raftReader = new ByteReader("PROTOCOL", "a Raft message");
  readonly #farewellReader = new ByteReader("PROTOCOL", "a farewell");
  readonly #snapshotReader = new ByteReader("PROTOCOL", "a message about a snapshot");
  readonly #repairReader = new ByteReader("PROTOCOL", "a message about a repair");

  constructor(to: NodeParts) {
    this.#to = to;
  }

  /** `session`: the sender's process. Throws PROTOCOL if the frame does not parse. */
  received(from: NodeId, session: number, frame: Frame): void {
    const { lanes, heartbeats, membership } = this.#to;
    switch (frame.type) {
      case FrameType.report:
        return this.#onReport(from, frame.body);
      case FrameType.members:
        return membership.heard(frame.body);
      case FrameType.question:
        return this.#to.questions.asked(from, frame.body);
      case FrameType.answer:
        return this.#to.questions.answered(from, frame.body);
      case FrameType.changes:
        return this.#to.changes.received(from, frame.shard, frame.body);
      case FrameType.heartbeats:
      case FrameType.heartbeatReplies:
        return heartbeats.received(from, frame.type, frame.body);
      case FrameType.momentAsk:
      case FrameType.momentGiven:
        return this.#to.momentRounds.received(from, frame.type, frame.body);
      case FrameType.hello:
      case FrameType.welcome:
      case FrameType.refused:
      case FrameType.alive:
      case FrameType.join:
      case FrameType.joined:
        return;
      default: {
        const lane = lanes[frame.shard];
        if (lane?.group.opened === true) this.#forShard(frame.type, lane, from, session, frame.body);
      }
    }
  }

  #forShard(type: ShardFrameType, lane: Lane, from: NodeId, session: number, body: Uint8Array): void {
    const { group } = lane;
    switch (type) {
      case FrameType.raft:
        return group.step(decodeRaftMessage(this.#raftReader.over(body), from, group.self));
      case FrameType.forward:
        return this.#to.servers.received(from, session, lane, body);
      case FrameType.forwardReply:
        beginAnswers("leader", this.#to.time.monotonicMs());
        lane.forwarder.onReply(from, body);
        endAnswers();
        return this.#to.turns.wake();
      case FrameType.snapshotAsk:
        return group.snapshots?.asked(from, SNAPSHOT_ASK.read(this.#snapshotReader.over(body)));
      case FrameType.snapshotGiven:
        return group.snapshots?.given(from, SNAPSHOT_GIVEN.read(this.#snapshotReader.over(body)));
      case FrameType.membershipAsk:
        return group.members?.asked(from);
      case FrameType.farewell:
        return group.members?.dismissed(from, decodeFarewell(this.#farewellReader.over(body)));
      case FrameType.repairAsk:
        return group.repair?.asked(from, REPAIR_ASK.read(this.#repairReader.over(body)));
      case FrameType.repairGiven:
        return group.repair?.given(from, REPAIR_GIVEN.read(this.#repairReader.over(body)));
      case FrameType.handOver:
        this.#to.transfers.asked(lane, body);
        return this.#to.turns.wake();
      default:
        return unreachable(type);
    }
  }

  #onReport(from: NodeId, body: Uint8Array): void {
    const { health, membership } = this.#to;
    health.heard(from, body);
    // Waiting operations may have a leader now.
    this.#to.turns.wake();
    membership.heardVersion(from, health.membersVersionOf(from));
  }
}

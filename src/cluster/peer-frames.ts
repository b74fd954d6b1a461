/** Passes each frame from a peer to the node or to one of its groups. Main thread only. */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import type { NodeId } from "../core/ids.ts";
import { type Frame, FrameType } from "../wire/peer-frame-format.ts";
import { FAREWELL } from "./group/farewell-format.ts";
import { beginAnswers, endAnswers } from "./api/answer-times.ts";
import type { NodeParts } from "./node-parts.ts";
import { decodeRaftMessage } from "./peers/raft-message-format.ts";
import { REPAIR_CALL } from "./catch-up/repair-frame-format.ts";
import { SNAPSHOT_CALL } from "./catch-up/snapshot-frame-format.ts";

export class PeerFrames {
  readonly #to: NodeParts;
  readonly #raftReader = new ByteReader("PROTOCOL", "a Raft message");
  readonly #farewellReader = new ByteReader("PROTOCOL", "a farewell");

  constructor(to: NodeParts) {
    this.#to = to;
    to.peerCalls.serve(SNAPSHOT_CALL, (ask, { node, shard }, answer) =>
      to.lanes[shard]?.group.catchUp?.snapshotAsked(node, ask, answer),
    );
    to.peerCalls.serve(REPAIR_CALL, (ask, { shard }, answer) =>
      to.lanes[shard]?.group.catchUp?.repairAsked(ask, answer),
    );
  }

  /** `session` identifies the sender's process. Throws PROTOCOL if the frame does not parse. */
  received(from: NodeId, session: number, frame: Frame): void {
    const { type, shard, body } = frame;
    const to = this.#to;
    // A frame for a shard that has not recovered yet is dropped.
    const lane = to.lanes[shard]?.group.opened === true ? to.lanes[shard] : undefined;
    switch (type) {
      case FrameType.raft:
        return lane?.group.step(decodeRaftMessage(this.#raftReader.over(body), from, lane.group.self));
      case FrameType.forward:
        return lane && to.servers.received(from, session, lane, body);
      case FrameType.forwardReply:
        beginAnswers("leader", to.time.monotonicMs());
        lane?.forwarder.onReply(from, body);
        endAnswers();
        return to.turns.wake();
      case FrameType.membershipAsk:
        return lane?.group.members?.asked(from);
      case FrameType.farewell:
        return lane?.group.members?.dismissed(from, FAREWELL.read(this.#farewellReader.over(body)));
      case FrameType.handOver:
        if (lane !== undefined) to.transfers.asked(lane, body);
        return to.turns.wake();
      case FrameType.report:
        return this.#onReport(from, body);
      case FrameType.members:
        return to.membership.heard(body);
      case FrameType.changes:
        return to.changes.received(from, shard, body);
      case FrameType.waits:
        return to.coordinator.waits.received(from, shard, body);
      case FrameType.heartbeats:
      case FrameType.heartbeatReplies:
        return to.heartbeats.received(from, type, body);
      case FrameType.replicaAsks:
      case FrameType.replicaAnswers:
      case FrameType.ring:
        return to.quorum.received(from, session, type, body);
      case FrameType.hello:
      case FrameType.welcome:
      case FrameType.refused:
      case FrameType.alive:
      case FrameType.join:
      case FrameType.joined:
        return;
      default:
        return to.peerCalls.received({ node: from, shard }, type, body);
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

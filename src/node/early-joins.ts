/**
 * Answers requests to join at the peer port of a node that is still joining itself. The sender may be this very node,
 * under any of its names. It tries again, because a name may lead to another node the next time. Other connections are
 * closed. Main thread only.
 */
import { decodeJoin, encodeJoinAnswer } from "../cluster/members/join-format.ts";
import { caught, EnvelopeError } from "../core/errors.ts";
import type { Clock } from "../env/clock.ts";
import type { Accept } from "../env/network.ts";
import { type Frame, FrameReader, FrameType, nodeFrame } from "../wire/peer-frame-format.ts";

const CONNECTION_MS_MAX = 2_000;
const REQUEST_BYTES_MAX = 16 * 1024;

export const OWN_ADDRESS = "it is this node's own address, and join needs the peer address of another member";

/** `incarnation` identifies this node's data directory. */
export function refuseEarlyJoins(incarnation: string, clock: Clock): Accept {
  return (connection) => {
    const timer = clock.after(CONNECTION_MS_MAX, () => connection.terminate());
    const reader = new FrameReader();
    reader.frameBytesMax = REQUEST_BYTES_MAX;
    const answer = ({ type, body }: Frame): void => {
      if (type !== FrameType.join) return connection.terminate();
      const message = decodeJoin(body).incarnation === incarnation ? OWN_ADDRESS : "that node is still joining itself";
      const frame = nodeFrame(FrameType.joined, encodeJoinAnswer({ kind: "refused", code: "UNAVAILABLE", message }));
      connection.write(frame, 0, frame.length);
      connection.shutdown();
    };
    return {
      onData: (bytes) => {
        if (caught(() => reader.push(bytes, answer)) instanceof EnvelopeError) connection.terminate();
      },
      onDrain: () => undefined,
      onClose: () => timer.cancel(),
    };
  };
}

/** The real PeerCalls of node 1 over a line that a test holds: it shows what is asked, and lets the test answer. */
import { PeerCalls } from "../../../src/cluster/peers/peer-calls.ts";
import { ByteReader } from "../../../src/core/bytes/byte-reader.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";

export function testCalls(call, onAsked) {
  let [nowMs, timers] = [0, []];
  const clock = { monotonicMs: () => nowMs, after: (_ms, run) => timers.push(run) };
  const line = { isUp: true };
  const frame = (_to, _type, _shard, write) => {
    const body = encodeWhole({ write: (_, into) => write(into) }, null);
    if (line.isUp) onAsked(call.question.read(new ByteReader("PROTOCOL", "a test").over(body)));
    return line.isUp;
  };
  const turns = { isStopped: false, wake() {} };
  const peerCalls = new PeerCalls({ identity: { nodeId: 1 }, environment: { clock }, transport: { frame }, turns });
  peerCalls.serve(call, () => undefined);
  return {
    ...{ peerCalls, clock, line, turns },
    give: (node, answer, shard = 0) =>
      peerCalls.received({ node, shard }, call.frames[1], encodeWhole(call.answer, answer)),
    pass(ms) {
      nowMs += ms;
      for (const run of timers.splice(0)) run();
    },
  };
}

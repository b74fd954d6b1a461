/** After one channel has gone silent, a call uses no other one that has not answered a ping. */
import { expect, test } from "bun:test";
import { UnavailableError } from "../../../src/client/errors.ts";
import { settingsOf } from "../../../src/client/settings.ts";
import { CallDeadline } from "../../../src/client/transport/call-deadline.ts";
import { Nodes } from "../../../src/client/transport/nodes.ts";
import { until } from "../../until.ts";

/** Two connected nodes. The one that connected first then goes silent, and cannot be reached again. */
async function afterSilence() {
  const channels = [];
  const open = async (node: string, events) => {
    if (node === channels[0]?.node) throw new UnavailableError("the host is gone");
    const pings = [];
    const goSilent = () => {
      events.silent();
      events.closed("nothing has come");
    };
    const channel = { node, underway: 0, pings, goSilent, send: (_, sink) => pings.push(sink), close() {} };
    channels.push(channel);
    return channel;
  };
  const nodes = new Nodes(settingsOf({ nodes: ["a:1", "b:1"] }), open, { learn() {}, forget() {} });
  await until(() => ["a:1", "b:1"].every((name) => nodes.channelTo(name, null)?.node === name), 1);
  const [first, second] = channels;
  first.goSilent();
  expect(nodes.channelTo(second.node, first)).toBeNull();
  const deadline = new CallDeadline(60_000, null, undefined);
  const found = nodes.wait(deadline, false).finally(() => {
    deadline.release();
    nodes.close(() => new Error("closed"));
  });
  return { channels, second, found };
}

test("a waiting call takes a channel as soon as it answers", async () => {
  const { channels, second, found } = await afterSilence();
  second.pings[0].replied({ type: "pong" });
  expect(await found).toBe(second);
  expect(channels).toHaveLength(2);
});

test("a waiting call gets a new channel if the probed one is dead too", async () => {
  const { channels, second, found } = await afterSilence();
  second.goSilent();
  expect(await found).toBe(channels[2]);
});

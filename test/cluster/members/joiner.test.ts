/** A node that cannot join says why, and does not keep its operator waiting. */
import { expect, test } from "bun:test";
import { Joiner } from "../../../src/cluster/members/joiner.ts";
import { open } from "../../../src/embedded.ts";
import { RealNetwork } from "../../../src/env/network/real-network.ts";
import { RealClock } from "../../../src/env/real-clock.ts";

const REQUEST = { name: "n4", incarnation: "ab".repeat(16), peerAddress: "127.0.0.1:1", rack: "" };
const SHARED = { valueBytesMax: 1024, electionMs: 300, replicationFactor: 3 };

function join(seed: string, network, stop?: AbortSignal) {
  const environment = { clock: new RealClock(), network, log: { warn() {} } };
  const options = { seed, answerMs: 60_000, giveUpMs: 120_000, stop };
  return new Promise((resolve) => new Joiner(environment, { ...REQUEST, ...SHARED }, options, resolve));
}

test("a join through a client port ends at once", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const outcome = await join(client, new RealNetwork(new RealClock()));
  expect(outcome).toMatchObject({ code: "CONFIG", message: expect.stringContaining("needs the peer address") });
});

test("a stop ends a join that waits", async () => {
  const stop = new AbortController();
  const outcome = join("127.0.0.1:1", { dial() {} }, stop.signal);
  stop.abort();
  expect(await Promise.race([outcome, "waiting"])).toMatchObject({ code: "SHUTTING_DOWN" });
});

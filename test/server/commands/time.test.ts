/** TIME has microseconds, because scripts name the members of sets after it. */
import { expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";

const micros = ([seconds, rest]) => 1e6 * Number(seconds) + Number(rest);
const SCRIPT =
  "return{redis.call('TIME'),redis.call('SET','k',1,'PX',600000),redis.call('PEXPIRETIME','k'),redis.call('TIME')}";

test("the times of a burst increase, stay constant within a script, and agree with its expiries", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  using peer = new RespPeer(Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]));
  const commands = Array.from({ length: 200 }, (_, i) => (i % 50 < 5 ? "TIME" : `EVAL ${SCRIPT} 1 k`));
  peer.send(...commands);
  const replies = (await peer.take(commands.length)).map((reply) => reply.match(/\d+/g));
  const times = replies.map(micros);
  expect(times).toEqual([...new Set(times)].sort());
  const ofScripts = replies.filter(({ length }) => length === 5);
  expect(ofScripts).toHaveLength(180);
  for (const reply of ofScripts)
    expect([micros(reply.slice(3)), Number(reply[2]) - 600_000]).toEqual([
      micros(reply),
      Math.floor(micros(reply) / 1000),
    ]);
});

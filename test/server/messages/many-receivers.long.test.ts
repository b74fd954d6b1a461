/** Clients that need more memory together than the node has for them are all served. */
import { expect, test } from "bun:test";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { serve } from "../http/served.ts";

const MIB = 2 ** 20;

async function started(ports, count) {
  const { database, client } = await serve(ports, { shards: 1, logLevel: "silent" });
  const peers = Array.from({ length: count }, () => new RespPeer(Number(client.split(":")[1])));
  return {
    peers,
    async [Symbol.asyncDispose]() {
      for (const peer of peers) peer.socket.destroy();
      await database.close();
    },
  };
}

test("subscribers get a message whose copies would exceed clientMemoryBytes", async () => {
  await using node = await started({ clientMemoryBytes: 8 * MIB }, 41);
  const [publisher, ...subscribers] = node.peers;
  await Promise.all(subscribers.map((peer) => peer.ask("SUBSCRIBE news")));
  expect(await publisher.ask(`PUBLISH news ${"x".repeat(MIB)}`, "INFO stats")).toContain("slow_readers_closed:0");
  for (const peer of subscribers) expect(await peer.next()).toHaveLength(MIB + "message news ".length);
});

test("scripts that lack memory together run again, and each takes effect once", async () => {
  await using node = await started({ scriptMemoryBytes: 4 * MIB }, 12);
  // Each waits for keys while it holds most of what one script may.
  const script =
    "local\tt={}for\ti=1,3\tdo\tt[i]=string.rep(i,1e6)end\tfor\ti=1,3e5\tdo\tend\treturn(redis.call('INCR',KEYS[1])+#t)";
  const replies = await Promise.all(node.peers.map((peer, i) => peer.ask(`EVAL ${script} 1 key${i}`)));
  expect(replies).toEqual(node.peers.map(() => "4"));
});

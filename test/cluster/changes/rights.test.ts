/** A user hears nothing of keys and channels that it may not read, by any way. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { RespPeer } from "./resp-peer.ts";

test("watches, channels, notifications and broadcasts keep to a user's prefix", async () => {
  await using db = await open({ path: ":memory:" });
  await db.buckets.alter("0", { changes: true });
  const { client } = await db.serve({ client: "127.0.0.1:0", notifyKeyspaceEvents: "E$" });
  using root = new RespPeer(Number(client.split(":")[1]));
  using ann = new RespPeer(Number(client.split(":")[1]));
  await root.ask("USER ADD root PASSWORD root-password ROLES admin,cluster", "AUTH root root-password");
  await root.ask("HELLO 3", "SUBSCRIBE secret", "USER ADD ann PASSWORD anns-password GRANT 0 eu:* read");
  const token = /ey\S+/.exec(await root.ask("TOKEN ISSUE ann 600"))[0];
  expect(await ann.ask("SUBSCRIBE __keyevent@0__:set")).toStartWith("NOAUTH");
  await ann.ask(`AUTH token ${token}`, "HELLO 3");
  for (const command of ["SUBSCRIBE us:news", "PSUBSCRIBE *", "PUBLISH eu:news 1"]) {
    expect(await ann.ask(command)).toStartWith("NOPERM");
  }
  expect(await ann.ask(`CLIENT TRACKING ON REDIRECT ${await root.ask("CLIENT ID")}`)).toStartWith("ERR");
  expect(await ann.ask("PUBSUB CHANNELS")).toBe("");
  await ann.ask("CLIENT TRACKING ON BCAST", "SUBSCRIBE eu:news", "SUBSCRIBE __keyevent@0__:set");
  await root.ask("SET us:1 1", "SELECT 1", "SET eu:1 1", "PUBLISH eu:news other", "SELECT 0", "SET eu:2 1");
  expect((await ann.take(2)).sort()).toEqual(["> invalidate eu:2", "> message __keyevent@0__:set eu:2"]);

  await using remote = await connect({ nodes: [client], token });
  await expect(remote.bucket("0").watch({ prefix: "e" }).ready).rejects.toMatchObject({ code: "FORBIDDEN" });
  const watch = remote.bucket("0").watch({ prefix: "eu:" });
  await watch.ready;
  await root.ask("USER SET ann NOGRANTS", "SET eu:3 1");
  await expect(watch.next()).rejects.toMatchObject({ code: "FORBIDDEN" });
  expect(await ann.ask("PING")).toBe("PONG");
});

/** CONFIG and `maxmemory` together with MULTI, on a node with an audit log. */
import { afterAll, expect, test } from "bun:test";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { startClosedPort } from "./closed-port.ts";

const { started, memory } = startClosedPort();
const [peer, other] = [new RespPeer(started.port), new RespPeer(started.port)];
for (const one of [peer, other]) await one.ask("AUTH default default-secret");
afterAll(() => started.stop());

test("queued changes are recorded and made in order, but only after a commit", async () => {
  await peer.ask("WATCH k", "SET k changed");
  expect(await peer.ask("MULTI", "CONFIG SET hz 20", "EXEC")).toBe("nil");
  const queued = ["CONFIG GET hz", "CONFIG SET hz 30", "SET k v", "CONFIG GET hz", "CONFIG SET maxmemory x"];
  expect(await peer.ask("MULTI", ...queued, "EXEC")).toStartWith("hz 10 OK OK hz 30 ERR CONFIG SET failed");
  expect(memory.content.match(/hz=\d+/g)).toEqual(["hz=30"]);
});

test("an exceeded maxmemory refuses what adds data, also if it was queued before", async () => {
  await peer.ask("SET k v", "MULTI", "DEL k", "SET new v");
  await other.ask("CONFIG SET maxmemory 1");
  expect(await peer.ask("EXEC")).toMatch(/^EXECABORT .* OOM /);
  expect(await peer.ask("APPEND k more")).toStartWith("OOM ");
  expect(await peer.ask("GETDEL k")).toBe("v");
  expect(await peer.ask("CONFIG SET maxmemory 0", "SET k v")).toBe("OK");
});

/** A node that takes no part in its cluster is not healthy, whoever leads, and says why. */
import { expect, test } from "bun:test";
import type { NodeStatus } from "../../../src/server/http/http-node.ts";
import { startHttp } from "../started-http.ts";
import { fakeAccess } from "../fake-access.ts";

const STATUS: NodeStatus = {
  node: "n2",
  cluster: "c",
  version: "0",
  addresses: { client: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3" },
  shards: [],
  members: [],
  figures: {},
  features: [],
};

test("health names what keeps a node from its cluster, and answers 200 once that is over", async () => {
  let status: NodeStatus = { ...STATUS, problem: "n1 refuses it" };
  const port = startHttp(fakeAccess().access, () => status);
  try {
    const ill = await fetch(`http://${port.address}/health`);
    expect([ill.status, await ill.json()]).toEqual([
      503,
      { status: "unavailable", node: "n2", shardsWithoutLeader: [], writable: true, problem: "n1 refuses it" },
    ]);
    status = STATUS;
    const well = await fetch(`http://${port.address}/health`);
    expect([well.status, Object.keys((await well.json()) as object).includes("problem")]).toEqual([200, false]);
  } finally {
    port.stop();
  }
});

/** Which addresses the client dials for the nodes that it has discovered. */
import { expect, test } from "bun:test";
import { ShuttingDownError, UnavailableError } from "../../../src/client/errors.ts";
import { Nodes } from "../../../src/client/transport/nodes.ts";

test("a node that announces another address is dialled there, unless the settings name it", () => {
  const dialled: string[] = [];
  let learn;
  const open = (address, events) => {
    dialled.push(address);
    learn = (own, other) =>
      events.learned({ members: [own, other].map((clientAddress, at) => ({ name: `n${at + 1}`, clientAddress })) });
    return Promise.reject(new UnavailableError("closed"));
  };
  const nodes = new Nodes({ nodes: ["seed:1"], connectionsPerNode: 1 }, open, { learn() {}, forget() {} });
  nodes.channelThat(() => true);
  learn("seed:1", "inner:2");
  learn("outer:1", "outer:2");
  nodes.channelThat(() => true);
  nodes.close(() => new ShuttingDownError("closed"));
  expect(dialled).toEqual(["seed:1", "outer:2"]);
});

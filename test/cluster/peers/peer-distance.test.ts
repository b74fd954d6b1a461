import { expect, test } from "bun:test";
import { PeerContact } from "../../../src/cluster/peers/peer-contact.ts";

test("the log advises an electionMs once, and only for a lasting distance", () => {
  const lines = [];
  const contact = new PeerContact(null, { warn: (_, fields) => lines.push(fields) });
  const check = (count, roundTripMs) => {
    for (let i = 0; i < count; i++) contact.checkDistances([{ name: "n1" }, { name: "n2", roundTripMs }], 300);
  };
  check(2, 900);
  check(10, 100);
  expect(lines).toEqual([]);
  check(10, 250);
  expect(lines).toMatchObject([{ peer: "n2", advice: "set electionMs = 1500 on every node" }]);
});

import { expect, test } from "bun:test";
import { PeerContact } from "../../../src/cluster/peers/peer-contact.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { QUIET, StillClock } from "../leading-group.ts";

function member(id: number) {
  return {
    id: nodeId(id),
    name: `n${id}`,
    peerAddress: `h${id}:1`,
    incarnation: "",
    rack: "",
    state: "member",
  } as const;
}

test("a member that cannot be reached is named once for each time it is away, and since when", () => {
  const clock = new StillClock();
  const lines: unknown[] = [];
  const contact = new PeerContact(clock, { ...QUIET, warn: (_message: string, fields?: object) => lines.push(fields) });
  const others = [member(2), member(3)];
  const look = (connected: readonly number[]): void => contact.tick(others, (id) => connected.includes(id));
  const second = (): void => {
    clock.nowMs += 1000;
  };
  for (let i = 0; i < 20; i++, second()) look(i < 3 ? [2] : [2, 3]);
  expect([lines, contact.since(nodeId(3))]).toEqual([[], null]);
  const lostMs = clock.nowMs;
  for (let i = 0; i < 20; i++, second()) look([2]);
  const since = new Date(lostMs).toISOString();
  expect(lines).toEqual([{ peer: "n3", address: "h3:1", since }]);
  expect([contact.since(nodeId(2)), contact.since(nodeId(3))]).toEqual([null, since]);
  contact.tick([], () => false);
  expect(contact.since(nodeId(3))).toBeNull();
});

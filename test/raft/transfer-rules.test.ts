/** The rules of handing over a leadership. Each test feeds one core by hand. */
import { describe, expect, test } from "bun:test";
import type { LogIndex, NodeId } from "../../src/core/ids.ts";
import { Transfer } from "../../src/raft/transfer.ts";
import { accepted, append, leader, member, replies, tell, work } from "./support/hand-fed.ts";
import { proposal } from "./support/member.ts";

const two = 2 as NodeId;

describe("transfer", () => {
  test("the successor is told only when it has everything", () => {
    const one = leader(3);
    proposal(one, "a");
    one.collect();
    one.persist();
    expect(one.raft.transferLeadership(two)).toBe(true);
    expect(replies(one.collect()?.messages ?? [], "timeoutNow")).toEqual([]);
    expect(replies(tell(one, accepted(1, 1)), "timeoutNow")).toEqual([]);
    expect(replies(tell(one, accepted(1, 2)), "timeoutNow")).toMatchObject([{ to: 2, term: 1 }]);
  });

  test("whoever has written or read here is answered before the successor is told, if that is soon", () => {
    const told = (one: ReturnType<typeof leader>): number =>
      replies(one.collect()?.messages ?? [], "timeoutNow").length;
    const writing = leader(3);
    proposal(writing, "a");
    writing.collect();
    writing.raft.transferLeadership(two);
    // The successor has the write, and this leader's disk has not: it is not committed.
    expect(replies(tell(writing, accepted(1, 2)), "timeoutNow")).toEqual([]);
    writing.persist();
    expect(told(writing)).toBe(1);

    const reading = leader(3);
    tell(reading, accepted(1, 1));
    expect(reading.raft.readIndex(7)).toBe(true);
    reading.raft.transferLeadership(two);
    expect(told(reading)).toBe(0);
    for (let ticks = 0; ticks < 3; ticks++) reading.raft.tick();
    expect(told(reading)).toBe(0);
    for (let ticks = 0; ticks < 3; ticks++) reading.raft.tick();
    expect(told(reading)).toBe(1);
  });

  test("leader transfer: a transfer that times out resumes proposals", () => {
    const one = leader(3);
    one.raft.transferLeadership(two);
    expect(proposal(one, "a")).toBe("transferring");
    for (let ticks = 0; ticks < 9; ticks++) one.raft.tick();
    expect(proposal(one, "a")).toBe("transferring");
    tell(one, { type: "heartbeatReply", term: 1, readRound: 0, lastIndex: 1 });
    one.raft.tick();
    expect([one.raft.isTransferring, proposal(one, "a")]).toEqual([false, "2@1"]);
  });

  test("no disruption: only the leader that is heard makes a voter campaign", () => {
    const voter = member(3, { term: 1 });
    tell(voter, append(1, [0, 0], []));
    tell(voter, { type: "timeoutNow", from: 3, term: 1 });
    expect(voter.raft.role).toBe("follower");
    tell(voter, { type: "timeoutNow", term: 1 });
    expect([voter.raft.role, voter.raft.term as number]).toEqual(["candidate", 2]);
  });

  test("no disruption: a promise to a leader outlives its term, unless the leader takes it back", () => {
    const votes = (isTransfer: boolean): boolean[] => {
      const voter = member(3, { term: 1 });
      tell(voter, append(1, [0, 0], []));
      // A late answer of another member has a higher term, for which no leader is known.
      tell(voter, { type: "voteReply", from: 3, term: 2, granted: false });
      tell(voter, { type: "vote", from: 3, term: 2, lastIndex: 9, lastTerm: 1, isTransfer });
      voter.persist();
      return replies(work(voter).messages, "voteReply").map((reply) => reply.type === "voteReply" && reply.granted);
    };
    expect([votes(false), votes(true)]).toEqual([[false], [true]]);
  });

  test("election restriction: a transfer asks for votes like any other candidate: the log decides", () => {
    const voter = member(3, { term: 1, log: [1, 1] });
    tell(voter, { type: "vote", term: 2, lastIndex: 1, lastTerm: 1, isTransfer: true });
    voter.persist();
    expect(replies(work(voter).messages, "voteReply")).toMatchObject([{ granted: false }]);
  });

  test("the successor is the eligible voter whose disk has most", () => {
    const one = leader(5);
    tell(one, accepted(1, 1, 3));
    expect(one.raft.successor(() => true) as number).toBe(3);
    expect(one.raft.successor((voter) => voter === 4) as number).toBe(4);
    expect(one.raft.successor(() => false) as number).toBe(0);
    expect(one.raft.commitIndex).toBe(0 as LogIndex);
  });
});

test("a successor that is told late gets a whole election timeout", () => {
  const transfer = new Transfer(6);
  const isOnAfter = (tickCount: number): boolean => {
    for (let tick = 0; tick < tickCount; tick++) transfer.tick();
    return transfer.isOn;
  };
  transfer.begin(two);
  isOnAfter(5);
  transfer.tell(false, 1);
  expect([isOnAfter(5), isOnAfter(1)]).toEqual([true, false]);
});

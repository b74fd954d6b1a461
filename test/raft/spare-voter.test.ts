/** One of three voters gets its entries in groups, and that delays neither a commit nor a failover for long. */
import { expect, test } from "bun:test";
import { accepted, append, entry, leader, member, replies, tell } from "./support/hand-fed.ts";

const OPTIONS = { sparesVoter: true, tailBytesMax: 1 << 20, appendBytesMax: 1 << 20, inflightBytesMax: 1 << 20 };

function lead(voters = 3, options = {}) {
  const one = leader(voters, {}, { ...OPTIONS, ...options });
  for (let id = 2; id <= voters; id++) tell(one, accepted(1, 1, id));
  one.announces = false;
  const receivers = () => replies(one.collect()?.messages ?? [], "append").map(({ to }) => to);
  const propose = (byteCount = 4) => {
    one.raft.propose(byteCount, () => new Uint8Array(byteCount));
    return receivers();
  };
  const commit = (from) => {
    one.persist();
    tell(one, accepted(1, one.raft.lastIndex, from));
    expect(one.raft.commitIndex).toBe(one.raft.lastIndex);
  };
  return { one, propose, commit, receivers };
}

test("the spare voter gets every sixteenth entry at once, with those before it", () => {
  const { propose, commit } = lead();
  for (let i = 1; i <= 48; i++) {
    expect(propose()).toEqual(i % 16 === 0 ? [2, 3] : [2]);
    commit(2);
  }
});

test("a group is sent before it would leave the leader's memory", () => {
  const { propose } = lead(3, { tailBytesMax: 1000 });
  expect([propose(300), propose(300)]).toEqual([[2], [2, 3]]);
});

test("a voter that does not answer becomes the spare one", () => {
  const { one, propose, commit, receivers } = lead();
  expect(propose()).toEqual([2]);
  one.raft.announce(one.raft.lastIndex);
  expect(receivers()).toEqual([3]);
  commit(3);
  expect(propose()).toEqual([3]);
});

test("a read round asks the spare voter only when it is late, and that voter then answers the next rounds", () => {
  const { one } = lead();
  const asked = () => replies(one.collect()?.messages ?? [], "heartbeat");
  one.raft.readIndex(1);
  expect(asked().map(({ to }) => to)).toEqual([2]);
  expect(one.raft.readsWithoutSpare).toBe(true);
  one.raft.askSpare();
  const { readRound } = asked().find(({ to }) => to === 3);
  one.raft.step({ type: "heartbeatReply", from: 3, to: 1, term: 1, readRound, lastIndex: 1 });
  expect(one.collect().readStates).toHaveLength(1);
  one.raft.readIndex(2);
  expect(asked().map(({ to }) => to)).toEqual([3]);
});

test("a voter that forwards operations is not the spare one", () => {
  const { one, propose } = lead();
  one.raft.noteForwarder(3);
  expect(propose()).toEqual([3]);
});

test("no voter is spare while the leader's disk is behind", () => {
  const { one, propose } = lead();
  propose();
  one.raft.announce(one.raft.lastIndex);
  one.collect();
  for (const id of [2, 3]) tell(one, accepted(1, one.raft.lastIndex, id));
  expect(propose()).toEqual([2, 3]);
});

test("a heartbeat and a transfer bring the spare voter all entries", () => {
  for (const act of [(raft) => [raft.tick(), raft.beat()], (raft) => raft.transferLeadership(3)]) {
    const { one, propose, receivers } = lead();
    propose();
    act(one.raft);
    expect(receivers()).toEqual([3]);
  }
});

test("a group of five, and a group on several machines, have no spare voter", () => {
  expect(lead(5).propose()).toEqual([2, 3, 4, 5]);
  expect(lead(3, { sparesVoter: false }).propose()).toEqual([2, 3]);
});

const OLDER_CANDIDATE = { type: "preVote", from: 3, term: 2, lastIndex: 1, lastTerm: 1 };

function follower() {
  const one = member(3, { term: 1, log: [1] }, { ...OPTIONS, preVote: true, electionTicks: 100 });
  tell(one, append(1, [1, 1], [entry(2, 1)]));
  const tick = (count) => {
    for (let i = 0; i < count; i++) one.raft.tick();
  };
  return { one, tick };
}

test("the voter with the longer log campaigns when the timeout of the spare one ends", () => {
  const { one, tick } = follower();
  tick(100);
  expect(one.raft.role).toBe("follower");
  expect(replies(tell(one, OLDER_CANDIDATE), "preVote")).toHaveLength(2);
});

test("it does not campaign for a voter that is far behind", () => {
  const { one, tick } = follower();
  const entries = Array.from({ length: 40 }, (_, i) => entry(3 + i, 1));
  tell(one, append(1, [2, 1], entries));
  tick(100);
  expect(replies(tell(one, OLDER_CANDIDATE), "preVote")).toHaveLength(0);
});

test("it keeps its promise to the leader first, and does not campaign if it hears that leader again", () => {
  for (const hearsLeader of [false, true]) {
    const { one, tick } = follower();
    tick(99);
    tell(one, { ...OLDER_CANDIDATE, lastIndex: 2 });
    expect(one.raft.role).toBe("follower");
    if (hearsLeader) tell(one, append(1, [2, 1], []));
    tick(hearsLeader ? 100 : 1);
    expect(one.raft.role).toBe(hearsLeader ? "follower" : "preCandidate");
  }
});

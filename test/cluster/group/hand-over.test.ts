/** A group that stops hands its leadership over first, and takes nothing more meanwhile. */
import { expect, test } from "bun:test";
import { OwnDisk } from "../../../src/cluster/link/own-disk.ts";
import { fromObstacle } from "../../../src/cluster/members/leader-choice.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { logIndex, nodeId, term } from "../../../src/core/ids.ts";
import { UNCHARGED } from "../../../src/core/memory-pool.ts";
import { NIL, type Result } from "../../../src/record/result.ts";
import { keyRead, LeadingGroup, put } from "../leading-group.ts";

const everybody = () => true;
const NOTHING = { bytes: EMPTY_BYTES, start: 0, end: 0 };

test("the successor is a connected voter, and is asked once it has everything", () => {
  const { group, ...leading } = start();
  group.succession.handOver((peer) => peer === 2);
  leading.turn();
  expect([leading.told(), group.isHandingOver, group.accepting]).toEqual([[2], true, false]);
});

test("the voter with most of the log is preferred", () => {
  const { group, ...leading } = start();
  group.succession.handOver(everybody);
  leading.turn();
  // Node 2 alone has confirmed the leader's first entry.
  expect(leading.told()).toEqual([2]);
});

test("a certain node takes over if it is another voter, whoever has more of the log, and nobody else in its place", () => {
  for (const [node, isVoter] of [
    [3, true],
    [1, false],
    [4, false],
  ] as const) {
    const { group, ...leading } = start();
    group.succession.handOverTo(nodeId(node));
    leading.turn();
    expect([node, group.isHandingOver, group.accepting]).toEqual([node, isVoter, !isVoter]);
  }
});

test("without anybody connected there is nothing to wait for", () => {
  const { group } = start();
  group.succession.handOver(() => false);
  expect([group.isHandingOver, group.accepting]).toEqual([false, true]);
});

test("a read that is confirmed is answered although the shard gets round to it after another one leads", () => {
  const leading = new LeadingGroup();
  const { group } = leading;
  leading.noteTables();
  const said: string[] = [];
  const waiter = { resolve: (_tag: number, { kind }: Result) => void said.push(kind) };
  const key = { bytes: utf8("k"), start: 0, end: 1 };
  group.admission.get(
    keyRead(key),
    { minIndex: 0, requester: group.self, proof: "round", account: UNCHARGED },
    waiter,
    1,
  );
  leading.turn();
  leading.confirm(leading.round);
  leading.turn();
  const news = { commitIndex: logIndex(group.commitIndex), readRound: 0, releaseIndex: logIndex(0) };
  group.step({ type: "heartbeat", from: nodeId(2), to: nodeId(1), term: term(group.term + 1), ...news });
  leading.turn();
  expect([group.role, said]).toEqual(["follower", []]);
  for (const request of leading.requests) {
    if (request.type === "read") leading.say({ type: "readResult", requestId: request.requestId, result: NIL });
  }
  expect(said).toEqual(["nil"]);
});

test("it is over when the successor speaks, or when it never does", () => {
  const taken = start();
  taken.group.succession.handOver(everybody);
  taken.turn();
  const news = { commitIndex: logIndex(taken.group.commitIndex), readRound: 0, releaseIndex: logIndex(0) };
  taken.group.step({
    type: "heartbeat",
    from: nodeId(2),
    to: nodeId(1),
    term: term(taken.group.term + 1),
    ...news,
  });
  taken.turn();
  expect([taken.group.role, taken.group.isHandingOver]).toEqual(["follower", false]);

  const ignored = start();
  ignored.group.succession.handOver(everybody);
  for (let ticks = 0; ticks < 6; ticks++) {
    ignored.tick();
    ignored.turn();
    // The successor has answered a round after the call to campaign, so it has declined.
    if (ticks >= 3) ignored.confirm(Number.MAX_SAFE_INTEGER);
  }
  expect([ignored.group.role, ignored.group.isHandingOver, ignored.group.accepting]).toEqual(["leader", false, true]);
});

test("a leader whose disk is full for long hands over to one that is well, and to nobody else", () => {
  const { group, tick, told, ...leading } = start();
  leading.fill(true);
  for (let ticks = 0; ticks < 12; ticks++) {
    tick();
    leading.confirm();
    relieve(group, []);
  }
  expect([told(), group.accepting]).toEqual([[], true]);
  for (let ticks = 0; ticks < 6 && told().length === 0; ticks++) {
    tick();
    leading.confirm();
    relieve(group, [2]);
    leading.turn();
  }
  expect(told()).toEqual([2]);
});

test("a leader whose disk is much slower than those of a majority hands over to one of them", () => {
  const leading = new LeadingGroup();
  const { group } = leading;
  const told = (): number[] => leading.sent.filter(({ type }) => type === "timeoutNow").map(({ to }) => to);
  leading.acknowledge(3);
  leading.syncsNothing = true;
  leading.appliesNothing = true;
  const nobody = { resolve: () => undefined };
  group.admission.write(put(NOTHING, NOTHING), nobody, 1);
  leading.turn();
  for (const follower of [2, 3]) leading.acknowledge(follower);
  for (let ticks = 0; ticks < 12 && told().length === 0; ticks++) {
    leading.tick();
    leading.confirm(leading.round);
    relieve(group, [3]);
    leading.turn();
  }
  expect(told()).toEqual([3]);
});

test("a disk is slow if it has not had for long what others have committed without it", () => {
  const slow = new OwnDisk(3, 20);
  const seen = (commit: number, persisted: number): string | null => slow.obstacle(true, commit, persisted);
  expect([seen(5, 5), seen(9, 5), seen(20, 8), seen(30, 8), seen(40, 8)]).toEqual([null, null, null, null, "slow"]);
  // It begins anew; and one that goes on, however far behind, is not slow.
  expect([seen(50, 9), seen(60, 10), seen(70, 50), seen(80, 70), seen(90, 80)]).toEqual(Array(5).fill(null));
  expect([seen(99, 80), seen(99, 99), seen(99, 99)]).toEqual([null, null, null]);
  slow.obstacle(false, 99, 99);
  slow.forget();
  expect([1, 2, 3].map(() => slow.obstacle(false, 99, 99))).toEqual([null, null, "full"]);
});

test("a node that has handed over for slowness is more patient, until it has been calm for long", () => {
  const disk = new OwnDisk(3, 20);
  const timeoutFactor = () => Array.from({ length: 100 }).findIndex(() => disk.obstacle(true, 9, 5) === "slow");
  const seen = [1, 2, 3, 4, 5].map(() => [timeoutFactor(), disk.handedOver()][0]);
  for (let tick = 0; tick < 100 && disk.isOnProbation; tick++) {
    disk.tick(false);
    if (disk.beginProbe()) disk.endProbe();
  }
  for (let tick = 0; tick < 600; tick++) disk.tick(false);
  expect([...seen, timeoutFactor()]).toEqual([3, 6, 12, 24, 24, 3]);
});

function relieve(group, wellNodes) {
  const others = [2, 3].map((node) => ({
    node,
    canVote: true,
    isWell: wellNodes.includes(node),
    doubtedCount: 0,
    impairedCount: 0,
  }));
  const handOver = fromObstacle(group.led, others);
  if (handOver !== null) group.succession.carryOut(handOver);
}

function start() {
  const leading = new LeadingGroup();
  return {
    group: leading.group,
    turn: () => leading.turn(),
    tick: () => leading.tick(),
    fill: (isFull: boolean) => leading.fill(isFull),
    confirm: () => leading.confirm(leading.round),
    told: () => leading.sent.filter(({ type }) => type === "timeoutNow").map(({ to }) => to as number),
  };
}

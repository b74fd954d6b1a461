import { expect, test } from "bun:test";
import { mayDepose, nextHandOvers } from "../../../src/cluster/members/leader-choice.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";

const everybody = [nodeId(1), nodeId(2), nodeId(3)];

const SOUND = {
  canVote: true,
  isWell: true,
  doubtedCount: 0,
  impairedCount: 0,
  priority: 1,
  leading: 0,
  cloggedPeers: [],
};

/** The hand-overs of node 1. Standings are sound, and voters ready, unless they say otherwise. */
function handOversOf(own, led, others) {
  return nextHandOvers(
    { ...SOUND, cutCount: 0, ...own },
    led.map((one) => ({ readyVoters: one.voters, obstacle: null, ...one })),
    others.map((other) => ({ ...SOUND, ...other })),
    true,
  ).map(({ shard, to }) => ({ shard, to: to[0] }));
}

/** Among nodes of one priority, at most one shard moves at a time. */
function nextHandOver(led, others) {
  const handOvers = handOversOf({}, led, others);
  expect(handOvers.length).toBeLessThan(2);
  return handOvers[0] ?? null;
}

function ledBy(count: number, voters = everybody) {
  return Array.from({ length: count }, (_, shard) => ({ shard, voters }));
}

test("the one that leads least takes over, if that makes the two more equal", () => {
  const standings = [
    { node: nodeId(2), leading: 3 },
    { node: nodeId(3), leading: 1 },
  ];
  expect(nextHandOver(ledBy(3), standings)).toEqual({ shard: 2, to: nodeId(3) });
  expect(nextHandOver(ledBy(2), standings)).toBeNull();
  expect(nextHandOver(ledBy(9), [])).toBeNull();
});

test("only who votes in a shard is asked to lead it", () => {
  const standings = [
    { node: nodeId(2), leading: 1 },
    { node: nodeId(3), leading: 0 },
  ];
  const withoutThird = ledBy(4, [nodeId(1), nodeId(2)]);
  expect(nextHandOver(withoutThird, standings)).toEqual({ shard: 3, to: nodeId(2) });
  const last = { shard: 4, voters: everybody };
  expect(nextHandOver([...withoutThird, last], standings)).toEqual({ shard: 4, to: nodeId(3) });
});

test("all shards go to the voters with the highest priority, evenly, and none goes to a lower one", () => {
  const others = [
    { node: 2, priority: 5, leading: 2 },
    { node: 3, priority: 5, leading: 0 },
    { node: 4, priority: 2, leading: 0 },
  ];
  const led = [...ledBy(4, [1, 2, 3, 4]), { shard: 4, voters: [1, 4] }, { shard: 5, voters: [1] }];
  expect(handOversOf({}, led, others).map(({ to }) => to)).toEqual([3, 3, 2, 3, 4]);
  expect(handOversOf({ priority: 6 }, led, others)).toEqual([]);
});

test("a doubt withholds a shard whatever the priority, but only a cut link takes one away", () => {
  const successors = (own, ...others) => handOversOf(own, ledBy(2), others).map(({ to }) => to);
  expect(successors({ doubtedCount: 1 }, { node: 2, doubtedCount: 2, priority: 9 })).toEqual([]);
  expect(successors({ doubtedCount: 2 }, { node: 2, doubtedCount: 2 })).toEqual([2]);
  expect(successors({ doubtedCount: 2 }, { node: 2, priority: 0 })).toEqual([]);
  expect(successors({ impairedCount: 1, cutCount: 1 }, { node: 2, priority: 0, doubtedCount: 2 })).toEqual([2, 2]);
  expect(successors({ impairedCount: 1, cutCount: 1 }, { node: 2, priority: 0, impairedCount: 1 })).toEqual([]);
  expect(successors({ impairedCount: 1, cutCount: 1 }, { node: 2, isWell: false })).toEqual([]);
});

test("a member that has just restarted gets a shard from a cut link only if no other can", () => {
  const restarted = { node: 2, hasJustRestarted: true, priority: 9 };
  const successors = (own, ...others) => handOversOf(own, ledBy(1), others).map(({ to }) => to);
  const cut = { impairedCount: 1, cutCount: 1 };
  expect([successors({}, restarted), successors(cut, restarted)]).toEqual([[], [2]]);
  expect(successors(cut, restarted, { node: 3 })).toEqual([3]);
});

test("a bad disk counts before bad links, which choose among the successors", () => {
  const led = [{ shard: 0, voters: everybody, obstacle: "full" }];
  const others = [
    { node: 2, doubtedCount: 2 },
    { node: 3, doubtedCount: 1 },
  ];
  expect(handOversOf({}, led, others)).toEqual([{ shard: 0, to: 3 }]);
});

test("a leader is deposed only by a majority that suffers from it, and has better links", () => {
  const may = (other, voters = everybody) =>
    mayDepose(2, voters, [{ ...SOUND, node: 3, cloggedPeers: [2], hasWideLink: true, ...other }]);
  expect(may({})).toBe(true);
  expect([{ cloggedPeers: [] }, { canVote: false }, { hasWideLink: false }].map((other) => may(other))).not.toContain(
    true,
  );
  expect([may({}, [1, 2, 4]), may({}, [1, 2, 3, 4, 5])]).toEqual([false, false]);
});

test("from any distribution leaders come to rest, evenly spread, in no more moves than needed", () => {
  const random = new Random(5);
  for (let round = 0; round < 200; round++) {
    const nodes = Array.from({ length: random.between(2, 9) }, (_, i) => nodeId(i + 1));
    const leaders = Array.from({ length: random.below(60) }, () => nodes[random.below(nodes.length)]!);
    const leadingOf = (node: number): number => leaders.filter((leader) => leader === node).length;
    const fair = Math.ceil(leaders.length / nodes.length);
    const needed = nodes.reduce((sum, node) => sum + Math.max(0, leadingOf(node) - fair), 0);
    let moves = 0;
    for (let isMoving = true; isMoving; ) {
      isMoving = false;
      for (const own of nodes) {
        const led = leaders.flatMap((leader, shard) => (leader === own ? [{ shard, voters: nodes }] : []));
        const others = nodes.filter((node) => node !== own).map((node) => ({ node, leading: leadingOf(node) }));
        const next = nextHandOver(led, others);
        if (next === null) continue;
        expect(leaders[next.shard]).toBe(own);
        leaders[next.shard] = next.to;
        moves += 1;
        isMoving = true;
      }
    }
    const counts = nodes.map(leadingOf);
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
    expect(moves).toBeLessThanOrEqual(needed + nodes.length * 2);
  }
});

test("a stopping leader prefers a voter that has restarted and caught up to one that is behind", () => {
  const led = [{ shard: 0, voters: everybody, readyVoters: [nodeId(2)], obstacle: "stopping" }];
  const restarted = { node: nodeId(2), hasJustRestarted: true, doubtedCount: 1 };
  expect(handOversOf({}, led, [restarted, { node: nodeId(3), isLate: true }])).toEqual([{ shard: 0, to: nodeId(2) }]);
});

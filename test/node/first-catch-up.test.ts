/** Which replicas keep a node from having caught up. Real nodes follow the route in process/members/pods.test.ts. */
import { expect, test } from "bun:test";
import { FirstCatchUp } from "../../src/node/first-catch-up.ts";

const SELF = 1;
const LEAD = { term: 2, voters: [1, 2, 3], commitIndex: 10 };

/** A follower that has caught up, apart from the given changes. */
function replica(changes = {}) {
  return { self: SELF, isLeading: false, followedTerm: 2, appliedIndex: 10, lead: LEAD, placed: [1, 2, 3], ...changes };
}

function watch(groups) {
  const timers = [];
  const catchUp = new FirstCatchUp({
    get lanes() {
      return groups.map((group, shard) => ({ group: { ...group, shard } }));
    },
    health: { leadOf: (shard) => groups[shard].lead },
    membership: { aims: { of: (shard) => groups[shard] } },
    environment: { clock: { after: (_, run) => timers.push(run) } },
  });
  return { catchUp, timers };
}

test.each([
  ["has what its leader has committed", {}, []],
  ["leads", { isLeading: true, followedTerm: 0, lead: null }, []],
  ["has no replica", { appliedIndex: 0, lead: { ...LEAD, voters: [2, 3, 4] }, placed: [2, 3, 4] }, []],
  ["lacks an entry", { appliedIndex: 9 }, [0]],
  ["still votes, although its replica is to move", { appliedIndex: 9, placed: [2, 3, 4] }, [0]],
  ["has joined and does not vote yet", { lead: { ...LEAD, voters: [2, 3] } }, [0]],
  ["has joined and does not know its place yet", { lead: { ...LEAD, voters: [2, 3] }, placed: [] }, [0]],
  ["knows only the report of an earlier leader", { followedTerm: 3 }, [0]],
  ["knows no leader", { followedTerm: 0, lead: null, placed: [] }, [0]],
])("a node that %s", (_, changes, behind) => {
  expect(watch([replica(changes)]).catchUp.look()).toEqual(behind);
});

test("each replica has to catch up once, also while no one asks, and later shards do not count", () => {
  const groups = [replica(), replica({ appliedIndex: 0 })];
  const { catchUp, timers } = watch(groups);
  catchUp.start();
  groups[0].lead = { ...LEAD, commitIndex: 99 };
  expect(catchUp.look()).toEqual([1]);
  groups[1].appliedIndex = 10;
  timers.pop()();
  groups[1].lead = { ...LEAD, commitIndex: 99 };
  groups.push(replica({ appliedIndex: 0 }));
  expect([catchUp.look(), timers]).toEqual([[], []]);
});

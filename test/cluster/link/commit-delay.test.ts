/** A commit index gets a message of its own only if something waits for it, or if no more entries follow. */
import { expect, test } from "bun:test";
import { Write } from "../../../src/cluster/api/write.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { nodeId, SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { UNCHARGED } from "../../../src/core/memory-pool.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { LeadingGroup, keyRead, put } from "../leading-group.ts";

const IGNORED = { resolve() {} };
const text = (value) => rangeOf(utf8(value));
const command = (type, bucket) => Object.assign(new Write().set(type, text("k"), text("1")), { bucket });

/** A leader of three voters, whose followers acknowledge every entry. */
function lead() {
  const leading = new LeadingGroup();
  const { group, sent, requests } = leading;
  leading.acknowledge(3);
  const commit = (write, waiter = IGNORED) => {
    const index = group.admission.write(write, waiter, 0);
    leading.turn();
    leading.acknowledge(2);
    leading.acknowledge(3);
    expect(group.commitIndex).toBe(index);
    return index;
  };
  const read = (key, terms = {}) => {
    const results = [];
    const all = { minIndex: 0, requester: nodeId(2), proof: "round", account: UNCHARGED, source: 7, ...terms };
    group.admission.get(keyRead(text(key)), all, { resolve: (_, result) => results.push(result) }, 0);
    leading.turn();
    return results;
  };
  const toldTo = (id) => Math.max(...sent.filter(({ to }) => to === id).map(({ commitIndex = 0 }) => commitIndex));
  const idle = () => {
    for (let i = 0; i < 2; i++) leading.clock.runTimers();
    leading.turn();
  };
  idle();
  leading.forget();
  return { leading, group, sent, requests, commit, read, toldTo, idle };
}

test("a stream of puts sends nothing but appends, and the shard applies them in groups", () => {
  const { leading, group, sent, requests, commit } = lead();
  const answers = [];
  const applied = new Set();
  for (let i = 0; i < 40; i++) {
    commit(put(text(`k${i}`), text("v")), { resolve: (_, { kind }) => answers.push(kind) });
    if (i % 12 === 11) leading.clock.runTimers();
    applied.add(group.appliedIndex);
    expect(group.commitIndex - group.appliedIndex).toBeLessThanOrEqual(16);
  }
  expect(answers).toEqual(Array(40).fill("ok"));
  expect(new Set([...sent, ...requests].map(({ type }) => type))).toEqual(new Set(["append"]));
  expect(applied.size).toBe(3);
});

test("the shard and the followers learn the last commit when no more entries follow", () => {
  const { group, commit, toldTo, idle } = lead();
  const index = commit(put(text("k"), text("v")));
  expect([group.appliedIndex, toldTo(2), toldTo(3)]).toEqual([index - 1, index - 1, index - 1]);
  idle();
  expect([group.appliedIndex, toldTo(2), toldTo(3)]).toEqual([index, index, index]);
});

test("a slow stream of puts is applied although its group is not full", () => {
  const { leading, group, commit } = lead();
  const first = commit(put(text("k"), text("v")));
  for (let i = 0; i < 4; i++) {
    expect(group.appliedIndex).toBeLessThan(first);
    commit(put(text("k"), text("v")));
    leading.clock.runTimers();
  }
  leading.turn();
  expect(group.appliedIndex).toBe(group.commitIndex);
});

test("a command with a result is applied at once by the leader, and one of the system by all replicas", () => {
  const { group, commit, toldTo } = lead();
  const counted = commit(command(CommandType.increment, 1));
  expect([group.appliedIndex, toldTo(2)]).toEqual([counted, counted - 1]);
  const shared = commit(command(CommandType.noteAnswer, SYSTEM_BUCKET));
  expect([group.appliedIndex, toldTo(2), toldTo(3)]).toEqual([shared, shared, shared]);
});

test("a long put is applied at once", () => {
  const { group, commit } = lead();
  expect(commit(put(text("k"), rangeOf(new Uint8Array(200_000))))).toBe(group.appliedIndex);
});

test("a read passes the delayed puts of other keys, and ends the delay of its own key", () => {
  const { group, commit, read } = lead();
  const index = commit(put(text("k"), text("v")));
  expect(read("other")).toHaveLength(1);
  expect(group.appliedIndex).toBe(index - 1);
  expect(read("k")).toHaveLength(0);
  expect(group.appliedIndex).toBe(index);
  expect(commit(put(text("k"), text("w")))).toBe(group.appliedIndex);
});

test("a follower that asks for the read index learns the commit with the answer", () => {
  const { leading, group, commit, toldTo } = lead();
  const index = commit(put(text("k"), text("v")));
  group.admission.read({ kind: "index" }, { minIndex: 0, requester: nodeId(3), proof: "round" }, IGNORED, 0);
  leading.turn();
  expect(toldTo(3)).toBe(index);
});

test.each([
  ["question", (group) => group.stats(() => undefined), "stats"],
  ["stop", (group) => group.stop(0), "stop"],
])("the shard learns the commit before a %s", (_, ask, type) => {
  const { group, requests, commit } = lead();
  const commitIndex = commit(put(text("k"), text("v")));
  ask(group);
  expect(requests.slice(-2)).toMatchObject([{ type: "commit", commitIndex }, { type }]);
});

test.each(["hasListeners", "hasWaiters"])("nothing is delayed while the group %s", (flag) => {
  const { group, commit } = lead();
  group[flag] = true;
  expect(commit(put(text("k"), text("v")))).toBe(group.appliedIndex);
});

test("a single voter applies every entry at once", () => {
  const leading = new LeadingGroup({ firstMembers: { voters: [1], learners: [] } });
  const index = leading.group.admission.write(put(text("k"), text("v")), IGNORED, 0);
  leading.turn();
  expect(leading.requests.findLast(({ type }) => type === "append").applyThrough).toBe(index);
});

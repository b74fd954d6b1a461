/** What a follower concludes from the entries that it appends and applies. */
import { expect, test } from "bun:test";
import { CommitTraces } from "../../../src/cluster/group/commit-traces.ts";
import { raftEntry } from "../../../src/cluster/peers/raft-message-format.ts";
import { ProposalBatch } from "../../../src/cluster/writes/proposal-batch.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { Random } from "../../../src/core/random.ts";
import { HybridClock } from "../../../src/core/stamp.ts";
import { CONFLICT } from "../../../src/keys/evaluation.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { emptyEntry } from "../../../src/record/entry-format.ts";
import { errorResult, OK } from "../../../src/record/result.ts";
import { markCondition, markIn } from "../../../src/record/system/mark-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";

const NAME = { shard: 3, term: 7, id: 2 ** 40 + 1 };
const KEY = rangeOf(Uint8Array.of(1));

function commitOf(id: number, place: number): Uint8Array {
  return encodeTransaction({ conditions: [markCondition({ ...NAME, tickets: [{ id, place }] })], operations: [] });
}

/** The commit is the second command. A put with the same bytes comes first. */
function entry(index: number, place: number, id = NAME.id) {
  const batch = new ProposalBatch(new HybridClock(), 1);
  for (const type of [CommandType.put, CommandType.transaction])
    batch.add(new Write().set(type, KEY, rangeOf(commitOf(id, place))), 0, 1);
  return raftEntry(batch.seal(index, NAME.term));
}

test("a script counts as dropped only in a later term, and only if none of its commits can have succeeded", () => {
  const traces = new CommitTraces();
  const trace = traces.open(NAME);
  const fates = () => [0, 1, 2, 3, 4, 5].map((place) => trace.fateOf(place)).join(" ");
  expect(traces.appended([entry(1, 5, NAME.id + 1)])).toBe(false);
  expect(traces.appended([entry(2, 0), entry(3, 1), entry(4, 2), entry(5, 3), entry(6, 3), entry(7, 4)])).toBe(true);
  const results = [OK, CONFLICT, errorResult("IO", "damage"), CONFLICT, OK];
  traces.applied(
    results.map((result, at) => ({ index: 2 + at, ordinal: 1, result })),
    NAME.term,
    true,
  );
  expect(fates()).toBe("committed unknown unknown committed unknown unknown");
  traces.appended([raftEntry(emptyEntry(7, NAME.term + 1))]);
  traces.applied([], NAME.term + 1, true);
  expect(fates()).toBe("committed dropped unknown committed dropped dropped");
});

test("a replica that has missed entries, or is damaged, concludes nothing", () => {
  for (const isDamaged of [true, false]) {
    const traces = new CommitTraces();
    const trace = traces.open(NAME);
    if (!isDamaged) traces.blind();
    traces.applied([], NAME.term + 1, !isDamaged);
    expect(trace.fateOf(0)).toBe("unknown");
  }
});

test("a damaged transaction has a mark or none, and never throws", () => {
  const random = new Random(32);
  const whole = commitOf(NAME.id, 9);
  expect(markIn(rangeOf(whole))).toEqual({ shard: 3, term: 7, tickets: [{ id: NAME.id, place: 9 }] });
  for (let round = 0; round < 2000; round++) {
    const bytes = whole.slice(0, 1 + random.below(whole.length));
    bytes[random.below(bytes.length)] = random.below(256);
    expect(markIn(rangeOf(bytes))?.tickets.length ?? 0).toBeLessThan(2);
  }
});

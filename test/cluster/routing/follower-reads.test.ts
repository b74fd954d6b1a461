/** A follower answers what it can prove to be recent enough, in the order in which a connection asked, and once. */
import { expect, test } from "bun:test";
import type { ReadMode, Waiter } from "../../../src/cluster/api/request.ts";
import { FollowerReads, type FollowingGroup } from "../../../src/cluster/routing/follower-reads.ts";
import { ConnectionOrdering, type Operation } from "../../../src/cluster/api/operation.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { rangeOf } from "../../../src/record/command-format.ts";
import { errorResult, NIL, type Result } from "../../../src/record/result.ts";
import { StillClock } from "../leading-group.ts";

const TIMEOUT_MS = 5000;
const GRACE_MS = 300;

/** Reads are answered when a test says so; what they were read at is noted. */
class FakeReplica implements FollowingGroup {
  readonly shard = 0;
  isWhole = true;
  isFollowing = true;
  commitIndex = 10;
  appliedIndex = 10;
  fenced = 0;
  readonly read: string[] = [];
  readonly open: ((result?: Result) => void)[] = [];

  isLocked = () => false;
  expectApplied = () => undefined;

  isFenced(bucket: number): boolean {
    return bucket === this.fenced;
  }

  getApplied({ key }, { minIndex: index }, waiter: Waiter, tag: number): void {
    this.read.push(`${String.fromCharCode(...key.bytes.subarray(key.start, key.end))}@${index}`);
    this.open.push((result = NIL) => waiter.resolve(tag, result));
  }

  answer(): void {
    for (const say of this.open.splice(0)) say();
  }
}

function setUp() {
  const replica = new FakeReplica();
  const clock = new StillClock();
  const said: string[] = [];
  const forwarded: Operation[] = [];
  const resumed: Operation[] = [];
  const readers = new Set();
  const reads = new FollowerReads(replica, clock, TIMEOUT_MS, {
    forward: (operation) => forwarded.push(operation),
    forwardingReaders: () => readers,
    resume: (operation) => resumed.push(operation),
    answered: (operation, result) => operation.waiter.resolve(operation.tag, result),
    wake: () => undefined,
  });
  let sequence = 0;
  const resolve = (tag: number, result: Result): void => {
    said.push(`${tag}:${result.kind === "error" ? result.code : result.kind}`);
  };
  const common = { shard: 0, bucket: null, afterOwnWrite: false, waiter: { resolve }, deadlineMs: 1e9 };
  const get = (ordering: ConnectionOrdering, key: string, readMode: ReadMode = "follower", staleMs = 0): Operation => {
    const tag = ++sequence;
    const read = { type: "get", bucket: 1, key: utf8(key), metadataOnly: false } as const;
    return { ...common, sequence: tag, tag, ordering, work: { kind: "read", read }, readMode, staleMs };
  };
  const write = (ordering: ConnectionOrdering): Operation => {
    const tag = ++sequence;
    const work = { kind: "write", command: EMPTY_BYTES } as const;
    return { ...common, sequence: tag, tag, ordering, work, readMode: "follower", staleMs: 0 };
  };
  /** The leader's answer to the n-th of the questions that have left. */
  const learn = (question: number, index: number | Result): void => {
    const operation = forwarded.filter(({ work }) => work.kind === "index")[question];
    const result: Result = typeof index === "number" ? { kind: "integer", value: BigInt(index) } : index;
    operation?.waiter.resolve(operation.tag, result);
  };
  const stale = (staleMs: number): boolean => {
    const key = utf8("s");
    return reads.readStale({ bucket: 1, key: rangeOf(key), metadataOnly: false }, { staleMs }, { resolve }, 0);
  };
  return { replica, clock, said, forwarded, resumed, readers, reads, get, write, learn, stale };
}

test("the reads of a turn share one question, and are read once its index is applied", () => {
  const { replica, said, forwarded, reads, get, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  expect([reads.take(get(ordering, "a")), reads.take(get(new ConnectionOrdering(1, 1), "b"))]).toEqual([true, true]);
  reads.pump();
  expect(forwarded.map(({ work }) => work.kind)).toEqual(["index"]);
  reads.pump();
  learn(0, 12);
  reads.pump();
  expect([forwarded.length, replica.read]).toEqual([1, []]);
  replica.appliedIndex = 12;
  reads.pump();
  expect(replica.read).toEqual(["a@12", "b@12"]);
  replica.answer();
  expect([said, reads.busy, reads.count]).toEqual([["1:nil", "2:nil"], false, 0]);
});

test("a key that a transaction has locked is read at the leader, because the commit may be acknowledged", () => {
  const { replica, forwarded, reads, get, learn, stale } = setUp();
  const read = (key, question) => {
    reads.take(get(new ConnectionOrdering(1, 1), key));
    reads.pump();
    learn(question, 10);
    reads.pump();
  };
  read("free", 0);
  expect(stale(1000)).toBe(true);
  replica.isLocked = () => true;
  expect(stale(1000)).toBe(false);
  read("locked", 1);
  expect([replica.read, forwarded.at(-1).work.kind]).toEqual([["free@10", "s@10"], "read"]);
});

test("after a move, no answer to an earlier question makes a replica fresh", () => {
  const { reads, get, learn, stale } = setUp();
  const ask = () => {
    reads.take(get(new ConnectionOrdering(1, 1), "a"));
    reads.pump();
  };
  const isFreshAfter = (question: number) => {
    learn(question, 10);
    reads.pump();
    return stale(1000);
  };
  ask();
  expect(isFreshAfter(0)).toBe(true);
  ask();
  reads.forgetFreshness();
  expect([stale(1000), isFreshAfter(1)]).toEqual([false, false]);
  ask();
  expect(isFreshAfter(2)).toBe(true);
});

test("a read that comes after the question has left is not answered by it", () => {
  const { replica, reads, get, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  reads.take(get(ordering, "a"));
  reads.pump();
  reads.take(get(ordering, "b"));
  learn(0, 10);
  reads.pump();
  expect(replica.read).toEqual(["a@10"]);
  learn(1, 10);
  reads.pump();
  expect(replica.read).toEqual(["a@10", "b@10"]);
});

test("questions answered out of order do not let a later read come first", () => {
  const { replica, reads, get, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  for (const key of ["a", "b"]) {
    reads.take(get(ordering, key));
    reads.pump();
  }
  learn(1, 10);
  reads.pump();
  expect(replica.read).toEqual([]);
  learn(0, 9);
  reads.pump();
  expect(replica.read).toEqual(["a@10", "b@10"]);
});

test("a read follows an earlier read of its connection to the leader, if that one is still unanswered", () => {
  const { replica, forwarded, readers, reads, get, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  const later = get(ordering, "a");
  reads.take(later);
  reads.pump();
  readers.add(ordering);
  learn(0, 10);
  reads.pump();
  expect([replica.read, forwarded.slice(1), reads.busy]).toEqual([[], [later], false]);
});

test("what a connection sends behind such a read waits for it, and other connections do not", () => {
  const { replica, resumed, reads, get, write, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  const [first, behind, last] = [get(ordering, "a"), write(ordering), get(ordering, "b")];
  expect([first, behind, last].map((operation) => reads.take(operation))).toEqual([true, true, true]);
  expect(reads.take(write(new ConnectionOrdering(1, 1)))).toBe(false);
  reads.pump();
  learn(0, 10);
  reads.pump();
  expect([replica.read, resumed]).toEqual([["a@10"], []]);
  replica.answer();
  expect(resumed).toEqual([behind, last]);
  expect(reads.busy).toBe(false);
});

const REPLACED = errorResult("UNAVAILABLE", "the replica has other data now");

/** The replica executes the reads a and b of one connection. */
function executing() {
  const parts = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  const both = [parts.get(ordering, "a"), parts.get(ordering, "b")];
  for (const read of both) parts.reads.take(read);
  parts.reads.pump();
  parts.learn(0, 10);
  parts.reads.pump();
  return { ...parts, ordering, both };
}

test("reads that the replica gives up go to the leader in their order, before later ones", () => {
  const { replica, said, forwarded, resumed, reads, get, write, ordering, both } = executing();
  const [later, behind] = [get(ordering, "c"), write(ordering)];
  for (const operation of [later, behind]) reads.take(operation);
  for (const say of replica.open.toReversed()) say(REPLACED);
  expect([said, resumed, reads.busy]).toEqual([[], [], true]);
  reads.pump();
  expect([said, forwarded.slice(1), resumed, reads.count]).toEqual([[], [...both, later], [behind], 0]);
});

test("such a read fails if a later one has been answered, because it would see a newer state", () => {
  const { replica, said } = executing();
  replica.open[1]();
  replica.open[0](REPLACED);
  expect(said).toEqual(["2:nil", "1:UNAVAILABLE"]);
});

test("a read behind a write of its own goes the write's way", () => {
  const { reads, get } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  ordering.underway(0, 1);
  expect(reads.take(get(ordering, "a"))).toBe(false);
  ordering.underway(0, -1);
  expect(reads.take(get(ordering, "a"))).toBe(true);
});

test("where nobody is followed, or the replica is damaged, the leader is asked for answers", () => {
  const { replica, reads, get, stale } = setUp();
  replica.isFollowing = false;
  expect(reads.take(get(new ConnectionOrdering(1, 1), "a"))).toBe(false);
  replica.isWhole = false;
  expect(stale(1e6)).toBe(false);
});

test("a question that comes to nothing is the end of its reads", () => {
  const { said, resumed, reads, get, write, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  const behind = write(ordering);
  reads.take(get(ordering, "a"));
  reads.take(behind);
  reads.pump();
  learn(0, errorResult("UNAVAILABLE", "nobody leads"));
  expect([said, resumed, reads.busy]).toEqual([["2:UNAVAILABLE"], [behind], false]);
});

test("a replica that lags gives its reads to the leader in order, and takes none until it has caught up", () => {
  const { replica, clock, forwarded, resumed, reads, get, write, learn } = setUp();
  const ordering = new ConnectionOrdering(1, 1);
  const [first, second, third] = [get(ordering, "a"), get(ordering, "b"), get(ordering, "c")];
  const behind = write(ordering);
  for (const operation of [first, second]) {
    reads.take(operation);
    reads.pump();
  }
  reads.take(third);
  reads.take(behind);
  learn(0, 20);
  clock.nowMs += GRACE_MS - 1;
  reads.expire(GRACE_MS);
  expect(resumed).toEqual([]);
  clock.nowMs += 1;
  reads.expire(GRACE_MS);
  expect(forwarded.filter(({ work }) => work.kind === "read")).toEqual([first, second, third]);
  expect([resumed, reads.busy]).toEqual([[behind], false]);
  // Its late answer is nobody's.
  learn(1, 20);
  expect(reads.take(get(new ConnectionOrdering(1, 1), "d"))).toBe(false);
  replica.appliedIndex = 20;
  expect(reads.take(get(new ConnectionOrdering(1, 1), "d"))).toBe(true);
});

test("the age of what is known counts from when the question was made, not from when its answer came", () => {
  const { replica, clock, reads, get, learn, stale } = setUp();
  expect(stale(1e6)).toBe(false);
  reads.pump();
  clock.nowMs += 400;
  learn(0, 12);
  reads.pump();
  expect(stale(1e6)).toBe(false);
  replica.appliedIndex = 12;
  reads.pump();
  expect([stale(399), stale(400)]).toEqual([false, true]);
  clock.nowMs += 1;
  expect(stale(400)).toBe(false);
  // Leaders may come and go: what was applied remains.
  replica.isFollowing = false;
  expect(stale(401)).toBe(true);
  expect(replica.read).toEqual(["s@12", "s@12"]);
  expect(reads.take(get(new ConnectionOrdering(1, 1), "a", "stale", 400))).toBe(false);
});

test("what was known is forgotten with the state that was given away", () => {
  const { replica, reads, learn, stale } = setUp();
  stale(1e6);
  reads.pump();
  learn(0, 10);
  reads.pump();
  expect(stale(1e6)).toBe(true);
  replica.appliedIndex = 0;
  expect(stale(1e6)).toBe(false);
});

test("at half the age that is allowed another question leaves, so that nobody has to wait", () => {
  const { clock, forwarded, reads, learn, stale } = setUp();
  stale(100);
  reads.pump();
  learn(0, 10);
  reads.pump();
  clock.nowMs += 50;
  expect(stale(100)).toBe(true);
  reads.pump();
  expect(forwarded.length).toBe(1);
  clock.nowMs += 1;
  expect(stale(100)).toBe(true);
  reads.pump();
  expect([stale(100), forwarded.length]).toEqual([true, 2]);
});

test("a bucket that is gone is said to be", () => {
  const { replica, said, reads, get, learn, stale } = setUp();
  reads.take(get(new ConnectionOrdering(1, 1), "a"));
  reads.pump();
  replica.fenced = 1;
  learn(0, 10);
  reads.pump();
  expect([said, stale(1e6)]).toEqual([["1:FENCED"], false]);
});

test("a read that a fence has overtaken is not answered with nil, because its key may have moved", () => {
  const { replica, said, reads, get, learn } = setUp();
  reads.take(get(new ConnectionOrdering(1, 1), "a"));
  reads.pump();
  replica.commitIndex = 5000;
  learn(0, 10);
  reads.pump();
  expect(replica.read).toEqual(["a@5000"]);
  replica.fenced = 1;
  replica.answer();
  expect([said, reads.count]).toEqual([["1:FENCED"], 0]);
});

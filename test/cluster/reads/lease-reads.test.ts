/** A read on the leader's lease costs no round, and is never answered after the lease. */
import { expect, test } from "bun:test";
import type { ReadMode } from "../../../src/cluster/api/request.ts";
import { encodeOtherAnswer } from "../../../src/bridge/gets-format.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { PROOF_OF } from "../../../src/cluster/reads/pending-reads.ts";
import { raftTimes } from "../../../src/cluster/api/cluster-settings.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { NO_NODE, nodeId } from "../../../src/core/ids.ts";
import { UNCHARGED } from "../../../src/core/memory-pool.ts";
import { NIL, type Result } from "../../../src/record/result.ts";
import { LeadingGroup, routerOver, keyRead } from "../leading-group.ts";

/** Of the group's options. */
const LEASE_MS = 200;

test("while the lease holds a read is answered at once, and one in the ordinary mode needs its round as ever", () => {
  const { waiter, get, leading } = onLease();
  const rounds = leading.round;
  expect([get("lease", 1), leading.group.accepting]).toEqual([true, true]);
  leading.group.executeReads();
  expect([waiter.said, leading.round]).toEqual([["1:nil"], rounds]);
  expect(get("linearizable", 2)).toBe(false);
  leading.turn();
  expect([waiter.said, leading.round]).toEqual([["1:nil"], rounds + 1]);
});

test("a read with a stamp asks for a turn, and memory answers it after its round", () => {
  const { waiter, leading } = onLease();
  const router = routerOver([leading]);
  const [bucket, key] = [router.bucket("0"), { bytes: utf8("k"), start: 0, end: 1 }];
  const [plain, leased] = [router.newOrdering(), router.newOrdering()];
  router.setReadMode(leased, "lease", 0);
  const { wakeCount } = leading;
  router.readStamped(leased, bucket, key, false, waiter, 1);
  expect(leading.wakeCount).toBe(wakeCount + 1);
  router.readStamped(plain, bucket, key, false, waiter, 2);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil"]);
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil", "2:nil"]);
});

test("without a lease a read in that mode takes a round", () => {
  const { waiter, get, leading } = onLease();
  leading.clock.nowMs += LEASE_MS;
  get("lease", 1);
  leading.turn();
  expect(waiter.said).toEqual([]);
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil"]);
});

test("lease safety: a clock that stands still while the machine is suspended gives no lease", () => {
  const { waiter, get, leading } = onLease();
  Object.assign(leading.clock, { missesSuspension: true });
  expect(get("lease", 1)).toBe(false);
  leading.turn();
  expect(waiter.said).toEqual([]);
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil"]);
});

test("lease safety: a lease that ends while the read is made answers nobody; a round does", () => {
  const { waiter, get, leading } = onLease();
  // The clock is read before and after: in between the process stands still.
  const monotonicMs = leading.clock.monotonicMs.bind(leading.clock);
  let looks = 0;
  leading.clock.monotonicMs = () => monotonicMs() + (looks++ < 2 ? 0 : LEASE_MS);
  get("lease", 1);
  leading.group.executeReads();
  expect(waiter.said).toEqual([]);
  leading.turn();
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil"]);
});

test("lease safety: a read that the shard has to answer is looked at again when it has", () => {
  for (const late of [false, true]) {
    const { waiter, get, leading } = onLease();
    leading.noteTables();
    get("lease", 1);
    leading.turn();
    const asked = leading.requests.findLast((request) => request.type === "read");
    if (asked?.type !== "read") throw new Error("the shard was not asked");
    if (late) leading.clock.nowMs += LEASE_MS;
    leading.say({ type: "readResult", requestId: asked.requestId, result: NIL });
    expect(waiter.said).toEqual(late ? [] : ["1:nil"]);
    leading.turn();
    leading.confirm(leading.round);
    leading.turn();
    expect(waiter.said).toEqual(["1:nil"]);
  }
});

test("a read at the shard whose lease has ended is proven by the round of a later read", () => {
  for (const isConfirmedFirst of [false, true]) {
    const { waiter, get, leading } = onLease();
    leading.noteTables();
    get("linearizable", 1);
    get("lease", 2);
    leading.group.executeReads();
    get("linearizable", 3);
    leading.turn();
    const { round } = leading;
    leading.clock.nowMs += LEASE_MS;
    if (isConfirmedFirst) leading.confirm(round);
    answerReads(leading);
    leading.turn();
    leading.confirm(round);
    leading.turn();
    expect([waiter.said, leading.round]).toEqual([["1:nil", "2:nil", "3:nil"], round]);
  }
});

test("a read at the shard is proven by the lease of a later read, and not by an earlier round", () => {
  const { waiter, get, leading } = onLease();
  leading.noteTables();
  get("lease", 1);
  leading.turn();
  get("lease", 2);
  leading.turn();
  const [first, second] = leading.requests.splice(0).filter((request) => request.type === "read");
  leading.say({ type: "readResult", requestId: second.requestId, result: NIL });
  get("linearizable", 3);
  leading.turn();
  const { round } = leading;
  get("lease", 4);
  leading.turn();
  leading.clock.nowMs += LEASE_MS;
  leading.say({ type: "readResult", requestId: first.requestId, result: NIL });
  expect(waiter.said).toEqual(["2:nil", "1:nil"]);
  answerReads(leading);
  leading.confirm(round);
  leading.turn();
  expect(waiter.said).toEqual(["2:nil", "1:nil", "3:nil"]);
});

test("a round that began before a read on the lease does not prove it, although it ends first", () => {
  const { waiter, get, leading } = onLease();
  leading.noteTables();
  get("linearizable", 1);
  leading.turn();
  const { round } = leading;
  get("lease", 2);
  leading.turn();
  leading.confirm(round);
  leading.turn();
  leading.clock.nowMs += LEASE_MS;
  answerReads(leading);
  expect(waiter.said).toEqual(["1:nil"]);
});

test("a read at the shard is proven by the lease of a later read from memory", () => {
  const { waiter, get, leading } = onLease();
  // Only the shard answers a watched read, and its result is the number of the watch.
  const read = { type: "stamped", bucket: keyRead(range("k")).bucket, key: utf8("k"), isWatched: true };
  const options = { minIndex: 0, requester: leading.group.self, proof: "lease", account: UNCHARGED };
  leading.group.admission.read({ kind: "read", read }, options, waiter, 1);
  get("lease", 2);
  leading.turn();
  leading.clock.nowMs += LEASE_MS;
  answerReads(leading);
  expect(waiter.said).toEqual(["2:nil", "1:integer"]);
});

test("lease safety: a leader that hands over has no lease", () => {
  const { get, leading } = onLease();
  expect(get("lease", 1)).toBe(true);
  leading.group.succession.handOver(() => true);
  // The successor declines by answering the next heartbeat's round, and then the election timeout passes.
  for (let ticks = 0; ticks < 3 + 6; ticks++) {
    leading.tick();
    leading.confirm(leading.round);
    leading.turn();
  }
  expect([leading.group.accepting, get("lease", 2)]).toEqual([true, false]);
});

test("an index is told at once to who makes a majority with the leader, and to others after a round, lease or not", () => {
  const { waiter, leading } = onLease();
  const { group } = leading;
  group.admission.read(
    { kind: "index" },
    { minIndex: 0, requester: nodeId(2), proof: "round", account: UNCHARGED },
    waiter,
    1,
  );
  expect(waiter.said).toEqual(["1:integer"]);
  group.admission.read(
    { kind: "index" },
    { minIndex: 0, requester: NO_NODE, proof: "round", account: UNCHARGED },
    waiter,
    2,
  );
  leading.turn();
  expect(waiter.said).toEqual(["1:integer"]);
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:integer", "2:integer"]);
});

test("a connection says how its reads are answered", () => {
  const { waiter, leading } = onLease();
  const router = routerOver([leading]);
  const ordering = router.newOrdering();
  const read = (tag: number): void => router.read(ordering, router.bucket("0"), range("k"), false, waiter, tag);
  router.setReadMode(ordering, "lease", 0);
  read(1);
  router.setReadMode(ordering, "linearizable", 0);
  read(2);
  // This read must not pass the one before it, which waits for a majority.
  router.setReadMode(ordering, "lease", 0);
  read(3);
  router.executeReads();
  expect(waiter.said).toEqual(["1:nil"]);
  leading.turn();
  leading.confirm(leading.round);
  leading.turn();
  expect(waiter.said).toEqual(["1:nil", "2:nil", "3:nil"]);
});

test("lease safety: a lease is shorter than the ticks of a voter's promise, whatever the settings", () => {
  for (const [heartbeatMs, electionMs] of [
    [150, 300],
    [100, 150],
    [50, 1000],
    [1000, 1001],
    [7, 23],
  ] as const) {
    const { tickMs, heartbeatTicks, electionTicks, leaseMs } = raftTimes(heartbeatMs, electionMs);
    expect(heartbeatTicks).toBeLessThan(electionTicks);
    // A voter's clock may run a quarter faster than the leader's.
    expect(leaseMs * 1.25).toBeLessThanOrEqual((electionTicks - 1) * tickMs + 1e-9);
  }
});

test("reads share a request only with the same proof, and each part of its answer needs that proof", () => {
  const { waiter, get, leading } = onLease();
  leading.noteTables();
  for (const [tag, mode] of ["lease", "lease", "lease", "linearizable"].entries()) get(mode, tag);
  leading.turn();
  const [leased, confirmed] = leading.requests.filter(({ type }) => type === "gets");
  const answer = ({ requestId }, first, isLast) => {
    const part = new ByteWriter();
    part.u32(first);
    encodeOtherAnswer(NIL, part);
    leading.say({ type: "values", requestId, isLast, bytes: part.written() });
    // The bytes were only lent.
    part.bytes.fill(0xff);
  };
  answer(leased, 0, false);
  answer(confirmed, 0, true);
  leading.clock.nowMs += LEASE_MS;
  answer(leased, 1, false);
  answer(leased, 2, true);
  expect(waiter.said).toEqual(["0:nil"]);
  leading.turn();
  leading.confirm(leading.round);
  leading.turn();
  // The reads whose lease has ended share the round of the later read.
  expect(waiter.said.toSorted()).toEqual(["0:nil", "1:nil", "2:nil", "3:nil"]);
  expect(leading.group.pendingCount).toBe(0);
});

function onLease() {
  const leading = new LeadingGroup();
  for (let ticks = 0; ticks < 3; ticks++) leading.tick();
  leading.confirm(leading.round);
  leading.turn();
  const said: string[] = [];
  const waiter = {
    said,
    resolve: (tag: number, result: Result) => {
      said.push(`${tag}:${result.kind === "error" ? result.code : result.kind}`);
    },
  };
  /** True: the read asks for no turn. */
  const get = (mode: ReadMode, tag: number): boolean => {
    leading.wakeCount = 0;
    leading.group.admission.get(
      keyRead(range("k")),
      { minIndex: 0, requester: leading.group.self, proof: PROOF_OF[mode], account: UNCHARGED },
      waiter,
      tag,
    );
    return leading.wakeCount === 0;
  };
  return { leading, waiter, get };
}

function answerReads(leading: LeadingGroup) {
  for (const request of leading.requests.splice(0))
    if (request.type === "read") leading.say({ type: "readResult", requestId: request.requestId, result: NIL });
}

function range(text: string) {
  const bytes = utf8(text);
  return { bytes, start: 0, end: bytes.length };
}

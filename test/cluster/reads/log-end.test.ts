/** A read waits for the shard only if an unapplied entry may change its key. */
import { expect, test } from "bun:test";
import { Write } from "../../../src/cluster/api/write.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { encodeSections } from "../../../src/record/sections-format.ts";
import { BitCombination, encodeCombinedBits } from "../../../src/record/strings/bit-combination-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { LeadingGroup, routerOver } from "../leading-group.ts";

const IGNORED = { resolve() {} };

function transaction(type, key, value) {
  const operations = [{ kind: "write", type, modifiers: 0, key: utf8(key), value, expiryMs: 0 }];
  return encodeTransaction({ conditions: [], operations });
}

/** A single voter whose shard commits entries, and applies none. */
function stalled() {
  const leading = new LeadingGroup({ firstMembers: { voters: [1], learners: [] } });
  const router = routerOver([leading]);
  const bucket = router.bucket("0");
  leading.appliesNothing = true;
  const write = (type, key, value = utf8("v"), id = bucket.id) => {
    const command = Object.assign(new Write().set(type, rangeOf(utf8(key)), rangeOf(value)), { bucket: id });
    expect(leading.group.admission.write(command, IGNORED, 0)).toBeNumber();
    leading.turn();
  };
  const read = (key) => {
    let isAnswered = false;
    router.read(router.newOrdering(), bucket, rangeOf(utf8(key)), false, { resolve: () => (isAnswered = true) }, 0);
    router.executeReads();
    if (isAnswered) return "memory";
    return leading.requests.at(-1).minIndex > leading.group.appliedIndex ? "waits" : "shard at once";
  };
  return { leading, bucket, write, read };
}

const OR = encodeCombinedBits({ combination: BitCombination.or, keys: [utf8("a")] });

test.each([
  ["a command", CommandType.append, "k", utf8("v")],
  ["a put", CommandType.put, "k", utf8("v")],
  ["the new name of a key", CommandType.rename, "a", utf8("k")],
  ["a command in a transaction", CommandType.transaction, "a", transaction(CommandType.combineBits, "k", OR)],
  [
    "an inner transaction",
    CommandType.transaction,
    "a",
    transaction(CommandType.transaction, "a", transaction(CommandType.rename, "a", utf8("k"))),
  ],
])("%s delays reads of its key only, until it is applied", (_, type, key, value) => {
  const { leading, write, read } = stalled();
  write(CommandType.append, "slow");
  expect(read("k")).toBe("memory");
  write(type, key, value);
  expect([read("k"), read("other")]).toEqual(["waits", "memory"]);
  leading.appliesNothing = false;
  leading.applyCommitted();
  leading.appliesNothing = true;
  write(CommandType.append, "slow");
  expect([read("k"), read("slow")]).toEqual(["memory", "waits"]);
});

test("a read does not pass a write of its own connection that is not committed", () => {
  const leading = new LeadingGroup();
  const router = routerOver([leading]);
  const [bucket, writer, other] = [router.bucket("0"), router.newOrdering(), router.newOrdering()];
  const append = new Write().set(CommandType.append, rangeOf(utf8("slow")), rangeOf(utf8("v")));
  router.write(writer, bucket, append, IGNORED, 0);
  leading.turn();
  const asksShard = (ordering) => {
    const before = leading.requests.length;
    router.read(ordering, bucket, rangeOf(utf8("k")), false, IGNORED, 0);
    router.executeReads();
    return leading.requests.slice(before).some(({ type }) => type === "read" || type === "gets");
  };
  expect([asksShard(other), asksShard(writer)]).toEqual([false, true]);
});

test("a key in tables is read by the shard before its next entry", () => {
  const { leading, write, read } = stalled();
  leading.noteTables();
  write(CommandType.append, "slow");
  expect([read("k"), read("slow")]).toEqual(["shard at once", "waits"]);
});

test("a half-written transaction hides no other key, but undecided keys hide all", () => {
  const { leading, write, read } = stalled();
  write(CommandType.append, "slow");
  leading.group.port.state.setHalfWritten(true);
  expect(read("k")).toBe("memory");
  leading.group.port.state.setUndecided(true);
  expect(read("k")).toBe("shard at once");
});

test("each section of a commit delays reads of its keys in its own bucket", () => {
  const { leading, bucket, write, read } = stalled();
  leading.group.port.state.setLone(true);
  const section = (id, key) => ({ bucket: id, value: rangeOf(transaction(CommandType.put, key, utf8("v"))) });
  const sections = encodeSections([section(bucket.id + 1, "a"), section(bucket.id, "k")]);
  write(CommandType.transaction, "a", sections, bucket.id + 1);
  expect([read("k"), read("a")]).toEqual(["waits", "memory"]);
});

test("the same key in another bucket delays nothing; an unknown or invalid command delays every read", () => {
  for (const [type, id] of [
    [CommandType.setLimits, 0],
    [CommandType.transaction, 1],
  ]) {
    const { bucket, write, read } = stalled();
    write(CommandType.append, "k", utf8("v"), bucket.id + 1);
    expect(read("k")).toBe("memory");
    write(type, "a", utf8("v"), id);
    expect(read("k")).toBe("waits");
  }
});

test("each failure of a foreseen commit removes all pending versions, and raises the epoch", () => {
  const { leading, bucket } = stalled();
  const { admission } = leading.group;
  const logEnd = admission.followLogEnd();
  const foresee = (name) => {
    const key = utf8(name);
    const write = Object.assign(new Write().set(CommandType.put, rangeOf(key), rangeOf(key)), { bucket: bucket.id });
    const index = admission.write(write, IGNORED, 0);
    const hash = murmur3(key, 0, key.length, bucket.id) | 0;
    const version = { ...leading.group.newestStamp, expiryMs: 0, value: key, isPending: true };
    const commit = { index, versions: [{ ...version, bucket: bucket.id, key, hash, index }] };
    admission.noteDraft(index, [hash]);
    logEnd.foresee(commit);
    return commit;
  };
  const find = (name) => admission.followLogEnd().find(bucket.id, utf8(name));
  const [first, second] = [foresee("a"), foresee("b")];
  let isConfirmed = false;
  logEnd.afterForeseen(() => (isConfirmed = true));
  expect([find("a").isPending, find("b").isPending]).toEqual([true, true]);
  logEnd.decided(first, true);
  expect([find("a"), find("b"), logEnd.epoch, isConfirmed]).toEqual(["changing", "changing", 1, false]);
  foresee("c");
  logEnd.decided(second, true);
  expect([find("c"), logEnd.epoch]).toEqual(["changing", 2]);
});

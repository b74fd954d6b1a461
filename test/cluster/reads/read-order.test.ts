/** The shard of a single voter is ahead of what main knows. A connection's reads must not go back in time there. */
import { expect, test } from "bun:test";
import { ReadOrder } from "../../../src/cluster/reads/read-order.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { rangeOf } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { LeadingGroup, put, routerOver } from "../leading-group.ts";

const KEY = rangeOf(utf8("k"));
const IGNORED = { resolve() {} };

/** `count` reads of a connection are on their way to the shard, behind a write that the memtables do not show yet. */
function withSentReads(count) {
  const leading = new LeadingGroup({ firstMembers: { voters: [1], learners: [] } });
  const router = routerOver([leading]);
  const connection = router.newOrdering();
  const read = (ordering = connection, times = 1) => {
    let place = "shard";
    const waiter = { resolve: () => (place = "memory") };
    for (let i = 0; i < times; i++) router.read(ordering, router.bucket("0"), KEY, false, waiter, 0);
    router.executeReads();
    return place;
  };
  const write = () => {
    leading.group.admission.write(put(KEY, KEY), IGNORED, 0);
    leading.turn();
  };
  leading.appliesNothing = true;
  write();
  leading.syncsNothing = true;
  write();
  expect(read(connection, count)).toBe("shard");
  leading.appliesNothing = false;
  leading.applyCommitted();
  return { leading, router, read };
}

test.each([1, 5])("after %d reads by the shard the next one follows them; other connections use memory", (count) => {
  const { router, read } = withSentReads(count);
  expect([read(router.newOrdering()), read()]).toEqual(["memory", "shard"]);
});

test("memory answers again when the shard has answered", () => {
  const { leading, read } = withSentReads(1);
  const { requestId } = leading.requests.findLast(({ type }) => type === "read");
  leading.say({ type: "readResult", requestId, result: errorResult("IO", "any answer") });
  expect(read()).toBe("memory");
});

test("memory answers again when it shows the write", () => {
  const { leading, read } = withSentReads(1);
  leading.say({ type: "persisted", lastIndex: leading.group.commitIndex + 1, lastTerm: leading.group.term });
  leading.turn();
  leading.applyCommitted();
  expect(read()).toBe("memory");
});

test("answered reads are forgotten, unanswered ones are not", () => {
  const asked = new Set([1]);
  const order = new ReadOrder({ isAsked: (id) => asked.has(id) });
  for (let id = 1; id < 5000; id++) order.noteSent(id, id, 9);
  asked.add(2);
  expect([order.indexFor(1, 5), order.indexFor(2, 5)]).toEqual([9, 5]);
});

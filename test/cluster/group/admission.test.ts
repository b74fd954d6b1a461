/** A write meets the same checks whichever way it takes to the leader, and a refused one never reaches the log. */
import { describe, expect, test } from "bun:test";
import { Backlog } from "../../../src/cluster/backlog.ts";
import { encodeFence } from "../../../src/cluster/catalog/fence-set.ts";
import { decodeForwardOutcome, encodeForwarded, encodeFrameHead } from "../../../src/cluster/routing/forward-format.ts";
import { ForwardServer } from "../../../src/cluster/routing/forward-server.ts";
import { ByteReader } from "../../../src/core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { UNCHARGED } from "../../../src/core/memory-pool.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { keyRead, LeadingGroup, linkOver, put, routerOver } from "../leading-group.ts";

const SESSION = 7;
const KEY = rangeOf(utf8("k"));

/** Each submits a put, and returns the results that have come by then. */
const WAYS = {
  "at once"(leading, write) {
    const results = [];
    const router = routerOver([leading]);
    router.write(router.newOrdering(), router.bucket("0"), write, { resolve: (_, result) => results.push(result) }, 0);
    return results;
  },
  "through a lane"(leading, write) {
    const results = [];
    routerOver([leading]).dispatcher.submitOwn(0, write.copy(), (result) => results.push(result));
    return results;
  },
  "from a peer"(leading, work) {
    const [body, reply] = [new ByteWriter(), new ByteWriter()];
    const line = { frame: (_to, _type, _shard, write) => write(reply) ?? true, backlogBytes: () => 0 };
    const server = new ForwardServer(leading.group, nodeId(2), SESSION, linkOver(line));
    encodeFrameHead({ session: SESSION, epoch: 1, followedTerm: 1, term: leading.group.term, confirmed: 1 }, body);
    encodeForwarded(1, { work, afterOwnWrite: false, readMode: "linearizable" }, body);
    server.onForward(body.copy());
    server.flush();
    return reply.length === 0
      ? []
      : [decodeForwardOutcome(new ByteReader("PROTOCOL", "a test").over(reply.copy(), 4)).result];
  },
};

describe.each(Object.keys(WAYS))("%s", (way) => {
  function outcome(leading, valueBytes) {
    const results = WAYS[way](leading, put(KEY, rangeOf(new Uint8Array(valueBytes))));
    return [...results.map(({ code }) => code), leading.group.openIndex - leading.group.commitIndex];
  }

  test("a put is proposed, and not answered before its commit", () => {
    expect(outcome(new LeadingGroup(), 10)).toEqual([1]);
  });

  test("a full disk of the leader, or of a majority, refuses it", () => {
    const [own, others] = [new LeadingGroup(), new LeadingGroup()];
    own.fill(true);
    others.group.hasQuorumRoom = false;
    expect([...outcome(own, 10), ...outcome(others, 10)]).toEqual(["DISKFULL", 0, "DISKFULL", 0]);
  });

  test("a value beyond a memtable, or beyond the limit in the log, is refused", () => {
    const usage = { quotas: { hasQuotas: false }, shardCount: 1, limits: { valueBytesMax: 10 } };
    expect(outcome(new LeadingGroup(), 1_000_000)).toEqual(["TOO_LARGE", 0]);
    expect(outcome(new LeadingGroup({ usage }), 11)).toEqual(["TOO_LARGE", 0]);
  });

  test("a put waits behind a proposed fence of its bucket", () => {
    const leading = new LeadingGroup();
    routerOver([leading]).dispatcher.command(0, CommandType.fence, utf8("fence"), encodeFence(1), () => undefined);
    leading.group.propose();
    expect(outcome(leading, 10)).toEqual([1]);
  });
});

test("a read closes the entry that holds its own write, so a later write comes after the read", () => {
  const { admission, self } = new LeadingGroup().group;
  const waiter = { resolve: () => undefined };
  const first = admission.write(put(KEY, KEY), waiter, 0);
  admission.get(keyRead(KEY), { minIndex: 0, requester: self, proof: "round", account: UNCHARGED }, waiter, 0);
  expect(admission.write(put(KEY, KEY), waiter, 0)).toBe(first);
  admission.get(keyRead(KEY), { minIndex: first, requester: self, proof: "round", account: UNCHARGED }, waiter, 0);
  expect(admission.write(put(KEY, KEY), waiter, 0)).toBe(first + 1);
});

test("only noted lanes are looked at, and paused clients resume when the last of them has room", () => {
  const backlog = new Backlog();
  const [first, second] = [{ congested: true }, { congested: true }];
  backlog.lanes = [first, null, second];
  let resumedCount = 0;
  backlog.noteLoad(0);
  backlog.noteLoad(2);
  backlog.onRelief(() => resumedCount++);
  second.congested = false;
  backlog.pump();
  expect([backlog.isCongested(), backlog.awaitsTurn, resumedCount]).toEqual([true, true, 0]);
  first.congested = false;
  backlog.pump();
  expect([backlog.isCongested(), backlog.awaitsTurn, resumedCount]).toEqual([false, false, 1]);
  second.congested = true;
  backlog.noteLoad(2);
  expect(backlog.isCongested()).toBe(true);
});

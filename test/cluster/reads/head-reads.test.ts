/** A read on main borrows the pages of the row cache, so the cache must not change before the read has ended. */
import { expect, test } from "bun:test";
import { HeadReads } from "../../../src/cluster/reads/head-reads.ts";
import { AssertionError } from "../../../src/core/assert.ts";
import { KEYSPACE } from "../../../src/keys/collections/keyspace.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { decodePageKey } from "../../../src/record/collections/page-format.ts";
import { newStore, ROWS, times } from "../../keys/collections/memory-store.ts";

function readList(rows, missed) {
  const store = newStore();
  store.run(["rpush", "l", ...times(100, (i) => `${i}`.padEnd(100))]);
  const { kind, head } = store.heads.get("l");
  const reads = new HeadReads({ memtables: { find: () => null } }, rows, missed);
  const query = encodeArgs(ROWS.get("lrange").number, ["lrange", "l", "0", "-1"]);
  const found = { kind, expiryMs: 0, valueBytes: head, valueStart: 0, valueEnd: head.length };
  return reads.read(found, { bucket: 1, metadataOnly: false, query }, 0);
}

test("a missed page is reported after the read", () => {
  const numbers = [];
  const missed = ({ key }) => {
    expect(() => KEYSPACE.nowMs).toThrow(AssertionError);
    numbers.push(decodePageKey(key.bytes).number);
  };
  expect(readList({ writtenCount: 0, find: () => null }, missed)).toBeNull();
  expect(numbers).toEqual([1]);
});

test("a row that is written during a read ends the process", () => {
  const rows = { writtenCount: 0, find: () => rows.writtenCount++ || null };
  expect(() => readList(rows, () => {})).toThrow(AssertionError);
});

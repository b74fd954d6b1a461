/** What a shard does with commands on many members: the log chooses their pages, and each is computed once. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { logTypeOf } from "../../../src/keys/collections/writes.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { RESTORED_PART } from "../../../src/record/collections/restore-format.ts";
import { CommandType, Rule } from "../../../src/record/command-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { decoded, times } from "../../keys/collections/memory-store.ts";
import { BUCKET, command, KIB, put, ShardHarness } from "../shard-harness.ts";

function encoded(line: string) {
  const args = line.split(" ");
  const row = COLLECTION_ROWS.get(args[0]);
  return { row, key: args[1], value: encodeArgs(row.number, args).slice() };
}

function call(line: string, modifiers = Rule.bulk) {
  const { row, key, value } = encoded(line);
  return command(logTypeOf(row, 1), key, { value, modifiers });
}

function inTransaction(line: string) {
  const { key, value } = encoded(line);
  const operation = {
    kind: "write",
    type: CommandType.combineCollections,
    modifiers: 0,
    key: utf8(key),
    value,
    expiryMs: 0,
  };
  const transaction = encodeTransaction({ conditions: [], operations: [operation] });
  return command(CommandType.transaction, key, { value: transaction, modifiers: Rule.bulk });
}

function read(harness: ShardHarness, line: string) {
  const { key, value: query } = encoded(line);
  return decoded(harness.read({ type: "get", bucket: BUCKET, key: utf8(key), metadataOnly: false, query }).reply);
}

test("the log decides whether a range is cut, and whether a head with stale entries is restored", () => {
  using harness = new ShardHarness();
  for (let from = 0; from < 1500; from += 4)
    harness.append([call(`zadd z ${times(4, (i) => `${from + i} m${from + i}`).join(" ")}`)]);
  expect(harness.run(call("zremrangebyscore z 100 599", 0))).toMatchObject([{ code: "TOO_LARGE" }]);
  expect(harness.run(call("zremrangebyscore z 100 599"))).toEqual([{ kind: "reply", reply: 500 }]);
  harness.reopen();
  harness.run(put("next", "entry"));
  expect(["zcard z", "zrank z m599", "zrank z m600"].map((line) => read(harness, line))).toEqual([1000, null, 100]);

  const { type: kind, value: head } = harness.read({
    type: "stamped",
    bucket: BUCKET,
    key: utf8("z"),
    metadataOnly: false,
  });
  const value = encodeWhole(RESTORED_PART, { part: "head", kind, expiryMs: 0, head });
  const restores = [0, Rule.bulk].map((modifiers) => command(CommandType.restoreCollection, "z", { value, modifiers }));
  expect(harness.run(...restores).map(({ kind }) => kind)).toEqual(["error", "ok"]);
});

test("a command that waits for a memtable is computed once", () => {
  // After a read from the device, a shard also rehearses its next commands to prefetch their keys.
  using _reads = spyOn(RealDisk.prototype, "deviceReads").mockReturnValue(0);
  using harness = new ShardHarness({ memtableBytes: 128 * KIB });
  using pushes = spyOn(COLLECTION_ROWS.get("rpush"), "run");
  using sorts = spyOn(COLLECTION_ROWS.get("sort"), "run");
  const elementsOf = (round: number) => times(20, (i) => `${round}-${i}`.padEnd(400, "."));
  const rounds = times(60, (round) => round);
  for (const round of rounds) {
    harness.run(call(`rpush l${round} ${elementsOf(round).join(" ")}`));
    harness.run(inTransaction(`sort l${round} by nosort store s${round}`));
  }
  expect(harness.retiredArenas.length).toBeGreaterThan(3);
  expect([pushes.mock.calls.length, sorts.mock.calls.length]).toEqual([60, 60]);
  expect(rounds.map((round) => read(harness, `lrange s${round} 0 -1`))).toEqual(rounds.map(elementsOf));
});

/** A replica has the result of every unconfirmed command with a receipt, or says from which entry on it has them all. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Random } from "../../../src/core/random.ts";
import {
  CommandType,
  FLAG_AFTER_READ,
  FLAG_IN_RUN,
  FLAG_RUN,
  FLAG_VERSIONED,
} from "../../../src/record/command-format.ts";
import { FOUND_RECEIPTS, MODIFIER_IF_WRITTEN, placeholder } from "../../../src/record/receipt-format.ts";
import { integerResult, NIL, OK } from "../../../src/record/result.ts";
import { RESULT } from "../../../src/record/result-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { MemoryDisk } from "../../engine/support/memory-disk.ts";
import { BUCKET, command, i64, put, ShardHarness } from "../shard-harness.ts";

const ROUND = 9;

function named(number: number, confirmed = 1, flags = 0, epoch = ROUND) {
  return { receipt: { epoch, number, confirmed }, receiptFlags: FLAG_RUN | flags };
}

function increment(more) {
  return command(CommandType.increment, "counter", { value: i64(1n), ...more });
}

function note(number: number, result, modifiers = 0) {
  const value = encodeWhole(RESULT, result);
  return command(CommandType.noteAnswer, "", { bucket: 0, value, modifiers, ...named(number) });
}

function find(harness: ShardHarness, numbers: number[], epoch = ROUND) {
  const found = decodeWhole(FOUND_RECEIPTS, harness.read({ type: "receipts", bucket: 0, epoch, numbers }).bytes);
  const results = found.outcomes.map((outcome) => outcome && decodeWhole(RESULT, outcome.answers[0]));
  return { ...found, results };
}

function readBefore(harness: ShardHarness, stamp, key: string, more = {}) {
  const manner = { metadataOnly: false, isStamped: false, isWatched: false, query: null, ...more };
  const result = harness.read({ type: "before", bucket: BUCKET, stamp, key: utf8(key), ...manner });
  return result.kind === "version" ? text(result.value) : (result.code ?? result.value ?? null);
}

test("results are found by epoch and number until they are confirmed", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  const next = { receiptFlags: FLAG_IN_RUN };
  harness.run(put("a", "1", named(1)), increment({}), increment(next), put("b", "1", named(4, 1, FLAG_VERSIONED)));
  expect(find(harness, [1, 2, 3, 4])).toMatchObject({
    wholeFromIndex: 1,
    results: [OK, integerResult(2), null, { kind: "written", result: OK }],
  });
  expect(find(harness, [1], ROUND + 1).results).toEqual([null]);
  harness.run(put("c", "1", named(5, 3)));
  expect(find(harness, [1, 4, 5]).results.map((result) => result?.kind)).toEqual([undefined, "written", "ok"]);
});

test("a conditional note holds only if the write before it has succeeded", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  const reply = integerResult(7);
  harness.run(increment({}), note(1, reply, MODIFIER_IF_WRITTEN), put("counter", "text"));
  harness.run(increment({}), note(2, reply), note(3, reply, MODIFIER_IF_WRITTEN));
  expect(find(harness, [1, 2, 3]).results).toEqual([reply, reply, null]);
});

test("a restart finds the receipts of the replayed log, and admits the loss of the others", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  harness.run(increment(named(1)));
  harness.maintain("flush");
  harness.run(increment(named(2)));
  harness.reopen();
  harness.run(put("other", "1"));
  expect(find(harness, [1, 2])).toMatchObject({ wholeFromIndex: 2, results: [null, integerResult(2)] });
});

test("a node that never confirms costs bounded memory, and no evicted write counts as never run", () => {
  const receiptBytesMax = 64 * 1024;
  using harness = new ShardHarness({ disk: new MemoryDisk(), options: { receiptBytesMax } });
  harness.run(put("large", "x".repeat(8000)));
  const numbers = Array.from({ length: 100 }, (_, i) => i + 1);
  const indexes = numbers.map((number) => harness.append([command(CommandType.getExpire, "large", named(number))]));
  harness.shard.turn();
  const { wholeFromIndex, results } = find(harness, numbers);
  expect(results.map((result) => result !== null)).toEqual(indexes.map((index) => index >= wholeFromIndex));
  expect(results.filter((result) => result !== null).length).toBeWithin(1, receiptBytesMax / 8000);
});

test("receipts end after a minute of activity, but outlast a pause of the log", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  const pass = (times: number, ms: number): void => {
    for (let i = 0; i < times; i++) {
      harness.stamps.pass(ms);
      harness.run(put("other", "1"));
    }
  };
  harness.run(increment(named(1)));
  pass(3, 600_000);
  expect(find(harness, [1]).results).toEqual([integerResult(1)]);
  pass(62, 1000);
  expect(find(harness, [1])).toMatchObject({ wholeFromIndex: 2, results: [null] });
});

test("the state before a flagged write stays readable through flushes and compactions", () => {
  for (let run = 0; run < scaled(10); run++) {
    const seed = newSeed();
    const random = new Random(seed);
    using harness = new ShardHarness({ disk: new MemoryDisk() });
    const keys = ["a", "b", "c"];
    const states = new Map<number, (string | null)[]>();
    for (let number = 1; number <= 60; number++) {
      const isFlagged = random.chance(0.4);
      if (isFlagged)
        states.set(
          number,
          keys.map((key) => harness.get(key)),
        );
      const key = keys[random.below(keys.length)];
      const receipt = named(number, 1, isFlagged ? FLAG_AFTER_READ : 0);
      harness.run(random.chance(0.3) ? command(CommandType.delete, key, receipt) : put(key, `${number}`, receipt));
      if (random.chance(0.1)) harness.maintain(random.chance(0.5) ? "flush" : "compact");
    }
    const { outcomes } = find(harness, [...states.keys()]);
    const read = outcomes.map(({ past }) => keys.map((key) => readBefore(harness, past, key)));
    expect({ seed, read }).toEqual({ seed, read: [...states.values()] });
  }
});

test("a watched key that was absent gets a void mark, and a state that is not kept is refused", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  harness.run(put("a", "1", named(1, 1, FLAG_AFTER_READ)));
  const [{ past }] = find(harness, [1]).outcomes;
  expect(readBefore(harness, past, "a", { isStamped: true, isWatched: true })).toBe(0n);
  harness.maintain("flush");
  harness.reopen();
  expect(readBefore(harness, past, "a")).toBe("UNAVAILABLE");
});

test("the placeholders of a note get the results of the transaction before it", () => {
  using harness = new ShardHarness({ disk: new MemoryDisk() });
  const add = { kind: "write", type: CommandType.increment, modifiers: 0, key: utf8("n"), value: i64(1n), expiryMs: 0 };
  const value = encodeTransaction({ conditions: [], operations: [add, add, add] });
  const all = (...results) => ({ kind: "results", results });
  const answer = all(placeholder(1, 2), NIL);
  harness.run(command(CommandType.transaction, "n", { value }), note(1, answer, MODIFIER_IF_WRITTEN));
  expect(find(harness, [1]).results).toEqual([all(all(integerResult(2), integerResult(3)), NIL)]);
});

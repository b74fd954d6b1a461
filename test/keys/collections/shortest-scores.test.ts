/** Scores are sent in their shortest form, while replicas store and count what release 0.5.0 did. */
import { expect, test } from "bun:test";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { Random } from "../../../src/core/random.ts";
import { doubleText, scoreOfText } from "../../../src/core/text/scores.ts";
import { scoreReply } from "../../../src/record/collections/score-text.ts";
import { encodeReply, formed, replyBytes } from "../../../src/record/collections/reply-format.ts";
import { encodeKeptResult } from "../../../src/record/system/session-format.ts";
import { FIRST_SEED } from "../../seed.ts";

/** Replies of Valkey 9.1 to ZSCORE. */
const TEXTS = `19.99 0.1 100000000000000000 4611686018427387904 4611686018427389000 9e+18 1e+20 12345678901234567000
  1.2345678901234568e+24 0.000001 1e-7 1.234e-5 0.000015 1.23456789e-4 0.001234567891234 1.23456789012345e+4
  1234567.125 5e-324 0.30000000000000004 inf`.split(/\s+/);

test("a double has the text that Redis 7.2 gives it, and is read back exactly", () => {
  const texts = TEXTS.flatMap((text) => [text, `-${text}`]);
  expect(texts.map(scoreOfText).map(doubleText)).toEqual(texts);
  const random = new Random(FIRST_SEED);
  for (let round = 0; round < 2_000; round++) {
    const value = Number(`${random.u32()}${random.below(1e8)}e${random.between(-40, 20)}`);
    expect(Number(doubleText(value)), `seed ${FIRST_SEED}`).toBe(value);
  }
});

test("a session keeps a score with 17 digits, and limits count those", () => {
  const replyWith = (score) => formed("pairs", ["member", score]);
  const [ours, earlier] = [scoreReply(19.99), formed("double", ["19.989999999999998"])].map(replyWith);
  const kept = (reply) => {
    const results = { kind: "results", results: [{ kind: "reply", reply }] };
    return encodeKeptResult({ sequence: 1, result: { kind: "written", stampHigh: 1, stampLow: 1, result: results } });
  };
  expect([kept(ours), replyBytes(ours)]).toEqual([kept(earlier), replyBytes(earlier)]);
  const sent = new ByteWriter();
  encodeReply(ours, sent);
  expect(Buffer.from(sent.copy()).toString("latin1")).toEndWith("19.99");
});

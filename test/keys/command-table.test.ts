/** Whatever a client sends by name, a parser answers without throwing, and a row's facts hold for its function. */
import { expect, test } from "bun:test";
import { WriteGrowth } from "../../src/cluster/writes/write-growth.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { isReadRow, NAMED_ROWS } from "../../src/keys/command-table.ts";
import { answerQuery, finishQuery } from "../../src/keys/query.ts";
import { Workspace } from "../../src/keys/workspace.ts";
import { rangeOf } from "../../src/record/command-format.ts";
import { parsedCall } from "../../src/server/binary/calls.ts";
import { randomCall } from "../fuzz/targets/calls.ts";

const SEED = 26;
const VALUE_BYTES_MAX = 4096;
const EXPIRY_MS = 5000;
const key = utf8("k");

function versionOf(value: Uint8Array) {
  return { kind: "stamped", stampHigh: 0, stampLow: 1, valueBytes: value.length, expiryMs: EXPIRY_MS, value } as const;
}

test(`a write stays within the growth, expiry and proof of its row (seed ${SEED})`, () => {
  const random = new Random(SEED);
  const writers = new Set<string>();
  // Random words are no head of a collection.
  const writerCount = [...NAMED_ROWS.values()].filter((row) => !isReadRow(row) && row.place === "keys").length;
  for (let i = 0; i < 8000 || (i < 100_000 && writers.size < writerCount); i++) {
    const call = randomCall(random);
    const value = parsedCall(call, VALUE_BYTES_MAX);
    if (!(value instanceof Uint8Array)) continue;
    const row = NAMED_ROWS.get(call.name);
    const old = [null, utf8("12"), utf8("some text"), utf8('[0.1,[],true,""]'), call.arguments[0] ?? null][
      random.below(5)
    ];
    const workspace = new Workspace(1000, 2 * VALUE_BYTES_MAX, () => true);
    workspace.load("b", key, old && versionOf(old));
    const command = { type: row.number, modifiers: 0, expiryMs: 0 };
    const result = workspace.execute("b", { kind: "write", key, value, ...command });
    const [written] = workspace.writes();
    if (result.kind === "error") expect(written, call.name).toBeUndefined();
    else if (row.provesWrite(result, 0)) expect(written, call.name).toBeDefined();
    if (written === undefined) continue;
    writers.add(call.name);
    if (written.value === null) continue;
    const { byteCount } = new WriteGrowth().of({ ...command, bucket: 1, key: rangeOf(key), value: rangeOf(value) });
    const added = old === null ? key.length + written.value.length : written.value.length - old.length;
    expect(added, call.name).toBeLessThanOrEqual(byteCount);
    expect(written.expiryMs, call.name).toBe(row.expiry === "kept" && old !== null ? EXPIRY_MS : 0);
  }
  expect(writers.size).toBe(writerCount);
});

test(`a query gives the same result at the shard as at the asker (seed ${SEED})`, () => {
  const random = new Random(SEED);
  const value = Uint8Array.from({ length: 70_000 }, () => random.below(256));
  const sent = new Set<string>();
  for (let i = 0; i < 4000; i++) {
    const call = randomCall(random);
    const query = parsedCall(call, 2 ** 20);
    if (!("run" in query) || query.encoded === undefined) continue;
    sent.add(call.name);
    const answer = answerQuery(query.encoded, { valueBytes: value, valueStart: 0, valueEnd: value.length });
    expect(finishQuery(query, answer)).toEqual(finishQuery(query, versionOf(value)));
    expect(answerQuery(query.encoded, { valueBytes: value, valueStart: 0, valueEnd: 100 })).toBeNull();
  }
  expect(sent.size).toBe([...NAMED_ROWS.values()].filter(({ place }) => place === "shard").length);
});

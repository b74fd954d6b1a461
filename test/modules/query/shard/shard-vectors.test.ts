/** The graph of a shard follows its entries when they change without a write, and between the steps of a search. */
import { expect, test } from "bun:test";
import { decodeIndexAnswer } from "../../../../src/bridge/index-read-format.ts";
import { PLACE, ShardMeters } from "../../../../src/bridge/shard-meters.ts";
import { EMPTY_BYTES } from "../../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../../src/core/bytes/message-fields.ts";
import { parseDefinition } from "../../../../src/indexing/definition.ts";
import { partsOf } from "../../../../src/indexing/entry-format.ts";
import { encodeStep, indexesKey } from "../../../../src/indexing/upkeep-format.ts";
import { CommandType } from "../../../../src/record/command-format.ts";
import { SET_BUCKET } from "../../../../src/record/system/bucket-settings-format.ts";
import { repair, Replica, Replicas } from "../../../shard/repair/replicas.ts";
import { BUCKET, command, put, testOptions } from "../../../shard/shard-harness.ts";
import { longTest } from "../../../scale.ts";

const INDEX = {
  ...parseDefinition("near", { fields: { v: { type: "vector", dimensions: 1, metric: "l2" } } }),
  number: 1,
};
const SETTINGS = { bucket: BUCKET, revision: 1, historyMs: 0, changesMs: 0, more: { indexes: [INDEX] } };
const CREATE = [
  { type: CommandType.setBucket, bucket: 0, key: EMPTY_BYTES, value: encodeWhole(SET_BUCKET, SETTINGS) },
  {
    type: CommandType.indexStep,
    bucket: 0,
    key: indexesKey(BUCKET),
    value: encodeStep({ revision: 1, through: null, keyCount: 0, why: null }),
  },
];

const at = (key: string, x: number, more = {}) => put(key, JSON.stringify({ v: [x] }), more);

function fill(shard: Replica, count: number, more = {}): void {
  for (let first = 0; first < count; first += 50)
    shard.run(...Array.from({ length: 50 }, (_, i) => at(`k${first + i}`, first + i, more)));
  shard.settle();
}

/** The key that the graph finds nearest to x. `between` runs after the search was sent. */
function nearestTo(shard: Replica, x: number, between = (): unknown => shard.shard.turn()): string {
  const vector = Buffer.from(Float32Array.of(x).buffer).toString("base64");
  const terms = {
    number: 1,
    head: partsOf(INDEX)[0]!.head,
    vector,
    k: 1,
    filter: null,
    prefixes: [""],
    keysOnly: true,
  };
  const step = { candidateCount: 1, efSearch: 64, testsPrefixes: false };
  const id = shard.sendRead({ type: "index", bucket: BUCKET, query: { kind: "graph", terms, step } });
  between();
  shard.settle();
  const { hits, isUsable, code } = decodeIndexAnswer(shard.answerOf(id));
  return code ?? (isUsable ? (hits?.[0][1] ?? "too few candidates") : "unusable");
}

const figure = (shard: Replica, name: keyof typeof PLACE) => new ShardMeters(shard.memory.meters).storage[PLACE[name]];

test("a candidate that moves away during a search is not taken for the nearest", () => {
  using shard = new Replica();
  shard.run(...CREATE);
  fill(shard, 50);
  expect(nearestTo(shard, 7, () => shard.run(at("k7", 1000)))).toBe("too few candidates");
  expect(nearestTo(shard, 7.1)).toBe("k8");
});

longTest("after a start, the graph does not answer before it has all vectors", () => {
  using shard = new Replica();
  shard.run(...CREATE);
  fill(shard, 1500);
  shard.maintain("flush");
  shard.reopen();
  shard.shard.backgroundStep();
  expect(nearestTo(shard, 999)).toBe("unusable");
  expect(nearestTo(shard, 999)).toBe("k999");
});

test("an installed snapshot changes the graph, and later writes still reach it", () => {
  using from = new Replica();
  using to = new Replica();
  to.run(...CREATE, at("old", 7));
  to.settle();
  from.run(...CREATE);
  fill(from, 200);
  const { id, description } = from.snapshot();
  const { files } = to.ask({ type: "installBegin", requestId: 0, description });
  for (const [file, { byteCount }] of files.entries()) {
    const { bytes } = from.ask({ type: "snapshotRead", requestId: 0, id, file, offset: 0, byteCount });
    to.ask({ type: "installPiece", requestId: 0, file, offset: 0, bytes });
  }
  to.lastIndex = to.ask({ type: "installEnd", requestId: 0 }).boot.lastIndex;
  to.stamps.pass(1000);
  to.settle();
  expect([figure(to, "vectorCount"), nearestTo(to, 7)]).toEqual([200, "k7"]);
  to.run(at("new", -5));
  expect(nearestTo(to, -5)).toBe("new");
});

longTest("damaged entries keep the graph from answering until they are repaired", () => {
  using replicas = new Replicas(2);
  const [whole, broken] = replicas.all;
  replicas.write(...CREATE);
  for (let i = 0; i < 200; i++) replicas.write(at(`k${i}`, i));
  for (const replica of replicas.all) replica.maintain("flush");
  broken.damage(/\.sst$/, 0, 0.7);
  replicas.reopen(broken);
  broken.settle();
  expect(nearestTo(broken, 150)).toBe("unusable");
  while (broken.quarantined > 0) expect(repair(whole, broken)).toBe("repaired");
  broken.settle();
  expect([figure(broken, "vectorCount"), nearestTo(broken, 150)]).toEqual([200, "k150"]);
});

test("overwriting a value that is damaged removes its vector", () => {
  using shard = new Replica({ tree: { ...testOptions("").tree, level0Tables: 8 } });
  shard.run(at("gone", 1), at("kept", 5));
  shard.maintain("flush");
  shard.run(...CREATE);
  shard.maintain("flush");
  shard.damage(/\.sst$/, 0, 0.15);
  shard.reopen();
  shard.run(put("gone", "{}"));
  shard.settle();
  expect([shard.quarantined, figure(shard, "vectorCount")]).toEqual([1, 1]);
});

longTest("expired vectors leave the graph without a search", () => {
  using shard = new Replica();
  shard.run(...CREATE);
  shard.settle();
  fill(shard, 100, { expiryMs: shard.stamps.ms + 5000 });
  expect(figure(shard, "vectorCount")).toBe(100);
  shard.stamps.pass(20_000);
  shard.clock.nowMs += 20_000;
  shard.run(at("late", 1));
  shard.settle();
  expect(figure(shard, "vectorCount")).toBe(1);
});

longTest("a full graph is used again after enough vectors were deleted, and a stop returns its memory", () => {
  const reserved = new SharedArrayBuffer(8);
  using shard = new Replica({ graphs: { code: null, bytesMax: 120_000, reserved, areSaved: true, hold: undefined } });
  shard.run(...CREATE);
  fill(shard, 500);
  expect([figure(shard, "vectorGraphsFull"), nearestTo(shard, 499)]).toEqual([1, "unusable"]);
  for (let i = 0; i < 400; i++) shard.run(command(CommandType.delete, `k${i}`));
  shard.clock.nowMs += 20_000;
  shard.settle();
  expect([figure(shard, "vectorGraphsFull"), nearestTo(shard, 499)]).toEqual([0, "k499"]);
  shard.stop();
  expect(new BigInt64Array(reserved)[0]).toBe(0n);
});

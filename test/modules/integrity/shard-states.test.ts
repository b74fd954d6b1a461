/** The root of a state bucket in a shard: it follows the writes, and is rebuilt or withheld when it is not certain. */
import { expect, test } from "bun:test";
import { decodeAnswer } from "../../../src/bridge/integrity-read-format.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { sha256 } from "../../../src/core/bytes/sha256.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { SET_BUCKET } from "../../../src/record/system/bucket-settings-format.ts";
import { PROVE, PROVED, RECOUNT } from "../../../src/record/system/prove-format.ts";
import { SLOT_BYTES } from "../../../src/modules/integrity/shard/trie-slots.ts";
import { repair, Replica, Replicas } from "../../shard/repair/replicas.ts";
import { BUCKET, command, KIB, put, testOptions, u32 } from "../../shard/shard-harness.ts";
import { StateModel } from "./state-model.ts";
import { longTest, scaled } from "../../scale.ts";
import { CAUSED } from "../../../src/record/error-cause-format.ts";

const SEPARATED = {
  ...testOptions("").tree,
  values: { thresholdBytes: 100, collectBelow: 0.9, segmentBytes: 64 * KIB, hotKeyBytes: 0 },
};

const system = (type, value) => ({ type, bucket: 0, key: EMPTY_BYTES, value });
const settings = (bucket = BUCKET) =>
  system(
    CommandType.setBucket,
    encodeWhole(SET_BUCKET, { bucket, revision: 1, historyMs: 0, changesMs: 0, more: { integrity: "state" } }),
  );
const prove = ({ keys = [], bucket = BUCKET, isCompared = false, nonces = EMPTY_BYTES } = {}) =>
  system(CommandType.prove, encodeWhole(PROVE, { bucket, isCompared, keys: keys.map(utf8), nonces }));
const provedIn = (result) => (result.kind === "error" ? result : decodeWhole(PROVED, result.bytes));
const proved = (shard, asked = {}) => provedIn(shard.run(prove(asked)).at(-1));
const ask = (shard, query) => decodeAnswer(shard.read({ type: "integrity", bucket: BUCKET, query }));
const statusOf = (shard) => ask(shard, { kind: "stateStatus" }).buckets[0];

/** The model of what plain reads of the shard return. */
function modelOf(shard): StateModel {
  shard.clock.nowMs = shard.stamps.ms;
  const entries = [...shard.content()].map(([key, value]) => {
    const { expiryMs } = shard.read({ type: "get", bucket: BUCKET, key: utf8(key), metadataOnly: true });
    return [key, { value, expiryMs }];
  });
  return new StateModel(entries);
}

function fill(shard, count, more = {}, prefix = "k"): void {
  for (let first = 0; first < count; first += 50)
    shard.run(...Array.from({ length: 50 }, (_, i) => put(`${prefix}${first + i}`, `v${first + i}`, more)));
}

function randomWrite(random, nowMs) {
  const key = `k${random.below(400)}`;
  const value = `${random.u32()} `.repeat([1, 1, 20, 200][random.below(4)]);
  const expiryMs = nowMs + 1 + random.below(300);
  return [
    () => put(key, value),
    () => put(key, value),
    () => put(key, value, { expiryMs }),
    () => command(CommandType.delete, key),
    () => command(CommandType.append, key, { value: utf8(value) }),
    () => command(CommandType.expire, key, { expiryMs }),
    () => command(CommandType.persist, key),
  ][random.below(7)]();
}

const SEEDS = Array.from({ length: scaled(3) }, (_, i) => i + 1);

longTest.each(SEEDS)("the root and the paths are those of the content, through restarts, seed %d", (seed) => {
  const random = new Random(seed);
  using shard = new Replica(seed === 2 ? { tree: SEPARATED } : {});
  // The settings arrive after the first writes.
  fill(shard, 400);
  expect(proved(shard)).toEqual(CAUSED.notBuilt);
  shard.run(settings());
  let waitCount = 0;
  for (let round = 0; round < 12; round++) {
    if (round % 3 === 1) shard.maintain(random.below(2) === 0 ? "flush" : "compact");
    if (round % 2 === 1) {
      shard.stop();
      shard.reopen();
    }
    // Writes go on between the steps of the rebuild.
    for (let step = 0; step < 30 || statusOf(shard).condition !== "ready"; step++) {
      shard.run(randomWrite(random, shard.stamps.ms), randomWrite(random, shard.stamps.ms));
      shard.stamps.pass(random.below(5));
      if (statusOf(shard).condition === "rebuilding") waitCount += 1;
      shard.shard.backgroundStep();
    }
    const keys = [0, 1, 2].map(() => `k${random.below(400)}`);
    const { head, entries } = proved(shard, { keys });
    const model = modelOf(shard);
    expect(head.root).toEqual(model.root());
    expect(entries.map(({ value, ...rest }) => ({ ...rest, value: value && text(value) }))).toEqual(
      keys.map((key) => ({ value: null, expiryMs: 0, ...model.get(key), ...model.pathOf(key) })),
    );
  }
  expect(waitCount).toBeGreaterThan(30);
});

test("a key is gone from the root at its expiry, also when thousands expire together", () => {
  using shard = new Replica();
  shard.run(settings(), put("stays", "v"));
  shard.settle();
  const { root } = proved(shard).head;
  fill(shard, 2500, { expiryMs: shard.stamps.ms + 10 });
  shard.stamps.pass(9);
  expect(text(proved(shard, { keys: ["k1"] }).entries[0].value)).toBe("v1");
  shard.stamps.pass(1);
  expect(proved(shard)).toEqual(CAUSED.notBuilt);
  shard.settle();
  expect(proved(shard).head.root).toEqual(root);
});

test("a replica remembers its last heads, and those for the comparison apart from them", () => {
  using shard = new Replica();
  shard.run(settings(), put("k", "v"));
  const compared = proved(shard, { isCompared: true }).head;
  expect(statusOf(shard)).toMatchObject({ condition: "ready", isChanged: false, comparedHeads: [compared] });
  const nonces = new Uint8Array(32).fill(9);
  const first = proved(shard, { nonces }).head;
  expect(first).toMatchObject({ index: shard.lastIndex, noncesHash: sha256(nonces) });
  shard.run(put("k", "other"));
  const headAt = ({ stamp }) => ask(shard, { kind: "stateHead", stamp }).head;
  expect(headAt(first)).toEqual(first);
  shard.run(...Array.from({ length: 256 }, () => prove()));
  expect([headAt(first), headAt(compared)]).toEqual([null, compared]);
  expect(statusOf(shard).isChanged).toBe(true);
  const last = proved(shard).head;
  shard.stamps.pass(10_001);
  shard.run(put("k", "later"));
  shard.settle();
  expect([headAt(last), headAt(compared)]).toEqual([null, compared]);
});

test("the entries of a result end when their values are long", () => {
  using shard = new Replica();
  shard.run(settings(), put("long", "v".repeat(16 * KIB)));
  expect(proved(shard, { keys: new Array(64).fill("long") }).entries.length).toBe(17);
});

test("a fence ends the trie and returns its memory", () => {
  using shard = new Replica();
  shard.run(settings(), put("k", "v"), prove());
  expect(shard.stats()).toMatchObject({ stateKeys: 1, stateBytes: 4096 * SLOT_BYTES });
  shard.run(system(CommandType.fence, u32(BUCKET)));
  expect(proved(shard).code).toBe("FENCED");
  shard.settle();
  expect(shard.stats()).toMatchObject({ stateKeys: 0, stateBytes: 0, statesRebuilding: 0 });
});

test("a prove that does not parse is refused", () => {
  using shard = new Replica();
  shard.run(settings(), put("k", "v"));
  const random = new Random(1);
  const { value } = prove({ keys: ["k", "absent"], nonces: new Uint8Array(16) });
  for (let i = 0; i < 300; i++) {
    const changed = value.slice(0, 1 + random.below(value.length));
    changed[random.below(changed.length)] = random.below(256);
    expect(["bytes", "error", "ok"]).toContain(shard.run(system(CommandType.prove, changed))[0].kind);
  }
  expect(shard.run(system(CommandType.prove, u32(BUCKET)))[0].code).toBe("INVALID_ARGUMENT");
  expect(proved(shard).head.root).toEqual(modelOf(shard).root());
});

test("a damaged replica has no root, and the root of the others after its repair", () => {
  using replicas = new Replicas(2);
  const [whole, broken] = replicas.all;
  const both = () => {
    for (const replica of replicas.all) replica.settle();
    replicas.write(prove());
    return replicas.all.map((replica) => provedIn(replica.resultsOf(replicas.lastIndex)[0]));
  };
  for (let i = 0; i < 200; i++) replicas.write(put(`k${i}`, `${i} `.repeat(30)));
  for (const replica of replicas.all) replica.maintain("flush");
  replicas.write(settings());
  const [before] = both();
  broken.damage(/\.sst$/, 0, 0.5);
  replicas.reopen(broken);
  for (let i = 0; i < 200; i += 7) replicas.write(command(CommandType.append, `k${i}`, { value: utf8("more") }));
  expect(both()[1].code).toBe("CORRUPTION");
  expect(statusOf(broken).condition).toBe("damaged");
  while (broken.quarantined > 0) expect(repair(whole, broken)).toBe("repaired");
  const [own, repaired] = both();
  expect(repaired.head).toEqual(own.head);
  expect(own.head.root).not.toEqual(before.head.root);
});

test("a trie is rebuilt after a repair, even if nothing asked for its root in between", () => {
  using replicas = new Replicas(2);
  const [whole, broken] = replicas.all;
  replicas.write(settings());
  for (let i = 0; i < 100; i++) replicas.write(put(`k${i}`, `${i} `.repeat(30)));
  for (const replica of replicas.all) replica.settle();
  for (const replica of replicas.all) replica.maintain("flush");
  broken.damage(/\.sst$/, 0, 0.5);
  for (let i = 0; i < 100; i++) replicas.write(command(CommandType.append, `k${i}`, { value: utf8("more") }));
  expect(repair(whole, broken)).toBe("repaired");
  broken.settle();
  replicas.write(prove());
  const [own, repaired] = replicas.all.map((replica) => provedIn(replica.resultsOf(replicas.lastIndex)[0]));
  expect(repaired.head).toEqual(own.head);
});

test("an installed snapshot replaces the trie", () => {
  using from = new Replica();
  using to = new Replica();
  to.run(settings(), put("old", "v"), prove());
  from.run(settings());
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
  expect(proved(to).head.root).toEqual(modelOf(from).root());
});

test("the published room counts the keys of all buckets, without those that have expired", () => {
  using shard = new Replica({ stateBytesMax: 1000 * SLOT_BYTES });
  shard.run(settings(), settings(BUCKET + 1));
  shard.settle();
  fill(shard, 300);
  fill(shard, 200, { bucket: BUCKET + 1, expiryMs: shard.stamps.ms + 10 });
  expect(shard.state.stateRoom).toBe(500);
  shard.stamps.pass(10);
  shard.run(system(CommandType.prove, RECOUNT));
  expect(shard.state.stateRoom).toBe(700);
});

test("a trie that outgrows the setting is dropped, and rebuilt when the bucket fits again", () => {
  using shard = new Replica({ stateBytesMax: 100 * SLOT_BYTES });
  shard.run(settings(), prove());
  fill(shard, 200);
  expect(proved(shard).code).toBe("QUOTA_EXCEEDED");
  expect([shard.stats().stateBytes, shard.state.stateRoom, shard.get("k199")]).toEqual([0, 0, "v199"]);
  shard.run(...Array.from({ length: 150 }, (_, i) => command(CommandType.delete, `k${i}`)));
  shard.stamps.pass(10_000);
  shard.run(system(CommandType.prove, RECOUNT));
  shard.settle();
  expect(proved(shard).head.root).toEqual(modelOf(shard).root());
  expect(shard.state.stateRoom).toBe(50);
});

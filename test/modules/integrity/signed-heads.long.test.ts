/** A cluster's proofs hold under its first trust file, whatever happens to its members. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { Signatures } from "../../../src/modules/integrity/node/signatures.ts";
import { SigningKey } from "../../../src/modules/integrity/node/signing-key.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { OS_DECIDES } from "../../../src/core/durability.ts";
import { runCatching } from "../../../src/core/waiting.ts";
import { checkpointText, keyListText } from "../../../src/proofs/note-format.ts";
import { verifyProof } from "../../../src/verify.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";
import { NodeIntegrity } from "../../../src/modules/integrity/node.ts";

const KEY_FILE = "/data/signing.key";
const BUCKETS = { "audit + more": "ledger", config: "state" };
const [LEDGER, STATE] = Object.keys(BUCKETS);
const NONCE = new Uint8Array(16).fill(9);

afterEach(() => mock.restore());

function filled(founderCount, options) {
  const cluster = new SimulatedCluster(founderCount, options);
  for (const [bucket, integrity] of Object.entries(BUCKETS)) {
    cluster.create("n1", bucket, integrity);
    for (const key of ["a", "b", "c"]) cluster.put("n1", bucket, key, `value of ${key}`);
  }
  return cluster;
}

const namesOf = ({ keys }) => keys.map((key) => key.split("+")[0]).join(" ");

/** Every running node proves a key of both buckets. */
async function expectProofs(cluster, trust) {
  for (const { name } of cluster.running) {
    for (const bucket of [LEDGER, STATE]) {
      const proof = cluster.prove(name, bucket, "b", { nonce: NONCE });
      expect(proof.message).toBeUndefined();
      const { value } = await verifyProof(proof, trust, { bucket, key: "b", nonce: NONCE.toBase64() });
      expect(text(value)).toBe("value of b");
    }
  }
}

test("no key exists before it is needed; then all nodes give one trust file, also after a restart", async () => {
  const cluster = filled(3);
  expect(cluster.running.filter(({ disk }) => disk.exists(KEY_FILE))).toEqual([]);
  const trust = cluster.trust("n2");
  expect([trust.number, trust.threshold, namesOf(trust)]).toEqual([1, 2, "n1 n2 n3"]);
  await expectProofs(cluster, trust);
  for (const node of cluster.running) node.kill();
  for (const name of ["n1", "n2", "n3"]) cluster.start(name);
  await expectProofs(cluster, trust);
  for (const name of ["n1", "n3"]) expect(cluster.trust(name)).toEqual(trust);
});

test("a simulated cluster has the same keys in every run of its seed", () => {
  const [one, again, other] = [1, 1, 2].map((seed) => new SimulatedCluster(1, { seed }).trust("n1"));
  expect(again).toEqual(one);
  expect(other.keys).not.toEqual(one.keys);
});

test("a proof follows each acknowledged write at once, without waiting for a heartbeat", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  let after;
  for (const [round, name] of ["n1", "n2", "n3", "n1", "n2", "n3"].entries()) {
    for (const bucket of [LEDGER, STATE]) {
      cluster.put("n1", bucket, `k${round}`, "new");
      const askedMs = cluster.scheduler.nowMs;
      const proof = cluster.prove(name, bucket, `k${round}`, { since: after?.size ?? 0 });
      expect(cluster.scheduler.nowMs - askedMs).toBeLessThan(5);
      const { head, value } = await verifyProof(proof, trust, bucket === LEDGER ? { after } : {});
      expect(text(value)).toBe("new");
      if (bucket === LEDGER) after = head;
    }
  }
  expect((await verifyProof(cluster.prove("n2", STATE, "absent"), trust)).value).toBeNull();
  expect(cluster.prove("n2", LEDGER, "absent").code).toBe("NO_KEY");
  const longer = { after: { ...after, size: 50 } };
  await expect(verifyProof(cluster.prove("n2", LEDGER, "a", { since: 50 }), trust, longer)).rejects.toThrow("had 50");
});

test("concurrent requests share their signatures, and too many are refused", () => {
  const cluster = filled(3);
  cluster.trust("n1");
  const askAll = (bucket, count) =>
    cluster.call("n2", (coordinator, done) => {
      const heads = [];
      const add = (head) => heads.push(head) === count && done(heads);
      for (let n = 0; n < count; n++)
        runCatching(
          coordinator.partOf(NodeIntegrity).head(coordinator.buckets.ref(bucket), { nonce: NONCE, since: 0 }),
          add,
        );
    });
  const sign = spyOn(SigningKey.prototype, "sign");
  for (const bucket of [LEDGER, STATE, LEDGER]) expect(askAll(bucket, 50).filter(({ note }) => note)).toHaveLength(50);
  cluster.settle(100);
  expect(sign).toHaveBeenCalledTimes(2 * 3);
  const { coordinator } = cluster.nodes.n2;
  const refused = [];
  const add = ({ code }) => refused.push(code);
  for (let n = 0; n < 16_384; n++)
    runCatching(coordinator.partOf(NodeIntegrity).head(coordinator.buckets.ref(STATE), { nonce: null, since: 0 }), add);
  runCatching(coordinator.partOf(NodeIntegrity).head(coordinator.buckets.ref(LEDGER), { nonce: null, since: 0 }), add);
  expect(refused).toEqual(["OVERLOADED"]);
});

test("heads are signed with one member down, even the first one, and not with two", async () => {
  const cluster = filled(3);
  cluster.nodes.n3.kill();
  cluster.settle();
  const trust = cluster.trust("n1");
  expect([trust.threshold, namesOf(trust)]).toEqual([2, "n1 n2"]);
  await expectProofs(cluster, trust);
  cluster.start("n3");
  cluster.settle();
  cluster.nodes.n1.kill();
  cluster.settle();
  await expectProofs(cluster, trust);
  cluster.nodes.n2.kill();
  for (const bucket of [LEDGER, STATE]) expect(cluster.prove("n3", bucket, "a").code).toBe("UNAVAILABLE");
});

test("the first trust file outlives all its members, dead or alive", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  cluster.nodes.n3.kill();
  for (const [gone, added] of Object.entries({ n3: "n4", n1: "n5", n2: "n6" })) {
    cluster.start(added);
    cluster.settle();
    cluster.remove(added, gone);
    cluster.settle();
    await expectProofs(cluster, trust);
  }
  expect(namesOf(cluster.trust("n4"))).toBe("n4 n5 n6");
});

test("the threshold follows the replicas from one node to three and back to another one", async () => {
  const cluster = filled(1);
  const trust = cluster.trust("n1");
  const thresholds = [trust.threshold];
  const setReplicas = (count) => cluster.must("n2", ({ members }) => members.setReplicas(count));
  for (const change of [
    () => ["n2", "n3"].map((name) => cluster.start(name)),
    () => setReplicas(1),
    () => setReplicas(3),
    () => cluster.remove("n3", "n1"),
    // Both members must sign this list, so the one that leaves has to stay until then.
    () => cluster.remove("n3", "n2"),
  ]) {
    change();
    cluster.settle();
    await expectProofs(cluster, trust);
    thresholds.push(cluster.trust("n3").threshold);
  }
  expect(thresholds).toEqual([1, 2, 1, 2, 2, 1]);
});

test("a member without a replica of the catalog follows the lists", async () => {
  const cluster = filled(5, { replicationFactor: 1 });
  const trust = cluster.trust("n5");
  await expectProofs(cluster, trust);
  cluster.must("n1", ({ members }) => members.setReplicas(3));
  cluster.settle();
  await expectProofs(cluster, cluster.trust("n1"));
  await expectProofs(cluster, trust);
});

test("a damaged key is replaced; if most keys are lost, only a new trust file works", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  const damageKeys = (...names) => {
    for (const name of names) cluster.nodes[name].disk.open(KEY_FILE, "write").write(utf8("oops"), 20);
    for (const name of names) cluster.nodes[name].kill();
    for (const name of names) cluster.start(name);
    cluster.settle(8_000);
  };
  damageKeys("n2");
  cluster.nodes.n3.kill();
  cluster.settle();
  await expectProofs(cluster, trust);
  cluster.start("n3");
  damageKeys("n1", "n3");
  await expect(verifyProof(cluster.prove("n2", LEDGER, "a"), trust)).rejects.toThrow("too few trusted signers");
  expect(cluster.lines.filter((line) => line.includes("hand out a new trust file"))).toHaveLength(1);
  await expectProofs(cluster, cluster.trust("n2"));
});

test("a bucket that is created again has another origin, and an emptied state keeps its own", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  const { head: after } = await verifyProof(cluster.prove("n2", STATE, "a"), trust);
  cluster.must("n1", ({ buckets }) => buckets.renew(STATE));
  expect((await verifyProof(cluster.prove("n2", STATE, "a"), trust, { after })).value).toBeNull();
  cluster.must("n1", ({ buckets }) => buckets.drop(STATE));
  expect(cluster.prove("n2", STATE, "a").code).toBe("NO_BUCKET");
  cluster.create("n1", STATE, "state");
  await expect(verifyProof(cluster.prove("n2", STATE, "a"), trust, { after })).rejects.toThrow("another origin");
});

test("a voter waits up to a second for a stamp ahead of its clock, and then names the reason", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  const leader = cluster.running.find(({ isLeader }) => isLeader);
  leader.jumpClock(600);
  cluster.settle();
  const askedMs = cluster.scheduler.nowMs;
  await verifyProof(cluster.prove(leader.name, STATE, "a"), trust);
  expect(cluster.scheduler.nowMs - askedMs).toBeGreaterThan(500);
  leader.jumpClock(60_000);
  cluster.settle();
  expect(cluster.prove(leader.name, STATE, "a").message).toMatch(/2 members must sign.*n\d: .* ms ahead of its clock/);
});

function afterClockError(name) {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  const wrong = name === "leader" ? cluster.running.find(({ isLeader }) => isLeader) : cluster.nodes[name];
  wrong.jumpClock(3_600_000);
  cluster.put(wrong.name, STATE, "d", "late");
  cluster.prove(wrong.name, STATE, "a");
  cluster.settle();
  wrong.jumpClock(-3_600_000);
  cluster.settle();
  return { cluster, trust };
}

test.each(["n1", "n2", "n3"])(
  "heads have true and rising times after the clock of %s was an hour ahead",
  async (name) => {
    const { cluster, trust } = afterClockError(name);
    cluster.nodes.n2.jumpClock(-400);
    let after;
    for (const asked of ["n1", "n2", "n3", "n2", "n1", "n2"]) {
      after = (await verifyProof(cluster.prove(asked, STATE, "a"), trust, { after })).head;
      const ageMs = cluster.nodes.n1.coordinator.wallMs() - after.timeMs;
      expect(ageMs).toBeWithin(0, 1000);
      cluster.settle(100);
    }
    await expectProofs(cluster, trust);
  },
);

test("an old head with a stamp in the future is not signed with the present time", () => {
  const { cluster } = afterClockError("leader");
  const collect = spyOn(Signatures.prototype, "collect");
  cluster.prove("n1", STATE, "a");
  const [honest] = collect.mock.calls.at(-1);
  cluster.settle(5_000);
  const ask = { ...honest.ask, timeMs: honest.ask.timeMs + 5_000 };
  const outcome = cluster.call("n1", (_, done) => collect.mock.contexts[0].collect({ ...honest, ask }, done));
  expect(outcome.message).toContain("by its clock");
});

test("a node with a slow clock still gets heads with the time of the others", async () => {
  const cluster = filled(3);
  const trust = cluster.trust("n1");
  const slow = cluster.running.find(({ isLeader }) => !isLeader);
  const nowMs = slow.coordinator.wallMs();
  slow.jumpClock(-600_000);
  await verifyProof(cluster.prove(slow.name, STATE, "a"), trust, { maxAgeMs: 100, nowMs });
});

test("one node gets no signatures for a root, an origin or a list of keys of its own invention", () => {
  const cluster = filled(3);
  cluster.create("n1", "other", "ledger");
  const trust = cluster.trust("n1");
  const collect = spyOn(Signatures.prototype, "collect");
  cluster.prove("n1", LEDGER, "a");
  const [[honest], [signatures]] = [collect.mock.calls[0], collect.mock.contexts];
  const outcomeOf = (changes) => cluster.call("n1", (_, done) => signatures.collect({ ...honest, ...changes }, done));
  expect(outcomeOf({})).toStartWith(honest.text);
  const forged = checkpointText(honest.text.split("\n")[0], 3, new Uint8Array(32));
  expect(outcomeOf({ text: forged }).message).toContain("signed something else");
  expect(outcomeOf({ ask: { ...honest.ask, size: 4 } }).message).toContain("has 3 records");
  expect(outcomeOf({ ask: { ...honest.ask, bucket: "other" } }).message).toContain("another bucket");
  const listOutcome = (number, threshold, members) => {
    const text = keyListText({ ...trust, number, threshold, keys: members.map((id) => trust.keys[id - 1]) });
    return outcomeOf({ ask: { kind: "keyList", number, threshold, members }, text });
  };
  expect(listOutcome(2, 2, [1, 2, 3])).toBeString();
  for (const list of [
    [2, 1, [1, 2, 3]],
    [2, 2, [1, 2]],
    [2, 2, [1, 2, 3, 4]],
    [3, 2, [1, 2, 3]],
  ])
    expect(listOutcome(...list).message).toContain("other members or replicas");
});

test("a single node loses no signed record in a power failure, even if its catalog asks for no syncs", async () => {
  const cluster = new SimulatedCluster(1);
  const settings = { integrity: "ledger", placement: "single", durability: OS_DECIDES };
  cluster.must("n1", ({ buckets }) => buckets.create(LEDGER, settings));
  const trust = cluster.trust("n1");
  for (const key of ["a", "b"]) cluster.put("n1", LEDGER, key, "1");
  const { head } = await verifyProof(cluster.prove("n1", LEDGER, "b"), trust);
  cluster.nodes.n1.crash({ sector: 0 });
  cluster.start("n1");
  expect((await verifyProof(cluster.prove("n1", LEDGER, "b"), trust)).head).toEqual(head);
});

test("nodes that are asked for the first trust file at once give the same one", () => {
  const cluster = new SimulatedCluster(3);
  const trusts = [];
  for (const { coordinator } of cluster.running)
    runCatching(coordinator.partOf(NodeIntegrity).trust(), (trust) => trusts.push(trust));
  cluster.until(() => trusts.length === 3);
  expect(trusts).toEqual(Array(3).fill({ ...cluster.trust("n1"), number: 1 }));
});

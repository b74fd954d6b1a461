/** The way of a request for a state's proof to the log: locks, emptied buckets and rebuilds. */
import { expect, test } from "bun:test";
import { NO_BYTES, Write } from "../../../src/cluster/api/write.ts";
import { LockGate } from "../../../src/cluster/locks/lock-gate.ts";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { verifyProof } from "../../../src/proofs/verifier.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { commitKey, encodeLock, WaitPolicy, Wanted } from "../../../src/record/system/commit-format.ts";
import { PROVE } from "../../../src/record/system/prove-format.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";
import { longTest } from "../../scale.ts";

test("a prove waits for the two-phase commits that write its bucket, whose clients may have their answers", () => {
  const gate = new LockGate({ term: 1, wakeLane() {} });
  const proveOf = (bucket) => {
    const value = encodeWhole(PROVE, { bucket, isCompared: false, keys: [], nonces: EMPTY_BYTES });
    return new Write().set(CommandType.prove, NO_BYTES, rangeOf(value));
  };
  const keys = [{ bucket: 70, key: utf8("k"), isExclusive: true, wanted: Wanted.nothing, addedBytes: 1, mark: null }];
  const lock = { stream: 7, sequence: 1, part: 1, home: 0, leaseMs: 1, waitPolicy: WaitPolicy.patient, keys };
  gate.learn([{ key: commitKey(7, 1), value: encodeLock({ ...lock, ranges: [], staged: [] }) }], false);
  expect([gate.blocks(proveOf(70), 0), gate.blocks(proveOf(71), 0)]).toEqual([true, false]);
  let resumeCount = 0;
  gate.park({ work: proveOf(70), source: 0, isAbandoned: () => false, resume: () => resumeCount++ });
  gate.pump(() => false);
  expect(resumeCount).toBe(0);
  gate.learn([{ key: commitKey(7, 1), value: null }], false);
  gate.pump(() => false);
  expect(resumeCount).toBe(1);
});

longTest("a node that has not heard of the emptying of a bucket proves the new bucket", async () => {
  const cluster = new SimulatedCluster(3, { replicationFactor: 1 });
  cluster.create("n1", "config", "state");
  cluster.put("n1", "config", "k", "old");
  const trust = cluster.trust("n1");
  for (const name of ["n1", "n2", "n3"]) expect(cluster.prove(name, "config", "k").value).toBe(btoa("old"));
  cluster.must("n1", ({ buckets }) => buckets.renew("config"));
  for (const name of ["n3", "n2", "n1"])
    expect((await verifyProof(cluster.prove(name, "config", "k"), trust)).value).toBeNull();
});

test("a nonce of the wrong length is refused", () => {
  const cluster = new SimulatedCluster(1);
  cluster.create("n1", "config", "state");
  expect(cluster.prove("n1", "config", "k", { nonce: new Uint8Array(15) }).code).toBe("INVALID_ARGUMENT");
});

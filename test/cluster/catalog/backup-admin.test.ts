import { expect, test } from "bun:test";
import { BackupAdmin } from "../../../src/cluster/catalog/backup-admin.ts";
import { LockGate } from "../../../src/cluster/locks/lock-gate.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { commitKey, encodeLock, WaitPolicy } from "../../../src/record/system/commit-format.ts";
import { awaited, run } from "../../../src/core/waiting.ts";

test("a backup neither reads nor skips a bucket in which a transaction is unfinished", () => {
  const gate = new LockGate({ term: 1, wakeLane() {} });
  const keys = [{ bucket: 7, key: utf8("a"), isExclusive: true, mark: null }];
  const lock = { stream: 1, sequence: 1, part: 0, home: 0, leaseMs: 1, waitPolicy: WaitPolicy.impatient };
  gate.learn([{ key: commitKey(1, 0), value: encodeLock({ ...lock, keys, ranges: [], staged: [] }) }], false);
  const waits: boolean[] = [];
  const admin = new BackupAdmin(
    { shardCount: 1, submitOwn: (_, work) => waits.push(gate.blocks(work, 0)) },
    { birthCount: 1, countAt: () => awaited((done) => done(1)) },
  );
  const span = { stamp: { high: 1, low: 1 }, since: null };
  run(admin.probe([7, 8], span));
  run(admin.read(0, { type: "backup", bucket: 7, ...span, place: null, bytesMax: 1 }));
  expect(waits).toEqual([true, false, true]);
});

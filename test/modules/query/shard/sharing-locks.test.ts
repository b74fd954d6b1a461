/** A commit trusts its check of unique values only if it knows that none of them was freed since its lock. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/core/bytes/bytes.ts";
import { SharingLocks, uniqueValue } from "../../../../src/modules/query/shard/sharing-locks.ts";
import { commitKey, encodeLock, WaitPolicy, Wanted } from "../../../../src/record/system/commit-format.ts";

const BUCKET = 7;
const KEY = { bucket: BUCKET, key: utf8("k"), isExclusive: true, wanted: Wanted.nothing, addedBytes: 0, mark: null };
const TERMS = { stream: 1, sequence: 1, part: 0, home: 0, leaseMs: 2_000, waitPolicy: WaitPolicy.impatient };
const LOCK = { ...TERMS, keys: [KEY], ranges: [], staged: [] };
const STAGED = { ...LOCK, staged: [{ position: 0, stampsBack: 0, cause: 1, expiryMs: 0, value: utf8("{}") }] };

const others = (count: number): string[] => Array.from({ length: count }, (_, i) => `other ${i}`);

test.each([
  ["other values were freed", false, others(1024), false],
  ["its value was freed", false, ["own"], true],
  ["its value was freed among too many to keep", false, [...others(1025), "own"], true],
  ["its lock was found at the start, so its value may have been freed", true, [], true],
])("%s", (_, isOld, freed, isShared) => {
  const locks = new SharingLocks(new Set([BUCKET]), () => new Set([uniqueValue(BUCKET, "own")]));
  locks.learn({ key: commitKey(1, 0), value: encodeLock(LOCK) }, isOld);
  for (const value of freed) locks.noteFreed(BUCKET, value);
  locks.learn({ key: commitKey(1, 0), value: encodeLock(STAGED) }, false);
  expect(locks.sharesValue(STAGED)).toBe(isShared);
});

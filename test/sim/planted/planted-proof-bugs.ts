/** Mistakes in ledgers, states and the verifier (see `planted-bugs.ts`). */

function bug(seedCount: number, file: string, ...changes: (readonly [string, string])[]) {
  const planted = changes.map(([text, replacement]) => ({ file: `src/${file}.ts`, text, replacement }));
  return { changes: planted, seedCount, weather: "proofs" } as const;
}

export const PLANTED_PROOF_BUGS = {
  "a record is numbered twice after a crash": bug(50, "record/ledger/ledger-audit", [
    "if (compareStamps(cursor.stampHigh, cursor.stampLow, high, low) <= 0) return",
    "return",
  ]),
  "a two-phase commit adds a duplicate to a ledger": bug(20, "cluster/commit/job-steps", [
    "isAddition(isPresent,",
    "isAddition(false,",
  ]),
  "a deleted key stays provable": bug(20, "modules/integrity/shard/state-bucket", [
    "trie.delete(version.key());",
    "return;",
  ]),
  "an expired key stays provable": bug(20, "modules/integrity/shard/state-bucket", [
    "trie.put(version.key(), stored, version.expiryMs);",
    "trie.put(version.key(), stored, 0);",
  ]),
  "a trie misses a repaired range": bug(
    50,
    "modules/integrity/shard/shard-states",
    [
      "  #markDamaged(bucket: StateBucket): void {\n    this.#forget(bucket);",
      "  #markDamaged(bucket: StateBucket): void {",
    ],
    [
      "  #rebuild(bucket: StateBucket): void {\n    this.#forget(bucket);",
      "  #rebuild(bucket: StateBucket): void {\n    this.#damaged.delete(bucket);",
    ],
  ),
  "a head is accepted without a majority": bug(20, "proofs/verifier", ["signers >= needed,", "signers > 0,"]),
  "a head is issued without a majority": bug(20, "modules/integrity/node/key-lists", ["majorityOf(replicas)", "1"]),
  "a head of another bucket is accepted": bug(20, "proofs/verifier", [
    "bucket === (expected.bucket ?? bucket)",
    "true",
  ]),
  "a head from before an acknowledged write is accepted": bug(20, "proofs/verifier", [
    "nonces.includes(nonce)",
    "true",
  ]),
  "a head from before an acknowledged write is issued": bug(20, "modules/integrity/shard/ledgers", [
    "isApplied ? chain.size : sizeBefore",
    "sizeBefore",
  ]),
  "a shorter head of a ledger is accepted": bug(20, "proofs/verifier", [
    'whole(after.size, "the earlier size") > 0',
    "after.size > 0 && claimed.size >= after.size",
  ]),
};

/** The verifier accepts the proofs of an independent model, and rejects everything else with a ProofError. */
import { expect, test } from "bun:test";
import { Random } from "../../src/core/random.ts";
import { readCheckpoint } from "../../src/proofs/verifier.ts";
import { ProofError, verifyCheckpoint, verifyHead, verifyProof } from "../../src/verify.ts";
import { newSeed } from "../seed.ts";
import { base64, keyList, ledger, NONCE, SIGNERS, signed, signer, state, TIME_MS, TRUST } from "./model.ts";
import { longTest, scaled } from "../scale.ts";

const [n1, n2, n3] = SIGNERS;
const ENTRIES = Array.from({ length: 20 }, (_, n) => [`k${n}`, `v${n}`, n % 2 === 0 ? 0 : TIME_MS + n]);
const textOf = (bytes) => bytes && Buffer.from(bytes).toString();

async function reasonOf(verifying) {
  const error = await verifying.catch((thrown) => thrown);
  expect(error).toBeInstanceOf(ProofError);
  return error.message;
}

longTest("every record of a ledger is provable, and every ledger extends its prefixes and no other", async () => {
  for (let size = 1; size <= 13; size++) {
    for (let number = 0; number < size; number++) {
      const after = readCheckpoint(ledger(number + 1).head.note);
      const proof = ledger(size, { since: number + 1 }).prove(number);
      const verified = await verifyProof(proof, TRUST, { after, bucket: "audit", key: `k${number}` });
      expect([textOf(verified.value), verified.number, verified.head.size]).toEqual([`v${number}`, number, size]);
      const forked = ledger(size, { since: number + 1, values: { [size % (number + 1)]: "changed" } }).head;
      expect(await reasonOf(verifyHead(forked, TRUST, { after }))).toContain("inconsistent");
    }
  }
  const after = await verifyHead(ledger(0).head, TRUST);
  expect((await verifyHead(ledger(3).head, TRUST, { after })).size).toBe(3);
});

test("a state proves present and absent keys", async () => {
  for (const count of [0, 1, 2, 20]) {
    const { prove } = state(ENTRIES.slice(0, count));
    for (let n = 0; n < 30; n++) {
      const { value, head } = await verifyProof(prove(`k${n}`), TRUST, { nonce: NONCE, key: Buffer.from(`k${n}`) });
      expect([textOf(value), head.timeMs]).toEqual([n < count ? `v${n}` : null, TIME_MS]);
    }
  }
});

test("documents may be text, also with a byte order mark, and buckets may have any name", async () => {
  for (const bucket of ["a b+c", "ü%20 \u2028— 🙂"]) {
    const texts = [ledger(3, { bucket }).prove(1), TRUST].map((one) => `\ufeff${JSON.stringify(one, null, 2)}\r\n`);
    expect((await verifyProof(...texts, { bucket })).head.bucket).toBe(bucket);
  }
});

test("a bare checkpoint is checked, with signatures of strangers ignored, and a state is none", async () => {
  const { note } = ledger(5, { by: [signer("witness"), n3, n1] }).head;
  for (const saved of [note, `\uFEFF${note}\n`, note.replaceAll("\n", "\r\n"), note.trimEnd()])
    expect(await verifyCheckpoint(saved, TRUST)).toMatchObject({ bucket: "audit", size: 5 });
  expect(await reasonOf(verifyCheckpoint(undefined, TRUST))).toContain("note is missing");
  expect(await reasonOf(verifyCheckpoint(state([]).head.note, TRUST))).toContain("not the checkpoint");
});

test("an old trust file follows signed lists, and then the former keys count no longer", async () => {
  const [n4, n5] = ["n4", "n5"].map(signer);
  const keyLists = [keyList(2, 2, [n1, n2, n4], [n1, n3]), keyList(3, 2, [n1, n4, n5], [n2, n4])];
  const head = (by, lists = keyLists) => ({ ...ledger(2, { by }).head, keyLists: lists });
  await verifyHead(head([n4, n5]), TRUST);
  await verifyHead(head([n4, n5]), { ...TRUST, number: 2, keys: [n1.key, n2.key, n4.key] });
  expect(await reasonOf(verifyHead(head([n2, n3]), TRUST))).toContain("too few trusted signers: 0 of 2");
  expect(await reasonOf(verifyHead(head([n4, n5], keyLists.slice(1)), TRUST))).toContain("follows list 1");
  // A list needs a majority of all keys, even if a head needs fewer.
  const usurped = head([n4], [keyList(2, 1, [n4], [n1, n4])]);
  expect(await reasonOf(verifyHead(usurped, { ...TRUST, threshold: 1 }))).toContain("list 2 of keys has too few");
});

const record = ledger(7).prove(2);
const entry = state(ENTRIES).prove("k3");
const own = state(ENTRIES).leaves[3];
const headOf = (size, options) => readCheckpoint(ledger(size, options).head.note);
const [text] = record.note.split("\n\n");
const hidden = { value: null, neighbour: { keyHash: base64(own.keyHash), valueHash: base64(own.valueHash) } };

test.each(
  [
    ["cut, or is not JSON", JSON.stringify(record).slice(0, -9)],
    ["not a document of version 1", { ...record, version: 2 }],
    ["not a document of version 1", null],
    ["a note is cut", { ...record, note: record.note.slice(0, -9) }],
    ["a note is too large", { ...record, note: record.note.repeat(2000) }],
    ["the path is too large", { ...entry, path: Array(257).fill(null) }],
    ["the proof is too large", " ".repeat(100 * 2 ** 20)],
    ["another key", record, { key: "k3" }],
    ["another bucket", record, { bucket: "other" }],
    ["differs from its signed note", { ...record, bucket: "other" }, { bucket: "other" }],
    ["differs from its signed note", { ...entry, note: record.note, bucket: "audit" }],
    ["neither a checkpoint nor a state", { ...record, note: keyList(2, 1, [n1]) }],
    ["another cluster", record, {}, { ...TRUST, cluster: "0123" }],
    ["another origin", record, { after: headOf(7, { id: 16 }) }],
    ["but it had 8 before", record, { after: headOf(8) }],
    ["no consistency path from 3", record, { after: headOf(3) }],
    ["too few trusted signers: 1 of 2", ledger(7, { by: [n1, signer("n9")] }).prove(2)],
    ["repeats the signer n1", ledger(7, { by: [n1, n1] }).prove(2)],
    ["a trusted key is repeated", record, {}, { ...TRUST, keys: [n1.key, n1.key] }],
    [
      "the threshold is 0",
      { ...record, note: signed(`${text}\n`, []) + signer("x").line("") },
      {},
      { ...TRUST, threshold: 0 },
    ],
    ["wrong signature of n2", { ...record, note: signed(`${text}\n`, [n1]) + n2.line("other\n") }],
    ["do not lead to the signed root", { ...record, value: base64("lie") }],
    ["do not lead to the signed root", { ...entry, value: base64("lie") }],
    ["do not lead to the signed root", { ...entry, value: null }],
    ["do not lead to the signed root", { ...entry, expiryMs: 0 }],
    // The path of the last record is the beginning of the path of record 1.
    ["do not lead to the signed root", { ...ledger(3).prove(2), number: 1 }],
    ["beyond the signed ledger", { ...ledger(1).prove(0), number: 1 }],
    ["is the key itself", { ...entry, ...hidden }],
    ["had expired", state([["k", "v", TIME_MS]]).prove("k")],
    ["lacks the nonce", entry, { nonce: base64(Buffer.alloc(16)) }],
    ["not the signed ones", { ...entry, nonces: [] }],
    ["too old", entry, { maxAgeMs: 1000, nowMs: TIME_MS + 1001 }],
    ["too old", state([], { timeMs: Date.now() - 5000 }).prove("k"), { maxAgeMs: 1000 }],
  ].map(([reason, proof, expected = {}, trust = TRUST]) => [reason, () => verifyProof(proof, trust, expected)]),
)("a proof is rejected: %s", async (reason, verify) => expect(await reasonOf(verify())).toContain(reason));

test("a state may not be older than an earlier head", async () => {
  const after = await verifyHead(state([], { timeMs: TIME_MS + 1 }).head, TRUST);
  expect(await reasonOf(verifyProof(entry, TRUST, { after }))).toContain("older than the earlier one");
});

const seed = newSeed();

test(`a changed document is rejected with a ProofError, or proves the same (seed ${seed})`, async () => {
  const random = new Random(seed);
  const pick = (list) => list[random.u32() % list.length];
  const ODD = [null, undefined, -1, 0, 1, 1.5, 2 ** 53, "", "=", "%", true, [], [null], [[]], {}, { toString: 1 }];
  const changed = (value) => {
    if (random.u32() % 6 === 0 || value === null || typeof value === "number") return pick(ODD);
    if (typeof value === "string") {
      const at = random.u32() % (value.length + 1);
      return value.slice(0, at) + pick(["", ..."Aa09+/=%\n —\ud800"]) + value.slice(at + pick([0, 1, 1, 4, 999]));
    }
    const field = pick(Object.keys(value));
    return field === undefined ? pick(ODD) : Object.assign(structuredClone(value), { [field]: changed(value[field]) });
  };
  const keyLists = [keyList(2, 2, [n1, n2])];
  const grown = { ...ledger(11, { since: 6 }).prove(4), keyLists };
  const absent = state(ENTRIES).prove;
  const samples = [[grown, { after: headOf(6) }], [entry], [absent("a")], [absent("b")], [absent("c")]];
  let rejected = 0;
  for (let round = 0; round < scaled(2000); round++) {
    const [proof, more] = pick(samples);
    const expected = { ...more, key: Buffer.from(proof.key, "base64") };
    const documents = [proof, TRUST].map((one) => (round % 5 === 0 ? JSON.stringify(one) : one));
    const which = round % 7 === 0 ? 1 : 0;
    const outcome = await verifyProof(...documents.with(which, changed(documents[which])), expected).catch((e) => e);
    if (outcome instanceof ProofError) rejected += 1;
    else expect(outcome).toEqual(await verifyProof(proof, TRUST, expected));
  }
  expect(rejected).toBeGreaterThan(scaled(1500));
});

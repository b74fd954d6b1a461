/** `ledger verify` against a server whose hashes all agree with the records that it invents. */
import { afterAll, afterEach, expect, mock, spyOn, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { SeenKeys } from "../../src/cli/ledger/seen-keys.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { LedgerChain } from "../../src/record/ledger/ledger-tree.ts";
import { base64, CLUSTER, hash, keyList, signed, signer, SIGNERS, TRUST } from "../proofs/model.ts";
import { serve } from "./import/served-database.ts";
import { temporaryDirectory } from "./run-main.ts";

const place = temporaryDirectory();
const server = await serve();
const STRANGERS = ["x1", "x2"].map(signer);
afterAll(() => server[Symbol.asyncDispose]());
afterAll(() => place[Symbol.dispose]());
afterEach(() => mock.restore());

/** Each character is the key of a record. */
function rootOf(keys: string): string {
  const chain = new LedgerChain(100);
  for (const key of keys) chain.add({ timeMs: 1, key: utf8(key), valueHash: hash("v") });
  return base64(chain.root);
}

function headOf(keys: string, { by = SIGNERS, cluster = CLUSTER, bucket = "audit", keyLists = [] } = {}): string {
  const note = signed(`${cluster}/${bucket}/17\n${keys.length}\n${rootOf(keys)}\n`, by);
  return JSON.stringify({ version: 1, integrity: "ledger", bucket, note, keyLists });
}

const replyOf = (value) =>
  Array.isArray(value) ? { kind: "array", items: value.map(replyOf) } : { kind: "bytes", bytes: utf8(String(value)) };

async function verify(keys: string, head: string, { told = keys, checkpoint = headOf("ab") } = {}): Promise<string> {
  const records = [...keys].map((key, number) => [number, 1, key, "v", base64(hash("v"))]);
  const answers = {
    LIST: ["audit"],
    DBSIZE: new Set(told).size,
    INFO: ["records", told.length, "batch", 100, "root", rootOf(told), "origins", [`${CLUSTER}/audit/17`]],
    ROOT: head,
    TRUST: JSON.stringify({ ...TRUST, cluster: "other", keys: STRANGERS.map(({ key }) => key) }),
  };
  spyOn(RespClient.prototype, "pipeline").mockImplementation(async (commands) =>
    commands.map(([name, word, from]) => replyOf(word === "RECORDS" ? records.slice(from) : answers[word ?? name])),
  );
  writeFileSync(`${place.path}/head`, checkpoint);
  writeFileSync(`${place.path}/trust`, JSON.stringify(TRUST));
  const files = ["--against", `${place.path}/head`, "--trust", `${place.path}/trust`];
  const { code, out, err } = await server.cli("ledger", "verify", "audit", ...files);
  return `${code} ${out}${err}`;
}

test("a second record for a key is damage, even if it is signed", async () => {
  expect(await verify("abca", headOf("abca"))).toMatch(/^1 damaged: .*record 3 repeats .*"a"/);
});

test.each([
  ["an old head", headOf("ab")],
  ["a head of other records", headOf("abd")],
  ["a head of more records", headOf("abcd")],
  ["a head by other keys", headOf("abc", { by: STRANGERS })],
  ["a head of another bucket", headOf("abc", { bucket: "other" })],
  ["a foreign head that its own keys did not sign", headOf("abc", { cluster: "other" })],
  ["no head", "null"],
  ["no JSON", "{"],
])("records with %s are damage", async (_, head) => {
  expect(await verify("abc", head)).toStartWith("1 damaged: ");
});

test("keys that the checkpoint shows as retired cannot sign the present head", async () => {
  const checkpoint = headOf("ab", { by: STRANGERS, keyLists: [keyList(2, 2, STRANGERS, SIGNERS)] });
  expect(await verify("abc", headOf("abc"), { checkpoint })).toStartWith("1 damaged: ");
});

test("a ledger that grows meanwhile is checked up to its signed head", async () => {
  expect(await verify("abcde", headOf("abcd"), { told: "abc" })).toMatch(/^0 sound: .* 4 records, .* of 2 records\n$/);
});

test("a ledger in another cluster is sound, with a warning about the records after the checkpoint", async () => {
  const head = headOf("abc", { cluster: "other", by: STRANGERS });
  expect(await verify("abc", head)).toMatch(/^0 sound: .* of 2 records\n.*warning: .*only the first 2 of 3 records/);
});

test("the seen keys survive the growth of their tables", () => {
  const seen = new SeenKeys();
  const keys = Array.from({ length: 20_000 }, (_, number) => utf8(String(number)));
  expect(keys.every((key) => seen.add(key))).toBe(true);
  expect(keys.some((key) => seen.add(key))).toBe(false);
});

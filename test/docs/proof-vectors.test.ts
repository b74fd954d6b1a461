/** The test vectors of the page on proofs hold, and prove what the page says. */
import { expect, test } from "bun:test";
import { text } from "../../src/core/bytes/bytes.ts";
import { verifyHead, verifyProof } from "../../src/verify.ts";
import { ledger, TRUST } from "../proofs/model.ts";
import { textOf } from "./pages.ts";

const PAGE = textOf("docs/internals/proof-formats.md");
const [trust, earlier, record, later, ...states] = [...PAGE.matchAll(/```json\n(.*?)```/gs)].map(([, json]) => json);

test("the vectors of a ledger", async () => {
  expect([trust, record].map((json) => JSON.parse(json))).toEqual([TRUST, ledger(7, { since: 3 }).prove(2)]);
  const after = await verifyHead(earlier, trust);
  const { head, value } = await verifyProof(record, trust, { after, key: "k2" });
  expect([after.size, head.size, text(value)]).toEqual([3, 7, "v2"]);
  expect(await verifyHead(later, trust)).toEqual({ ...head, keyLists: JSON.parse(later).keyLists });
  await expect(verifyHead({ ...JSON.parse(later), keyLists: [] }, trust)).rejects.toThrow("too few");
});

test("the vectors of a state", async () => {
  const keys = ["b", ...[...PAGE.matchAll(/lacks `(\w)`/g)].map(([, key]) => key)];
  const verified = await Promise.all(states.map((proof, at) => verifyProof(proof, trust, { key: keys[at] })));
  expect(verified.map(({ value }) => value && text(value))).toEqual(["2", null, null]);
  expect(states.map((proof) => "neighbour" in JSON.parse(proof))).toEqual([false, true, false]);
});

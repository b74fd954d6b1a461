/** Changed bytes of a key file, a list of keys or a question never pass for something else, and never crash a node. */
import { expect, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { SIGN_CALL } from "../../../src/modules/integrity/node/sign-format.ts";
import { decodeSigningSecret, encodeSigningSecret } from "../../../src/cluster/members/identity-format.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Random } from "../../../src/core/random.ts";
import { decodeKeyList } from "../../../src/record/system/key-list-format.ts";
import { newSeed } from "../../seed.ts";

const seed = newSeed();

function* changesOf(bytes) {
  const random = new Random(seed);
  for (let at = 0; at < bytes.length; at++) {
    yield bytes.slice(0, at);
    for (let n = 0; n < 4; n++) yield bytes.with(at, bytes[at] ^ random.between(1, 255));
  }
}

test(`every change of a key file is found (seed ${seed})`, () => {
  const secret = Uint8Array.from({ length: 32 }, (_, at) => at);
  const file = encodeSigningSecret(secret);
  expect(decodeSigningSecret(file, "key")).toEqual(secret);
  for (const changed of changesOf(file)) expect(() => decodeSigningSecret(changed, "key")).toThrow("damaged");
});

test(`a changed list of keys is invalid, or has all its fields (seed ${seed})`, () => {
  const names = { sharedId: "s", cluster: "c", earlierClusters: ["b"] };
  const list = { number: 2, ...names, threshold: 1, signers: [{ id: 1, key: "k" }], signedLists: ["note"] };
  expect(decodeKeyList(encode(list))).toEqual(list);
  for (const changed of changesOf(encode(list)))
    expect(Object.keys(decodeKeyList(changed) ?? list)).toEqual(Object.keys(list));
});

test(`a changed question is invalid, or is another question (seed ${seed})`, () => {
  const head = { bucket: "audit", bucketId: 64, index: 9 };
  for (const ask of [
    { kind: "key" },
    { kind: "keyList", number: 2, threshold: 2, members: [1, 2, 4] },
    { kind: "ledger", ...head, size: 7 },
    { kind: "state", ...head, stamp: { high: 1, low: 2 } },
  ]) {
    const bytes = encodeWhole(SIGN_CALL.question, { id: 5, ask });
    expect(decodeWhole(SIGN_CALL.question, bytes)).toEqual({ id: 5, ask });
    for (const changed of changesOf(bytes))
      expect(decodeWhole(SIGN_CALL.question, changed)).not.toEqual({ id: 5, ask });
  }
});

/** A damaged trust file is either read whole or refused with a ProofError. */
import { expect, test } from "bun:test";
import { ProofError } from "../../src/proofs/proof.ts";
import { readTrust } from "../../src/proofs/trust-file.ts";
import { hash, TRUST } from "./model.ts";

test("changed and cut files never cause another error", () => {
  const whole = Buffer.from(JSON.stringify(TRUST));
  let refused = 0;
  for (let seed = 0; seed < 2000; seed++) {
    const dice = hash(String(seed));
    const bytes = Buffer.from(whole.subarray(0, seed % 5 === 0 ? dice.readUInt16LE(4) % whole.length : whole.length));
    bytes[seed % 7 === 0 ? 0 : dice.readUInt16LE(0) % whole.length] = dice[2];
    try {
      const { threshold, keys } = readTrust(bytes);
      if (!(threshold >= 1 && threshold <= keys.length)) throw new Error("an unreachable threshold");
    } catch (cause) {
      expect(cause, `seed ${seed}`).toBeInstanceOf(ProofError);
      refused += 1;
    }
  }
  expect(refused).toBeWithin(1000, 2000);
});

/** The cipher equals the standard's test vectors and a real OpenSSL. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { Xts } from "../../../src/env/encryption/xts.ts";
import { newSeed } from "../../seed.ts";

function encrypted(key: Uint8Array, plain: Uint8Array, position: number): string {
  const bytes = plain.slice();
  const cipher = new Xts(key);
  cipher.encrypt(new Int32Array(bytes.buffer), position);
  const hex = bytes.toHex();
  cipher.decrypt(new Int32Array(bytes.buffer), position);
  expect(bytes).toEqual(plain);
  return hex;
}

// Vectors 10 to 13 of IEEE 1619-2007, Annex B, have these keys and this plaintext, in the units ff to ffffffffff.
const VECTOR_KEY = Uint8Array.fromHex(
  "2718281828459045235360287471352662497757247093699959574966967627" +
    "3141592653589793238462643383279502884197169399375105820974944592",
);
const VECTOR_PLAIN = Uint8Array.from({ length: 512 }, (_, i) => i);

test("the ciphertext begins as in vector 10 of IEEE 1619", () => {
  expect(encrypted(VECTOR_KEY, VECTOR_PLAIN, 0xff * 4096)).toStartWith(
    "1c3b3a102f770386e4836c99e370cf9bea00803f5e482357a4ae12d414a3e63b" +
      "5d31e276f8fe4a8d66b317f9ac683f44680a86ac35adfc3345befecb4bb188fd" +
      "5776926c49a3095eb108fd1098baec70aaa66999a72a82f27d848b21d4a741b0",
  );
});

/** Node links OpenSSL. The script encrypts whole units, and cuts out the wanted range. */
const OPENSSL = `
  const cases = JSON.parse(require("fs").readFileSync(0, "utf8"));
  console.log(JSON.stringify(cases.map(({ key, plain, position }) => {
    const skipped = position % 4096;
    const bytes = Buffer.concat([Buffer.alloc(skipped), Buffer.from(plain, "hex")]);
    const units = [];
    for (let start = 0; start < bytes.length; start += 4096) {
      const number = Buffer.alloc(16);
      number.writeBigUInt64LE(BigInt((position - skipped + start) / 4096));
      const cipher = require("crypto").createCipheriv("aes-256-xts", Buffer.from(key, "hex"), number);
      units.push(cipher.update(bytes.subarray(start, start + 4096)));
    }
    return Buffer.concat(units).subarray(skipped).toString("hex");
  })));`;
const hasOpenSsl =
  Bun.which("node") !== null &&
  Bun.spawnSync(["node", "-e", 'process.exit(require("crypto").getCiphers().includes("aes-256-xts") ? 0 : 1)']).success;

test.skipIf(!hasOpenSsl)("the ciphertext equals OpenSSL's for the vectors, and for random keys and ranges", () => {
  const random = new Random(newSeed());
  const bytes = (length: number) => Uint8Array.from({ length }, () => random.below(256));
  const cases = [
    ...[1, 2, 3, 4, 5].map((n) => ({ key: VECTOR_KEY, plain: VECTOR_PLAIN, position: (256 ** n - 1) * 4096 })),
    ...Array.from({ length: 60 }, (_, i) => ({
      key: bytes(64),
      plain: bytes(16 * random.between(1, i % 4 === 0 ? 6000 : 600)),
      position: 16 * random.below(2 ** 30) * (i % 2 === 0 ? 1 : 2 ** 12),
    })),
  ];
  const input = cases.map(({ key, plain, position }) => ({ key: key.toHex(), plain: plain.toHex(), position }));
  const { stdout } = Bun.spawnSync(["node", "-e", OPENSSL], { stdin: Buffer.from(JSON.stringify(input)) });
  expect(cases.map(({ key, plain, position }) => encrypted(key, plain, position))).toEqual(JSON.parse(String(stdout)));
});

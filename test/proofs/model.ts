/** Trust files, heads and proofs, made by the recursive definitions of the reference and by none of the source. */
import { createHash, createPrivateKey, createPublicKey, sign } from "node:crypto";

const join = (parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
export const hash = (...parts) => createHash("sha256").update(join(parts)).digest();
export const base64 = (bytes) => Buffer.from(bytes).toString("base64");
const u64 = (number) => Buffer.from(number.toString(16).padStart(16, "0"), "hex");

export const CLUSTER = "0123456789abcdef0123456789abcdef";
export const TIME_MS = 1_800_000_000_000;
export const NONCE = base64(Buffer.alloc(16, 7));

/** The private key is the hash of the name. */
export function signer(name) {
  const key = join([Buffer.from("302e020100300506032b657004220420", "hex"), hash(name)]);
  const secret = createPrivateKey({ key, format: "der", type: "pkcs8" });
  const typed = join([[1], createPublicKey(secret).export({ format: "der", type: "spki" }).subarray(-32)]);
  const id = hash(name, "\n", typed).subarray(0, 4);
  const line = (text) => `— ${name} ${base64(join([id, sign(null, Buffer.from(text), secret)]))}\n`;
  return { key: `${name}+${id.toString("hex")}+${base64(typed)}`, line };
}

export const SIGNERS = ["n1", "n2", "n3"].map(signer);
const MAJORITY = SIGNERS.slice(0, 2);
export const TRUST = { version: 1, cluster: CLUSTER, number: 1, threshold: 2, keys: SIGNERS.map(({ key }) => key) };

export const signed = (text, by = MAJORITY) => `${text}\n${by.map(({ line }) => line(text)).join("")}`;

export function keyList(number, threshold, members, by) {
  return signed(`${CLUSTER}\nkeys ${number} ${threshold}\n${members.map(({ key }) => `${key}\n`).join("")}`, by);
}

const splitOf = (size) => 2 ** Math.ceil(Math.log2(size) - 1);
const halves = (leaves) => [leaves.slice(0, splitOf(leaves.length)), leaves.slice(splitOf(leaves.length))];

function rootOf(leaves) {
  return leaves.length < 2 ? (leaves[0] ?? hash()) : hash([1], ...halves(leaves).map(rootOf));
}

function inclusion(number, leaves) {
  if (leaves.length === 1) return [];
  const [left, right] = halves(leaves);
  if (number < left.length) return [...inclusion(number, left), rootOf(right)];
  return [...inclusion(number - left.length, right), rootOf(left)];
}

function consistency(size, leaves, isWhole = true) {
  if (size === leaves.length) return isWhole ? [] : [rootOf(leaves)];
  const [left, right] = halves(leaves);
  if (size <= left.length) return [...consistency(size, left, isWhole), rootOf(right)];
  return [...consistency(size - left.length, right, false), rootOf(left)];
}

/** Record n has the key `k<n>` and the value `v<n>`, unless `values` has another. */
export function ledger(size, { bucket = "audit", id = 17, by = MAJORITY, since = 0, values = {} } = {}) {
  const value = (n) => values[n] ?? `v${n}`;
  const leaves = Array.from({ length: size }, (_, n) => hash([0], u64(TIME_MS + n), hash(value(n)), `k${n}`));
  const note = signed(`${CLUSTER}/${encodeURIComponent(bucket)}/${id}\n${size}\n${base64(rootOf(leaves))}\n`, by);
  const grown = since > 0 && { consistency: { from: since, path: consistency(since, leaves).map(base64) } };
  const head = { version: 1, integrity: "ledger", bucket, note, keyLists: [], ...grown };
  const prove = (number) => {
    const path = inclusion(number, leaves).map(base64);
    return { ...head, key: base64(`k${number}`), value: base64(value(number)), number, timeMs: TIME_MS + number, path };
  };
  return { head, prove };
}

const bit = (bytes, depth) => (bytes[depth >> 3] >> (7 - (depth % 8))) & 1;
const side = (leaves, depth, which) => leaves.filter(({ keyHash }) => bit(keyHash, depth) === which);

function trieRoot(leaves, depth) {
  if (leaves.length === 0) return Buffer.alloc(32);
  if (leaves.length === 1) return hash([0], leaves[0].keyHash, leaves[0].valueHash);
  return hash([1], ...[0, 1].map((which) => trieRoot(side(leaves, depth, which), depth + 1)));
}

/** `entries` has [key, value, expiry] for each key. */
export function state(entries, { bucket = "config", timeMs = TIME_MS, nonces = [NONCE] } = {}) {
  const leaves = entries.map(([key, value, expiryMs = 0]) => {
    return { key, value, expiryMs, keyHash: hash(key), valueHash: hash(u64(expiryMs), value) };
  });
  const noncesHash = base64(hash(...nonces.map((nonce) => Buffer.from(nonce, "base64"))));
  const origin = `${CLUSTER}/${encodeURIComponent(bucket)}/18`;
  const note = signed(`${origin}\nstate ${BigInt(timeMs) << 16n}\n${base64(trieRoot(leaves, 0))}\n${noncesHash}\n`);
  const head = { version: 1, integrity: "state", bucket, note, keyLists: [], nonces };
  const prove = (key) => {
    const path = [];
    let near = leaves;
    for (let depth = 0; near.length > 1; depth++) {
      const far = side(near, depth, 1 - bit(hash(key), depth));
      path.unshift(far.length === 0 ? null : base64(trieRoot(far, depth + 1)));
      near = side(near, depth, bit(hash(key), depth));
    }
    const [leaf] = near;
    if (leaf?.key === key)
      return { ...head, key: base64(key), value: base64(leaf.value), expiryMs: leaf.expiryMs, path };
    const beside = leaf && { neighbour: { keyHash: base64(leaf.keyHash), valueHash: base64(leaf.valueHash) } };
    return { ...head, key: base64(key), value: null, expiryMs: 0, path, ...beside };
  };
  return { head, prove, leaves };
}

/**
 * Checks signed heads and proofs against a trust file, with WebCrypto alone. Every document is untrusted input, and
 * every failure is a ProofError.
 */
import {
  check,
  fromBase64,
  keyHashOf,
  NONCE_BYTES,
  type Note,
  parseHeadText,
  parseKey,
  parseKeyList,
  parseNote,
  toBase64,
} from "./note-format.ts";
import { checkEntry, checkRecord, hashOf, isPrefix, listOf, whole } from "./paths.ts";
import {
  type Expectations,
  type Head,
  type Proof,
  ProofError,
  type Trust,
  type VerifiedHead,
  type VerifiedProof,
} from "./proof.ts";

/** Room for the longest value that a node can be set to accept, in base64. */
const DOCUMENT_CHARS_MAX = 96 * 1024 * 1024;
const KEYS_MAX = 1024;
const KEY_LISTS_MAX = 256;
const NONCES_MAX = 4096;

const utf8 = (text: string) => new TextEncoder().encode(text);

/** Checks that a majority signed this head of a bucket. */
export async function verifyHead(
  head: Head | string,
  trust: Trust | string,
  expected: Expectations = {},
): Promise<VerifiedHead> {
  const document = parsed(head, "the head");
  const first = parsed(trust, "the trust file");
  const { text, signatures } = parseNote(document.note);
  const { head: claimed, noncesHash } = parseHeadText(text);
  const { origin, bucket, integrity } = claimed;
  check(typeof first.cluster === "string", "the trust file names no cluster");
  check(origin.startsWith(`${first.cluster}/`), "the head is of another cluster than the trust file");
  const keyLists = newerLists(first, document.keyLists, expected.keyLists ?? expected.after?.keyLists ?? []);
  const present = await presentKeys(first, keyLists);
  await checkSigners({ text, signatures }, present, present.threshold, "the head");
  check(document.bucket === bucket && document.integrity === integrity, "the head differs from its signed note");
  check(bucket === (expected.bucket ?? bucket), `the head is of another bucket, ${JSON.stringify(bucket)}`);
  const { after, nonce, maxAgeMs, nowMs = Date.now() } = expected;
  const isSameBucket = !after || (after.origin === origin && after.integrity === integrity);
  check(isSameBucket, "the head has another origin than the earlier one: the bucket was replaced");
  if (document.integrity === "state") {
    const nonces = listOf(document.nonces, "the list of nonces", NONCES_MAX);
    const hash = await hashOf(...nonces.map((one) => fromBase64(one, "a nonce", NONCE_BYTES)));
    check(toBase64(hash) === noncesHash, "the nonces are not the signed ones");
    check(nonce === undefined || nonces.includes(nonce), "the head lacks the nonce of the request, so it may be old");
    const ageMs = nowMs - claimed.timeMs;
    check(maxAgeMs === undefined || ageMs <= maxAgeMs, `the head is too old: ${ageMs} ms, of ${maxAgeMs} allowed`);
    check(!after || claimed.timeMs >= after.timeMs, "the head is older than the earlier one");
  } else if (after && whole(after.size, "the earlier size") > 0) {
    check(claimed.size >= after.size, `the ledger has ${claimed.size} records, but it had ${after.size} before`);
    const { from, path } = document.consistency ?? {};
    const isSameSize = claimed.size === after.size;
    check(isSameSize || from === after.size, `the head has no consistency path from ${after.size} records`);
    const holds = isSameSize ? claimed.root === after.root : await isPrefix(after, claimed, path);
    check(holds, "the ledger is inconsistent with the earlier head");
  }
  return keyLists.length === 0 ? claimed : { ...claimed, keyLists };
}

/** Checks the head of a proof, and that it has this value for the key, or lacks the key. */
export async function verifyProof(
  proof: Proof | string,
  trust: Trust | string,
  expected: Expectations = {},
): Promise<VerifiedProof> {
  const document = parsed(proof, "the proof");
  const head = await verifyHead(document, trust, expected);
  const isTooLarge = (text: unknown): boolean => typeof text === "string" && text.length > DOCUMENT_CHARS_MAX;
  check(![document.key, document.value].some(isTooLarge), "the proof is too large");
  const key = fromBase64(document.key, "the key");
  const wanted = typeof expected.key === "string" ? utf8(expected.key) : expected.key;
  check(wanted === undefined || toBase64(wanted) === document.key, "the proof is of another key");
  if (document.integrity === "ledger") {
    const value = fromBase64(document.value, "the value");
    await checkRecord(document, key, value, head);
    return { head, key, value, number: document.number, timeMs: document.timeMs };
  }
  const value = document.value === null ? null : fromBase64(document.value, "the value");
  await checkEntry(document, key, value, head);
  return value === null ? { head, key, value } : { head, key, value, expiryMs: document.expiryMs };
}

/** Checks a bare C2SP checkpoint. It has no lists of keys, so the trust file itself must name its signers. */
export async function verifyCheckpoint(saved: string, trust: Trust | string): Promise<VerifiedHead> {
  // This undoes what editors and shells do to a file. `trim` also removes a byte order mark.
  const note = typeof saved === "string" ? `${saved.replaceAll("\r\n", "\n").trim()}\n` : saved;
  const { bucket } = readCheckpoint(note);
  return await verifyHead({ version: 1, integrity: "ledger", bucket, note, keyLists: [] }, trust);
}

/** The claims of a checkpoint, without a look at its signatures. */
export function readCheckpoint(note: string): VerifiedHead {
  const { head } = parseHeadText(parseNote(note).text);
  check(head.integrity === "ledger", "the note is not the checkpoint of a ledger");
  return head;
}

function parsed<Document extends { readonly version: 1 }>(given: Document | string, what: string): Document {
  let document = given;
  if (typeof given === "string") {
    check(given.length <= DOCUMENT_CHARS_MAX, `${what} is too large`);
    try {
      // Some editors and shells start a file with a byte order mark, which this removes.
      document = JSON.parse(given.trimStart());
    } catch (cause) {
      throw new ProofError(`${what} is cut, or is not JSON`, { cause });
    }
  }
  check(typeof document === "object" && document?.version === 1, `${what} is not a document of version 1`);
  return document;
}

/** The lists after the trust file. A known list replaces an offered one of its number, so old keys cannot fork them. */
function newerLists(first: Trust, offered: unknown, known: unknown): string[] {
  whole(first.number, "the number of the trust file");
  const read = (lists: unknown) =>
    listOf(lists, "the chain of key lists", KEY_LISTS_MAX).map((signed) => ({
      ...parseKeyList(parseNote(signed).text),
      signed: signed as string,
    }));
  const isOwn = ({ cluster }: Trust): boolean => cluster === first.cluster;
  const given = read(offered);
  check(given.every(isOwn), "a list of keys is of another cluster");
  const kept = read(known).filter(isOwn);
  const before = given.filter(({ number }) => number < (kept[0]?.number ?? 0));
  const later = given.filter(({ number }) => number > (kept.at(-1)?.number ?? 0));
  return [...before, ...kept, ...later].filter(({ number }) => number > first.number).map(({ signed }) => signed);
}

/** Follows the signed lists from the trust file on. */
async function presentKeys(first: Trust, keyLists: readonly string[]): Promise<Trust> {
  let present = first;
  for (const signed of keyLists) {
    const note = parseNote(signed);
    const next = parseKeyList(note.text);
    check(next.number === present.number + 1, `no signed list of keys follows list ${present.number}`);
    const majority = Math.floor(listOf(present.keys, "the list of keys", KEYS_MAX).length / 2) + 1;
    await checkSigners(note, present, majority, `list ${next.number} of keys`);
    present = next;
  }
  return present;
}

/** Signatures of unknown keys are ignored, as C2SP demands: witnesses may add theirs. */
async function checkSigners({ text, signatures }: Note, trust: Trust, needed: number, what: string): Promise<void> {
  const keys = listOf(trust.keys, "the list of keys", KEYS_MAX).map(parseKey);
  check(new Set(keys.map(({ publicKey }) => toBase64(publicKey))).size === keys.length, "a trusted key is repeated");
  check(whole(needed, "the threshold") > 0, "the threshold is 0");
  let signers = 0;
  for (const { name, hash, publicKey } of keys) {
    const own = signatures.filter((one) => one.name === name && keyHashOf(one.signed) === hash);
    if (own[0] === undefined) continue;
    check(own.length === 1, `${what} repeats the signer ${name}`);
    check(await isSigned(text, publicKey, own[0].signed.subarray(4)), `${what} has a wrong signature of ${name}`);
    signers += 1;
  }
  check(signers >= needed, `${what} has too few trusted signers: ${signers} of ${needed}`);
}

async function isSigned(text: string, key: Uint8Array<ArrayBuffer>, signature: Uint8Array<ArrayBuffer>) {
  check(globalThis.crypto?.subtle, "WebCrypto is missing; a browser has it only on HTTPS and localhost");
  try {
    const imported = await crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);
    return signature.length === 64 && (await crypto.subtle.verify("Ed25519", imported, signature, utf8(text)));
  } catch (cause) {
    throw new ProofError(`an Ed25519 signature cannot be checked: ${cause}`, { cause });
  }
}

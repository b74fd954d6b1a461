/**
 * The texts that nodes sign, as C2SP signed notes. docs/internals/proof-formats.md specifies them.
 *
 *   checkpoint      state                  list of keys
 *   ORIGIN          ORIGIN                 CLUSTER
 *   SIZE            state STAMP            keys NUMBER THRESHOLD
 *   ROOT            ROOT                   KEY
 *                   HASH OF THE NONCES     KEY …
 *
 * The second line tells them apart, so a signature of one kind never passes for another. An empty line and the
 * signatures follow the text.
 */
import { ProofError, type Trust, type VerifiedHead } from "./proof.ts";

const NOTE_CHARS_MAX = 256 * 1024;
export const NONCE_BYTES = 16;
/** The first byte of a public key in a note. */
export const ED25519 = 1;

const HEAD =
  /^([^\s/]+\/([^\s/]+)\/[^\s/]+)\n(?:(0|[1-9]\d{0,14})\n(\S{44})|state (0|[1-9]\d{0,19})\n(\S{44})\n(\S{44}))\n$/;
const KEY_LIST = /^(\S+)\nkeys ([1-9]\d{0,8}) ([1-9]\d{0,8})\n(.+)\n$/s;

export function check(holds: unknown, reason: string): asserts holds {
  if (!holds) throw new ProofError(reason);
}

export function toBase64(bytes: Uint8Array): string {
  let binary = "";
  for (let at = 0; at < bytes.length; at += 4096) binary += String.fromCharCode(...bytes.subarray(at, at + 4096));
  return btoa(binary);
}

/** Accepts only the canonical form, so that equal bytes have equal texts. */
export function fromBase64(text: unknown, what: string, length?: number): Uint8Array<ArrayBuffer> {
  const reason = `${what} is not ${length === undefined ? "" : `${length} bytes in `}base64`;
  check(typeof text === "string" && text.length % 4 === 0 && !/[^A-Za-z0-9+/=]|=[^=]|===/.test(text), reason);
  const binary = atob(text);
  check(btoa(binary) === text && binary.length === (length ?? binary.length), reason);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** The name is escaped, because C2SP advises against spaces and plus signs in an origin. */
export function originOf(cluster: string, bucket: string, id: number): string {
  return `${cluster}/${encodeURIComponent(bucket)}/${id}`;
}

/** The origins of a bucket in each of these clusters, and then those that it had before a restore. */
export function originsOf(clusters: readonly string[], bucket: string, id: number, earlier: readonly string[] = []) {
  return [...clusters.map((cluster) => originOf(cluster, bucket, id)), ...earlier];
}

export function checkpointText(origin: string, size: number, root: Uint8Array): string {
  return `${origin}\n${size}\n${toBase64(root)}\n`;
}

export function stateText(origin: string, stamp: bigint, root: Uint8Array, noncesHash: Uint8Array): string {
  return `${origin}\nstate ${stamp}\n${toBase64(root)}\n${toBase64(noncesHash)}\n`;
}

export function keyListText({ cluster, number, threshold, keys }: Trust): string {
  return `${cluster}\nkeys ${number} ${threshold}\n${keys.join("\n")}\n`;
}

/** `signed` is the 4 bytes of the key's hash and the 64 bytes of the signature. */
export function signatureLine(name: string, signed: Uint8Array): string {
  return `\u2014 ${name} ${toBase64(signed)}\n`;
}

export function noteOf(text: string, signatureLines: readonly string[]): string {
  return `${text}\n${signatureLines.join("")}`;
}

export interface Note {
  readonly text: string;
  readonly signatures: readonly { readonly name: string; readonly signed: Uint8Array<ArrayBuffer> }[];
}

export function parseNote(note: unknown): Note {
  check(typeof note === "string", "a note is missing");
  check(note.length <= NOTE_CHARS_MAX, "a note is too large");
  const end = note.lastIndexOf("\n\n") + 1;
  const lines = note.slice(end + 1).split("\n");
  check(end > 0 && lines.pop() === "", "a note is cut or malformed");
  const signatures = lines.map((line) => {
    const [, name, signed] = /^\u2014 ([^\s+]+) (\S+)$/.exec(line) ?? [];
    check(name, "a note has a malformed signature");
    return { name, signed: fromBase64(signed, "a signature") };
  });
  return { text: note.slice(0, end), signatures };
}

/** The claims of a checkpoint or a state. No signature has been checked. */
export function parseHeadText(text: string): { readonly head: VerifiedHead; readonly noncesHash: string | undefined } {
  const [, origin, escaped = "", size, ledgerRoot, stamp = "0", stateRoot, noncesHash] = HEAD.exec(text) ?? [];
  check(origin, "the note is neither a checkpoint nor a state");
  const root = toBase64(fromBase64(ledgerRoot ?? stateRoot, "the root", 32));
  const integrity = size === undefined ? "state" : "ledger";
  const timeMs = Number(BigInt(stamp) >> 16n);
  return { head: { integrity, bucket: unescaped(escaped), origin, root, size: Number(size ?? 0), timeMs }, noncesHash };
}

function unescaped(bucket: string): string {
  try {
    return decodeURIComponent(bucket);
  } catch (cause) {
    throw new ProofError("the origin is malformed", { cause });
  }
}

export function parseKeyList(text: string): Trust {
  const [, cluster, number, threshold, keys = ""] = KEY_LIST.exec(text) ?? [];
  check(cluster, "a list of keys is malformed");
  return { version: 1, cluster, number: Number(number), threshold: Number(threshold), keys: keys.split("\n") };
}

/** Splits name+hash+key. The hash is in hex. */
export function parseKey(key: unknown): { name: string; hash: string; publicKey: Uint8Array<ArrayBuffer> } {
  const [, name, hash, encoded] = (typeof key === "string" && /^([^\s+]+)\+([0-9a-f]{8})\+(\S+)$/.exec(key)) || [];
  check(name && hash, "a trusted key is malformed");
  const bytes = fromBase64(encoded, "a trusted key", 33);
  check(bytes[0] === ED25519, "a trusted key is not an Ed25519 key");
  return { name, hash, publicKey: bytes.subarray(1) };
}

export function keyHashOf(bytes: Uint8Array): string {
  return Array.from(bytes.subarray(0, 4), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * This node's Ed25519 key, in the formats of C2SP signed notes. It is made when it is first needed, so a node that
 * signs nothing has no such file. Main thread only.
 */
import type { KeyObject } from "node:crypto";
import { plainBytes, utf8 } from "../../../core/bytes/bytes.ts";
import { sha256 } from "../../../core/bytes/sha256.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import type { Environment } from "../../../env/environment.ts";
import { ED25519, keyHashOf, parseKey, signatureLine } from "../../../proofs/note-format.ts";
import { SIGNING_KEY_FILE, SIGNING_SECRET_BYTES } from "../../../cluster/members/identity-format.ts";
import type { Identity } from "../../../cluster/members/identity.ts";

/** The DER encodings of RFC 8410, up to the 32 bytes of the key. */
const PRIVATE_PREFIX = Uint8Array.fromHex("302e020100300506032b657004220420");
const PUBLIC_PREFIX = Uint8Array.fromHex("302a300506032b6570032100");

export class SigningKey {
  /** name+hash+key */
  readonly verifierKey: string;
  readonly #secret: KeyObject;

  /** Throws if the file cannot be read or written. A damaged one is replaced, and the next list has the new key. */
  constructor(identity: Identity, environment: Environment) {
    let secret = caught(() => identity.readFile(SIGNING_KEY_FILE));
    if (secret instanceof EnvelopeError) {
      if (secret.code !== "CORRUPTION") throw secret;
      environment.log.warn("the signing key is damaged; making a new one", { why: secret.message });
    }
    if (!(secret instanceof Uint8Array)) {
      secret = environment.secret(SIGNING_SECRET_BYTES);
      identity.saveFile(SIGNING_KEY_FILE, secret);
    }
    this.#secret = nodeCrypto().createPrivateKey({
      key: plainBytes(Buffer.concat([PRIVATE_PREFIX, secret])),
      format: "der",
      type: "pkcs8",
    });
    const encoded = nodeCrypto().createPublicKey(this.#secret).export({ format: "der", type: "spki" });
    const typed = Uint8Array.of(ED25519, ...encoded.subarray(PUBLIC_PREFIX.length));
    const name = encodeURIComponent(identity.nodeName);
    this.verifierKey = `${name}+${keyHashOf(sha256(plainBytes(Buffer.concat([utf8(`${name}\n`), typed]))))}+${typed.toBase64()}`;
  }

  sign(text: string): Uint8Array {
    return plainBytes(nodeCrypto().sign(null, utf8(text), this.#secret));
  }
}

/** The line of a note with this signature; null unless the key has signed this very text. */
export function checkedLine(verifierKey: string, text: string, signature: Uint8Array): string | null {
  const { name, hash, publicKey } = parseKey(verifierKey);
  const key = { key: plainBytes(Buffer.concat([PUBLIC_PREFIX, publicKey])), format: "der", type: "spki" } as const;
  if (!nodeCrypto().verify(null, utf8(text), key, signature)) return null;
  return signatureLine(name, plainBytes(Buffer.concat([Uint8Array.fromHex(hash), signature])));
}

export function isVerifierKey(key: string): boolean {
  return /^[^\s+]{1,1024}\+[0-9a-f]{8}\+A[Q-Za-f][A-Za-z0-9+/]{42}$/.test(key);
}

/** Loaded at its first use, because that takes some milliseconds and most databases never need it. */
function nodeCrypto() {
  return process.getBuiltinModule("node:crypto");
}

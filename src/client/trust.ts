/** What a database knows for its verified reads: the trusted keys, and the last verified head of each bucket. */
import { parseKey } from "../proofs/note-format.ts";
import { ProofError, type Trust, type VerifiedHead } from "../proofs/proof.ts";
import { InvalidArgumentError } from "./errors.ts";
import type { TrustOptions } from "./database.ts";

export interface TrustState {
  /** "own": an embedded database asks itself at the first verified read. */
  keys: Trust | "own" | null;
  readonly heads: Map<string, VerifiedHead>;
  /** By bucket: the end of the one verified read that may replace its head. */
  readonly advancing: Map<string, Promise<void>>;
}

/** Throws INVALID_ARGUMENT. */
export function trustStateOf({ trust, heads = [] }: TrustOptions): TrustState {
  return { keys: trust === undefined ? null : checkedTrust(trust), heads: checkedHeads(heads), advancing: new Map() };
}

function checkedTrust(given: Trust | string | Uint8Array): Trust {
  const invalid = (why: string): Error =>
    new InvalidArgumentError(`trust must be the content of the file that \`envelopedb trust\` prints, but ${why}`);
  try {
    const text = given instanceof Uint8Array ? decoded(given) : given;
    // `trim` also removes a byte order mark.
    const trust: Trust | null = typeof text === "string" ? JSON.parse(text.trim()) : text;
    if (trust?.version !== 1) throw invalid("it is no document of version 1");
    const { cluster, number, threshold, keys } = trust;
    if (typeof cluster !== "string" || !Number.isSafeInteger(number) || !Array.isArray(keys))
      throw invalid("it lacks its cluster, number or keys");
    if (!Number.isInteger(threshold) || threshold < 1 || threshold > keys.length)
      throw invalid("its threshold is not between 1 and the number of its keys");
    for (const key of keys) parseKey(key);
    return { version: 1, cluster, number, threshold, keys: [...keys] };
  } catch (cause) {
    if (cause instanceof SyntaxError) throw invalid("it is not JSON");
    throw cause instanceof ProofError ? invalid(cause.message) : cause;
  }
}

/** Windows PowerShell saves redirected output as UTF-16. */
function decoded(bytes: Uint8Array): string {
  if (bytes[0] !== 0xff && bytes[0] !== 0xfe) return new TextDecoder().decode(bytes);
  return new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-16be").decode(bytes);
}

/** A damaged head must not weaken the checks silently. */
function checkedHeads(given: Iterable<readonly [string, VerifiedHead]>): Map<string, VerifiedHead> {
  const isEntry = (entry: readonly [string, VerifiedHead]): boolean => {
    const { bucket, origin, root, size, timeMs, integrity } = entry?.[1] ?? {};
    const hasTexts = [bucket, origin, root, integrity].every((text) => typeof text === "string");
    return hasTexts && bucket === entry[0] && Number.isSafeInteger(size) && Number.isFinite(timeMs);
  };
  const entries = typeof given?.[Symbol.iterator] === "function" ? [...given] : null;
  if (entries?.every(isEntry)) return new Map(entries);
  throw new InvalidArgumentError("heads must be the entries of an earlier db.heads: [[bucket, head], …]");
}

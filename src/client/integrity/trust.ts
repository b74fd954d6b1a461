/** What a database knows for its verified reads: the trusted keys, and the last verified head of each bucket. */
import { parseKeyList, parseNote } from "../../proofs/note-format.ts";
import { ProofError, type Trust, type VerifiedHead } from "../../proofs/proof.ts";
import { readTrust } from "../../proofs/trust-file.ts";
import { InvalidArgumentError } from "../errors.ts";
import type { TrustOptions } from "../database.ts";

export interface TrustState {
  /** "own": an embedded database asks itself at the first verified read. */
  keys: Trust | "own" | null;
  /** The longest chain of signed lists of keys that a verified head has had. Null before the first verified read. */
  keyLists: readonly string[] | null;
  readonly heads: Map<string, VerifiedHead>;
  /** By bucket: the end of the one verified read that may replace its head. */
  readonly advancing: Map<string, Promise<void>>;
}

/** Throws INVALID_ARGUMENT. */
export function trustStateOf({ trust, heads = [] }: TrustOptions): TrustState {
  return {
    keys: trust === undefined ? null : checkedTrust(trust),
    keyLists: null,
    heads: checkedHeads(heads),
    advancing: new Map(),
  };
}

/** The chain of the saved heads that reaches furthest in this cluster. Throws ProofError for a damaged one. */
export function savedKeyLists(heads: Iterable<VerifiedHead>, { cluster }: Trust): readonly string[] {
  const own = [...heads].filter(({ origin }) => origin.startsWith(`${cluster}/`));
  return own.map(({ keyLists = [] }) => keyLists).reduce((a, b) => (lastListNumber(b) > lastListNumber(a) ? b : a), []);
}

/** 0 for an empty chain. Throws ProofError. */
export function lastListNumber(keyLists: unknown): number {
  return Array.isArray(keyLists) && keyLists.length > 0 ? parseKeyList(parseNote(keyLists.at(-1)).text).number : 0;
}

function checkedTrust(given: Trust | string | Uint8Array): Trust {
  try {
    return readTrust(given);
  } catch (cause) {
    if (!(cause instanceof ProofError)) throw cause;
    throw new InvalidArgumentError(
      `trust must be the content of the file that "envelopedb trust" prints, but ${cause.message}`,
    );
  }
}

/** A damaged head must not weaken the checks silently. */
function checkedHeads(given: Iterable<readonly [string, VerifiedHead]>): Map<string, VerifiedHead> {
  const isEntry = (entry: readonly [string, VerifiedHead]): boolean => {
    const { bucket, origin, root, size, timeMs, integrity, keyLists = [] } = entry?.[1] ?? {};
    const hasTexts = [bucket, origin, root, integrity].every((text) => typeof text === "string");
    return (
      hasTexts &&
      Array.isArray(keyLists) &&
      bucket === entry[0] &&
      Number.isSafeInteger(size) &&
      Number.isFinite(timeMs)
    );
  };
  const entries = typeof given?.[Symbol.iterator] === "function" ? [...given] : null;
  if (entries?.every(isEntry)) return new Map(entries);
  throw new InvalidArgumentError("heads must be the entries of an earlier db.heads: [[bucket, head], …]");
}

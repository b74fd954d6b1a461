/** Reads a trust file however it was saved, so that a wrong one is refused before the first proof. */
import { check, parseKey } from "./note-format.ts";
import { ProofError, type Trust } from "./proof.ts";

/** Throws ProofError with the reason. */
export function readTrust(given: Trust | string | Uint8Array): Trust {
  const text = given instanceof Uint8Array ? decoded(given) : given;
  const trust: Trust | null = typeof text === "string" ? parsed(text) : text;
  check(trust?.version === 1, "it is no document of version 1");
  const { cluster, number, threshold, keys } = trust;
  const isWhole = typeof cluster === "string" && Number.isSafeInteger(number) && Array.isArray(keys);
  check(isWhole, "it lacks its cluster, number or keys");
  const isReachable = Number.isInteger(threshold) && threshold >= 1 && threshold <= keys.length;
  check(isReachable, "its threshold is not between 1 and the number of its keys");
  for (const key of keys) parseKey(key);
  return { version: 1, cluster, number, threshold, keys: [...keys] };
}

/** Windows PowerShell saves redirected output as UTF-16. */
function decoded(bytes: Uint8Array): string {
  if (bytes[0] !== 0xff && bytes[0] !== 0xfe) return new TextDecoder().decode(bytes);
  return new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-16be").decode(bytes);
}

function parsed(text: string): Trust | null {
  try {
    // `trim` also removes a byte order mark.
    return JSON.parse(text.trim());
  } catch (cause) {
    throw new ProofError("it is not JSON", { cause });
  }
}

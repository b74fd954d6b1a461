/** What client and server share about sessions: their numbers and their window. Any thread, and the portable client. */

const BITS_ABOVE = 21;

/**
 * The session's number for the shards, computed from the client's number and its user. A client that uses another
 * user's number therefore names a session that exists at no node, and no node has to store who owns a session. With an
 * empty `owner` it is the client's number: sessions have no owner then.
 */
export function ownedSession(owner: string, session: number): number {
  if (owner === "") return session;
  const digest = new Bun.CryptoHasher("sha256").update(`${owner}/${session}`).digest();
  return (digest.readUInt32LE(0) >>> (32 - BITS_ABOVE)) * 2 ** 32 + digest.readUInt32LE(4);
}

/** Unanswered commands that a session may have. Sequence n waits for the answer to n − SESSION_WINDOW. */
export const SESSION_WINDOW = 128;

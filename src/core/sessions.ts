/** What client and server share about sessions: their numbers and their window. Any thread. */

// Binds sessions to users. Shards know a session by a number that is computed from the client's number and its user. A client
// that uses another user's number therefore names a session that does not exist, at every node, and no node has to store who owns
// a session. No thread of its own.

const BITS_ABOVE = 21;

/** The session's number for the shards. With an empty `owner` it is the client's number: sessions have no owner then. */
export function ownedSession(owner: string, session: number): number {
  if (owner === "") return session;
  const digest = new Bun.CryptoHasher("sha256").update(`${owner}/${session}`).digest();
  return (digest.readUInt32LE(0) >>> (32 - BITS_ABOVE)) * 2 ** 32 + digest.readUInt32LE(4);
}

// A constant of the session protocol, shared by client and server. Any thread, and the portable client.

/** Unanswered commands that a session may have. Sequence n waits for the answer to n − SESSION_WINDOW. */
export const SESSION_WINDOW = 128;

/**
 * Signed tokens: JSON Web Tokens (RFC 7519) with HMAC-SHA-256, which a client uses instead of a password.
 *
 *   header   alg HS256, kid: the key in the catalog that signed it
 *   claims   iss "envelopedb", sub: the user, uid: that user's id, jti, iat, exp, lim: the limits of the token, a
 *            list of {bucket, prefix (base64url), rights}, and rev: the version of the catalog at the time of issue
 *
 * A token never has more rights than its user: an operation must be permitted by the token's limits and by the user's
 * present grants. The keys are secrets of the catalog, because every node has to issue and verify tokens. Signatures
 * with a key pair would protect only against an attacker who can read one key and not the other, so the simpler
 * solution is used. A replaced key verifies tokens until the last one that it may have signed has expired.
 *
 * A revocation is an entry of the catalog, named by the id of a token or of a user. A user's entry revokes the tokens
 * that were issued with an older version of the catalog, so no clocks are compared. Main thread only.
 */
import { ALL_RIGHTS, type Grant, type TokenKeyRecord } from "../../record/system/access-format.ts";
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";

const ISSUER = "envelopedb";
const ALGORITHM = "HS256";
/** Permitted difference between the clocks of two nodes. */
const SKEW_SECONDS = 5;
export const TOKEN_SECONDS_MAX = 90 * 24 * 3_600;
export const TOKEN_BYTES_MAX = 8 * 1024;
/** Begins the name of the revocation for a user. Ids of tokens contain no dot. */
const OF_USER = "user.";

/** The content of a token. */
export interface TokenClaims {
  readonly id: string;
  readonly keyId: string;
  readonly user: string;
  readonly userId: number;
  readonly limits: readonly Grant[];
  readonly expiresMs: number;
  /** The version of the catalog of users at the issuer; 0: the issuer was an earlier version without this claim. */
  readonly revision: number;
}

/** The signing key: the newest that is not retired. */
export function signingKey(content: AccessContent): { readonly id: string; readonly key: TokenKeyRecord } | null {
  let found: { id: string; key: TokenKeyRecord } | null = null;
  for (const [id, key] of content.tokenKeys) {
    if (key.retiredMs === 0 && (found === null || key.revision > found.key.revision)) found = { id, key };
  }
  return found;
}

export async function signToken(
  keyId: string,
  secret: Uint8Array,
  claims: TokenClaims,
  nowMs: number,
): Promise<string> {
  const { SignJWT } = jose();
  const lim = claims.limits.map(({ bucket, prefix, rights }) => ({ bucket, prefix: textOf(prefix), rights }));
  return await new SignJWT({ uid: claims.userId, lim, rev: claims.revision })
    .setProtectedHeader({ alg: ALGORITHM, kid: keyId })
    .setIssuer(ISSUER)
    .setSubject(claims.user)
    .setJti(claims.id)
    .setIssuedAt(Math.floor(nowMs / 1000))
    .setExpirationTime(Math.floor(claims.expiresMs / 1000))
    .sign(secret);
}

/** Null if it is not from this cluster, incomplete, not valid yet or any more, or signed by an unknown key. */
export async function readToken(content: AccessContent, token: string, nowMs: number): Promise<TokenClaims | null> {
  const { errors, jwtVerify } = jose();
  let keyId = "";
  try {
    const { payload } = await jwtVerify(
      token,
      ({ kid }) => {
        const key = kid === undefined ? undefined : content.tokenKeys.get(kid);
        if (key === undefined) throw new errors.JWKSNoMatchingKey();
        keyId = kid ?? "";
        return key.secret;
      },
      {
        algorithms: [ALGORITHM],
        issuer: ISSUER,
        clockTolerance: SKEW_SECONDS,
        currentDate: new Date(nowMs),
        maxTokenAge: TOKEN_SECONDS_MAX,
        requiredClaims: ["sub", "jti", "iat", "exp"],
      },
    );
    const { sub, jti, exp, uid, lim, rev } = payload as Record<string, unknown>;
    const limits = limitsOf(lim);
    const isWhole = typeof sub === "string" && typeof jti === "string" && typeof exp === "number";
    if (!isWhole || typeof uid !== "number" || limits === null) return null;
    const revision = typeof rev === "number" ? rev : 0;
    return { id: jti, keyId, user: sub, userId: uid, limits, expiresMs: exp * 1000, revision };
  } catch (cause) {
    if (cause instanceof errors.JOSEError) return null;
    throw cause;
  }
}

/** Loaded at the first token, because most nodes never see one. */
function jose(): typeof import("jose") {
  return require("jose");
}

function limitsOf(value: unknown): Grant[] | null {
  if (!Array.isArray(value)) return null;
  const limits: Grant[] = [];
  for (const item of value as unknown[]) {
    const { bucket, prefix, rights } = (item ?? {}) as Record<string, unknown>;
    const isRights = typeof rights === "number" && rights > 0 && rights <= ALL_RIGHTS;
    if (typeof bucket !== "string" || typeof prefix !== "string" || !isRights) return null;
    limits.push({ bucket, prefix: Uint8Array.fromBase64(prefix, { alphabet: "base64url" }), rights });
  }
  return limits;
}

function textOf(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: "base64url", omitPadding: true });
}

/** The name of the entry that revokes all tokens of a user. */
export function userRevocation(userId: number): string {
  return `${OF_USER}${userId}`;
}

export function isRevoked(
  content: AccessContent,
  { id, userId, revision }: Pick<TokenClaims, "id" | "userId" | "revision">,
): boolean {
  return content.revocations.has(id) || (content.revocations.get(userRevocation(userId))?.revision ?? 0) > revision;
}

/** The target of a revocation, for messages. */
export function revocationText(content: AccessContent, entry: string): string {
  if (!entry.startsWith(OF_USER)) return entry;
  const id = Number(entry.slice(OF_USER.length));
  const [name] = [...content.users].find(([, user]) => user.id === id) ?? ["that is gone"];
  return `user ${name}`;
}

/**
 * Revocations of tokens in the catalog: of one token by its id, or of all tokens that a user has. The latter is an entry with the
 * id of the user. A token contains the version of the catalog with which it was issued, and is revoked if the entry is newer. No
 * clocks are compared. Main thread only.
 */
import type { AccessAdmin } from "../../cluster/catalog/access-admin.ts";
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { Feature } from "../../cluster/api/features.ts";
import { TOKEN_SECONDS_MAX, type TokenClaims } from "./tokens.ts";
import { errorOf } from "../command/error-reply.ts";

type Done = (error: string | null) => void;

/** The part of the catalog that a revocation changes. */
interface RevocationCatalog {
  readonly admin: AccessAdmin;
  readonly content: AccessContent;
  wallMs(): number;
}

/** Time after the end of a token at which no clock in the cluster accepts it any more. */
const FORGET_MS = 3_600_000;
const FORGET_COUNT = 16;
const NOT_AGREED =
  "ERR nodes of an older version would still accept these tokens: upgrade all nodes first, or end every token by TOKEN ROTATE NOW";

export function isRevoked(
  content: AccessContent,
  { id, userId, revision }: Pick<TokenClaims, "id" | "userId" | "revision">,
): boolean {
  return content.revocations.has(id) || (content.revocations.get(entryOf(userId))?.revision ?? 0) > revision;
}

/** `expiresMs`: when the token expires by itself. */
export function revokeToken(access: RevocationCatalog, id: string, expiresMs: number, done: Done): void {
  if (access.content.revocations.has(id)) return done(null);
  enter(access, id, expiresMs, done);
}

/** Revokes all present tokens of the user; later ones are valid. */
export function revokeTokensOf(access: RevocationCatalog, userId: number, done: Done): void {
  const problem = userRevocationProblem(access.admin);
  if (problem === null) enter(access, entryOf(userId), access.wallMs() + TOKEN_SECONDS_MAX * 1000, done);
  else done(problem);
}

/** The reason why a user's tokens cannot be revoked at once, or null. */
export function userRevocationProblem(admin: AccessAdmin): string | null {
  return admin.features.isAgreed(Feature.userRevocation) ? null : NOT_AGREED;
}

/** The target of an entry, for messages. */
export function revocationText(content: AccessContent, entry: string): string {
  if (!entry.startsWith(OF_USER)) return entry;
  const id = Number(entry.slice(OF_USER.length));
  const [name] = [...content.users].find(([, user]) => user.id === id) ?? ["that is gone"];
  return `user ${name}`;
}

/** Ids of tokens contain no dot. */
const OF_USER = "user.";

function entryOf(userId: number): string {
  return `${OF_USER}${userId}`;
}

function enter(access: RevocationCatalog, entry: string, expiresMs: number, done: Done): void {
  forgetEnded(access);
  const known = access.content.revocations.get(entry)?.revision ?? 0;
  access.admin.change("revocations", entry, known, { expiresMs, revision: 0 }, (result) => done(errorOf(result)));
}

/** An expired token needs no revocation. Removes a few at a time. */
function forgetEnded(access: RevocationCatalog): void {
  const nowMs = access.wallMs();
  const ended = [...access.content.revocations].filter(([, { expiresMs }]) => nowMs > expiresMs + FORGET_MS);
  for (const [entry, { revision }] of ended.slice(0, FORGET_COUNT)) {
    access.admin.remove("revocations", entry, revision, () => undefined);
  }
}

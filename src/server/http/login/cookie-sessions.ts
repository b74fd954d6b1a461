/**
 * Logins by cookie. They live in the memory of one node, so that an operator can log in while the cluster has no
 * majority. A session ends with its time, its user or its token, with a new password, and when the user's tokens are
 * revoked. Main thread only.
 */
import { timingSafeEqual } from "node:crypto";
import type { Identity } from "../../access/access.ts";
import { isRevoked } from "../../access/tokens.ts";
import type { HttpNode } from "../http-node.ts";

/** More logins of a user end that user's oldest session. */
const SESSIONS_OF_USER_MAX = 64;
const SECRET_BYTES = 32;

export interface CookieSession {
  readonly id: string;
  readonly identity: Identity;
  readonly csrfToken: string;
  readonly expiresMs: number;
  /** The user's password hash and the version of the catalog of users, at the login. */
  readonly hash: string | undefined;
  readonly revision: number;
}

export class CookieSessions {
  readonly #node: HttpNode;
  readonly #sessions = new Map<string, CookieSession>();
  readonly #name: string;

  constructor(node: HttpNode) {
    this.#node = node;
    // Browsers share cookies between the ports of a host.
    this.#name = `${node.settings.hasTls ? "__Host-" : ""}envelopedb-${node.port.coordinator.status.nodeName}`;
  }

  open(identity: Identity): CookieSession {
    for (const session of this.#sessions.values()) if (!this.isValid(session)) this.close(session);
    const own = [...this.#sessions.values()].filter((session) => session.identity.userId === identity.userId);
    if (own.length >= SESSIONS_OF_USER_MAX) this.close(own[0]!);
    const { access, clock } = this.#node.port;
    const session = {
      id: secret(),
      identity,
      csrfToken: secret(),
      expiresMs: clock.monotonicMs() + this.#node.settings.sessionMs,
      hash: access.content.users.get(identity.user)?.hash,
      revision: access.content.version,
    };
    this.#sessions.set(session.id, session);
    return session;
  }

  close({ id }: CookieSession): void {
    this.#sessions.delete(id);
  }

  /** The valid session that a Cookie header names, or null. */
  find(header: string | undefined): CookieSession | null {
    if (header === undefined) return null;
    const session = this.#sessions.get(new Bun.CookieMap(header).get(this.#name) ?? "");
    return session !== undefined && this.isValid(session) ? session : null;
  }

  isValid({ id, identity, expiresMs, hash, revision }: CookieSession): boolean {
    const { access, clock } = this.#node.port;
    if (!this.#sessions.has(id) || clock.monotonicMs() > expiresMs) return false;
    if (isRevoked(access.content, { id, userId: identity.userId, revision })) return false;
    return access.principalOf(identity) !== null && access.content.users.get(identity.user)?.hash === hash;
  }

  /**
   * The value of Set-Cookie; without a session it removes the cookie. `origin`: of the page, which may be behind a
   * proxy.
   */
  cookie(session: CookieSession | null, origin = ""): string {
    const { hasTls, sessionMs } = this.#node.settings;
    const maxAge = session === null ? 0 : Math.ceil(sessionMs / 1_000);
    const secure = hasTls || origin.startsWith("https:");
    return new Bun.Cookie(this.#name, session?.id ?? "", {
      httpOnly: true,
      sameSite: "strict",
      secure,
      maxAge,
    }).toString();
  }
}

/** Takes the same time wherever the texts differ. */
export function isSameSecret(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}

function secret(): string {
  return crypto.getRandomValues(new Uint8Array(SECRET_BYTES)).toHex();
}

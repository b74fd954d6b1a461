/**
 * Logins by the header Authorization: `Basic` with user and password (RFC 7617), or `Bearer` with a token. Hashing a
 * password is slow by design, so a connection remembers its last login, as on the client port. Any other header
 * replaces it, so this is no way around the limits on guesses. Main thread only.
 */
import { unreachable } from "../../../core/assert.ts";
import { plainBytes, utf8 } from "../../../core/bytes/bytes.ts";
import {
  type Access,
  type Identity,
  type LoginOutcome,
  TOKEN_USER,
  tooManyLogins,
  withReason,
} from "../../access/access.ts";
import type { ExchangeOwner } from "../exchange.ts";
import { HttpError } from "../http-reply.ts";

const COLON = 0x3a;

interface LastLogin {
  readonly mac: string;
  /** The version of the catalog of users at the login. */
  readonly version: number;
  readonly identity: Promise<Identity | null>;
}

export class HeaderLogins {
  readonly #access: Access;
  readonly #last = new WeakMap<ExchangeOwner, LastLogin>();
  readonly #macKey = crypto.getRandomValues(new Uint8Array(32));

  constructor(access: Access) {
    this.#access = access;
  }

  /** Resolves and rejects as `logIn` does. */
  async identify(header: string, connection: ExchangeOwner): Promise<Identity | null> {
    const mac = new Bun.CryptoHasher("sha256", this.#macKey).update(header).digest("base64");
    const { version } = this.#access.content;
    let last = this.#last.get(connection);
    if (last?.mac !== mac || last.version !== version) {
      last = { mac, version, identity: this.#check(header, connection.remoteAddress) };
      this.#last.set(connection, last);
    }
    try {
      const identity = await last.identity;
      if (identity !== null && this.#access.isExpired(identity)) throw wrongLogin();
      return identity;
    } catch (cause) {
      this.#last.delete(connection);
      throw cause;
    }
  }

  async #check(header: string, address: string): Promise<Identity | null> {
    const [, scheme = "", given = ""] = /^(\w+) +(\S+)$/.exec(header) ?? [];
    if (scheme.toLowerCase() === "bearer") return logIn(this.#access, TOKEN_USER, utf8(given), address);
    const pair = Buffer.from(given, "base64");
    const colon = pair.indexOf(COLON);
    if (scheme.toLowerCase() !== "basic" || colon < 0) return null;
    return logIn(this.#access, pair.toString("utf8", 0, colon), plainBytes(pair.subarray(colon + 1)), address);
  }
}

/** Null if the name needs no login on this node. Rejects with the reason of a refusal. */
export async function logIn(
  access: Access,
  user: string,
  secret: Uint8Array,
  address: string,
): Promise<Identity | null> {
  if (access.isOpenTo(user)) return null;
  const outcome = await new Promise<LoginOutcome>((resolve) => access.login(user, secret, address, resolve));
  switch (outcome.kind) {
    case "in":
      return outcome.identity;
    case "wrong":
      throw wrongLogin();
    case "unknown":
      throw new HttpError(503, "UNAVAILABLE", withReason("this node does not know the users yet", outcome.why));
    case "wait": {
      const headers = { "retry-after": String(Math.ceil(outcome.waitMs / 1_000)) };
      throw new HttpError(429, "RATE_LIMITED", tooManyLogins(outcome.waitMs), { headers });
    }
    default:
      return unreachable(outcome);
  }
}

function wrongLogin(): HttpError {
  return new HttpError(401, "BAD_CREDENTIALS", "the name, password or token is wrong or no longer valid");
}

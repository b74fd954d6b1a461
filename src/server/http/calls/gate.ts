/**
 * The one way in for REST and gRPC: checks where a request comes from and who sends it, before its body is read.
 * Refusals go to the audit log. Changes of users reach the requests that are still open. Main thread only.
 */
import { EnvelopeError } from "../../../core/errors.ts";
import { Right } from "../../../record/system/access-format.ts";
import { hostOf, type Identity } from "../../access/access.ts";
import { ADMIN_RIGHTS, type AdminOperation, CLUSTER } from "../../command-api/command-rights.ts";
import { Caller } from "./caller.ts";
import { type CookieSession, CookieSessions, isSameSecret } from "../login/cookie-sessions.ts";
import { type Exchange, GONE } from "../exchange.ts";
import { HeaderLogins } from "../login/header-logins.ts";
import { HttpError } from "../http-reply.ts";
import type { HttpNode } from "../http-node.ts";
import { checkHost, corsHeaders, isOwnOrigin } from "../login/site-rules.ts";

/** No login; any login; the right `cluster`. Rights on buckets and keys are checked with each operation. */
export type RouteAccess = "public" | "login" | "cluster";

/** For a route that refuses a caller without the operation's right before it reads the request. */
export function accessOf(operation: AdminOperation): RouteAccess {
  return ADMIN_RIGHTS[operation] === CLUSTER ? "cluster" : "login";
}

/** The route or gRPC method of a request. */
export interface Purpose {
  /** The name in the audit log, which contains no keys. */
  readonly name: string;
  readonly access: RouteAccess;
  /** False for the routes of supervisors, which answer under any host name and ignore credentials on an open node. */
  readonly isApi: boolean;
  /** A route of supervisors that names buckets. Where no login protects it, the host name is checked after all. */
  readonly namesBuckets?: boolean;
}

const STOPPING = new EnvelopeError("SHUTTING_DOWN", "this node is stopping; use another one");

export class Gate {
  readonly sessions: CookieSessions;
  readonly #node: HttpNode;
  readonly #logins: HeaderLogins;
  readonly #callers = new Map<Exchange, Caller>();
  #isClosed = false;
  #hasGivenUp = false;

  constructor(node: HttpNode) {
    this.#node = node;
    this.sessions = new CookieSessions(node);
    this.#logins = new HeaderLogins(node.port.access);
    node.port.access.admin.catalog.onChange(() => this.reviewLogins());
  }

  /** Throws unless Host and Origin are acceptable. Adds the headers of CORS. */
  checkSite(exchange: Exchange, { name, isApi, namesBuckets = false }: Purpose): void {
    const { settings, port } = this.#node;
    const { origin } = exchange.headers;
    try {
      if (isApi || (namesBuckets && port.access.isOpen)) checkHost(exchange.authority, settings, port.access.isOpen);
      if (origin === undefined || isOwnOrigin(origin, exchange.authority, settings)) return;
      const cors = corsHeaders(origin, settings, port.access.isOpen);
      if (cors !== null) exchange.addedHeaders = cors;
      else if (isApi) throw forbidden("pages of this origin may not call the node: see the setting httpCorsOrigins");
    } catch (cause) {
      this.#noteDenial(exchange, name, "foreign host or origin");
      throw cause;
    }
  }

  /** Throws the reason of a refusal. The caller lives until `release`. */
  async admit(exchange: Exchange, purpose: Purpose): Promise<Caller> {
    this.checkSite(exchange, purpose);
    const session = this.#sessionOf(exchange, purpose);
    const identity = session?.identity ?? (await this.#identityOf(exchange, purpose));
    if (this.#hasGivenUp) throw STOPPING;
    if (exchange.isGone) throw GONE;
    const caller = new Caller(this.#node.port, exchange, identity, session);
    this.#callers.set(exchange, caller);
    if (this.#isClosed) caller.finish(STOPPING);
    this.checkAccess(exchange, caller, purpose);
    const isTimed = purpose.isApi && !caller.login.isUnauthenticated;
    if (isTimed) exchange.timer.admitted(purpose.name, exchange.connection.remoteAddress, caller.login);
    return caller;
  }

  /** Throws unless the caller's present rights suffice. */
  checkAccess(exchange: Exchange, { login }: Caller, { name, access }: Purpose): void {
    if (access === "public") return;
    if (access === "login" ? !login.isUnauthenticated : login.principal.mayEverywhere(Right.cluster)) return;
    login.refused(name, "", "command");
    throw login.isUnauthenticated ? loginNeeded(exchange) : forbidden("this needs the right cluster");
  }

  release(exchange: Exchange): void {
    exchange.timer.end();
    this.#callers.get(exchange)?.end();
    this.#callers.delete(exchange);
  }

  /** Applies the present rights, and the end of tokens and sessions, to open requests. */
  reviewLogins(): void {
    for (const caller of this.#callers.values()) {
      caller.reviewLogin(caller.session === null || this.sessions.isValid(caller.session));
    }
  }

  /** Ends the requests that would wait without end. The others continue. */
  close(): void {
    this.#isClosed = true;
    for (const caller of this.#callers.values()) caller.finish(STOPPING);
  }

  /** Ends all requests at once. */
  giveUp(): void {
    this.#hasGivenUp = true;
    for (const caller of this.#callers.values()) caller.cancel(STOPPING);
  }

  /** A browser sends the cookie by itself. So a change also needs the token that only our own pages can read. */
  #sessionOf(exchange: Exchange, { name, access }: Purpose): CookieSession | null {
    const { headers, method, authority } = exchange;
    if (headers.authorization !== undefined || !isOwnOrigin(headers.origin, authority, this.#node.settings))
      return null;
    const session = this.sessions.find(headers.cookie);
    if (session === null || method === "GET" || method === "HEAD") return session;
    if (isSameSecret(String(headers["x-csrf-token"]), session.csrfToken)) return session;
    if (access === "public") return null;
    this.#noteDenial(exchange, name, "wrong CSRF token");
    throw forbidden("a change with the cookie needs the header X-CSRF-Token; GET /v1/session has its value");
  }

  async #identityOf(exchange: Exchange, { name, access, isApi }: Purpose): Promise<Identity | null> {
    const header = exchange.headers.authorization;
    if (header === undefined || (!isApi && (access === "public" || this.#node.port.access.isOpen))) return null;
    try {
      return await this.#logins.identify(header, exchange.connection);
    } catch (cause) {
      if (!(cause instanceof HttpError)) throw cause;
      this.#noteDenial(exchange, name, "the login failed");
      throw isApi || cause.code === "RATE_LIMITED" ? cause : loginNeeded(exchange);
    }
  }

  #noteDenial({ connection }: Exchange, command: string, outcome: string): void {
    const address = hostOf(connection.remoteAddress);
    this.#node.port.access.note({ event: "denied", user: "", address, command, bucket: "", outcome });
  }
}

function forbidden(message: string): HttpError {
  return new HttpError(403, "FORBIDDEN", message);
}

/** A page's script is not offered Basic, for which the browser would open a dialog over the page. */
function loginNeeded({ headers }: Exchange): HttpError {
  const isFromPage = (headers.origin ?? headers.referer ?? headers["sec-fetch-dest"]) !== undefined;
  const isScript = isFromPage && headers.accept?.startsWith("text/html") !== true;
  const challenge = { "www-authenticate": isScript ? "Bearer" : 'Basic realm="envelopedb", Bearer' };
  const message = "log in with a password (Basic) or a token (Bearer)";
  return new HttpError(401, "UNAUTHENTICATED", message, { headers: challenge });
}

/**
 * Logins and rights. A node is *open* if it has no users and its settings permit that, or if all its users leave
 * `default` open (roles.ts). Then every connection has all rights until it logs in. Otherwise each connection must log
 * in, with a name and password or with a token. A node that expects users which it has not read yet is not open.
 *
 * An unknown name, a disabled user and a wrong password take the same time and get the same answer, because there is
 * always a hash to check. A connection keeps its Identity, so that a change of rights, or the end of a user or token,
 * reaches it. No secret is kept or logged. Main thread only.
 */
import type { AccessAdmin } from "../../cluster/catalog/access-admin.ts";
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { text } from "../../core/bytes/bytes.ts";
import type { AuditEvent } from "../../core/reports/audit-format.ts";
import type { Clock } from "../../env/clock.ts";
import type { Environment, Logger } from "../../env/environment.ts";
import type { Passwords } from "../../env/passwords.ts";
import { type Grant, isAccessName, Right, type UserRecord } from "../../record/system/access-format.ts";
import type { AuditLog } from "./audit-log.ts";
import { type Denial, DenialLog } from "./denial-log.ts";
import { LoginThrottle } from "./login-throttle.ts";
import { hashesOf, PasswordChecks } from "./password-checks.ts";
import { ANYBODY, NOBODY, Principal } from "./principal.ts";
import { allGrants, isDefaultLeftOpen } from "./roles.ts";
import { isRevoked, readToken, TOKEN_BYTES_MAX, type TokenClaims } from "./tokens.ts";

/** The basis of a login. */
export interface Identity {
  readonly user: string;
  readonly userId: number;
  readonly token: TokenClaims | null;
}

export type LoginOutcome =
  | { readonly kind: "in"; readonly identity: Identity; readonly principal: Principal }
  /** Wrong, for any reason. */
  | { readonly kind: "wrong" }
  /** Not checked: there were too many mistakes, or too many checks are waiting. */
  | { readonly kind: "wait"; readonly waitMs: number }
  /** This node does not know the users yet. `why` is set if waiting may not help. */
  | { readonly kind: "unknown"; readonly why: string | null };

export type PasswordOutcome =
  | { readonly kind: "right"; readonly user: UserRecord }
  | { readonly kind: "wrong" }
  | { readonly kind: "wait"; readonly waitMs: number };

export interface AccessOptions {
  /** Whether the node is open while there are no users. */
  readonly mayBeOpen: boolean;
  /** Whether only this machine can reach the node, so that `default` may stay open beside users. Default: false. */
  readonly isLocal?: boolean;
  /** Whether users created by ACL SETUSER leave `default` open. Default: false. */
  readonly leavesDefaultOpen?: boolean;
  readonly checksMax: number;
  /** Why the node cannot load the users; null if it knows no reason. */
  readonly whyUnknown?: () => string | null;
}

/** The user name that announces a token in a login. */
export const TOKEN_USER = "token";
const BUSY_WAIT_MS = 1_000;
const WRONG = { kind: "wrong" } as const;

export class Access {
  readonly admin: AccessAdmin;
  readonly checks: PasswordChecks;
  /** Null if nothing is recorded, as in a library without a node. */
  readonly audit: AuditLog | null;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #mayBeOpen: boolean;
  readonly #isLocal: boolean;
  readonly #leavesDefaultOpen: boolean;
  readonly #whyUnknown: () => string | null;
  #isDefaultLeftOpen = false;
  readonly #throttle = new LoginThrottle();
  readonly #principals = new Map<string, Principal>();
  /** The last known revision of each user. */
  #revisions = new Map<string, number>();
  readonly denials = new DenialLog();
  /** The numbers of refused logins, commands and keys. */
  readonly deniedCounts: Record<Denial["reason"], number> = { auth: 0, command: 0, key: 0 };

  constructor(
    admin: AccessAdmin,
    passwords: Passwords,
    audit: AuditLog | null,
    { clock, log }: Pick<Environment, "clock" | "log">,
    { mayBeOpen, isLocal = false, leavesDefaultOpen = false, checksMax, whyUnknown = () => null }: AccessOptions,
  ) {
    this.admin = admin;
    this.checks = new PasswordChecks(passwords, checksMax, log);
    this.audit = audit;
    this.#clock = clock;
    this.#log = log;
    this.#mayBeOpen = mayBeOpen;
    this.#isLocal = isLocal;
    this.#whyUnknown = whyUnknown;
    this.#leavesDefaultOpen = isLocal && leavesDefaultOpen;
    this.#usersChanged();
    admin.catalog.onChange(() => this.#usersChanged());
  }

  get content(): AccessContent {
    return this.admin.catalog.content;
  }

  get isOpen(): boolean {
    if (this.admin.catalog.isBehind) return false;
    return this.#isDefaultLeftOpen || (this.#mayBeOpen && this.content.version === 0);
  }

  /** Whether a user that ACL SETUSER creates now leaves `default` open. */
  get leavesDefaultOpen(): boolean {
    return this.#leavesDefaultOpen && this.isOpen;
  }

  /** Whether `default` would be open with these users. */
  isOpenWith(users: AccessContent["users"]): boolean {
    return this.#isLocal && isDefaultLeftOpen({ users, roles: this.content.roles });
  }

  /** Whether this name needs no password. */
  isOpenTo(name: string): boolean {
    return this.isOpen && (name === ANYBODY.name || this.content.users.size === 0);
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  /** The principal of a connection before its login. */
  get unauthenticated(): Principal {
    return this.isOpen ? ANYBODY : NOBODY;
  }

  /** `done` is called once, during the call or later. The password is overwritten. */
  login(user: string, password: Uint8Array, address: string, done: (outcome: LoginOutcome) => void): void {
    const isToken = user.toLowerCase() === TOKEN_USER;
    const name = isAccessName(user) && !isToken ? user : "";
    const host = hostOf(address);
    const finish = (outcome: LoginOutcome): void => {
      password.fill(0);
      this.#note(isToken ? TOKEN_USER : name, host, outcome);
      done(outcome);
    };
    if (this.content.version === 0) finish({ kind: "unknown", why: this.#whyUnknown() });
    else if (isToken) this.#byToken(password, finish);
    else {
      this.verify(name, password, host, (outcome) => {
        if (outcome.kind === "right") finish(this.#outcomeOf({ user: name, userId: outcome.user.id, token: null }));
        else finish(outcome);
      });
    }
  }

  /**
   * Whether this is a password of an enabled user. It counts as a login, so it is no faster way to guess. The password
   * is not overwritten.
   */
  verify(name: string, password: Uint8Array, host: string, done: (outcome: PasswordOutcome) => void): void {
    const waitMs = (): number => this.#throttle.waitMs(name, host, this.#clock.monotonicMs());
    const toWaitMs = waitMs();
    if (toWaitMs > 0) return done({ kind: "wait", waitMs: toWaitMs });
    const known = this.content.users.get(name);
    const user = known?.enabled === true ? known : undefined;
    // Other logins may have failed while this one waited.
    const mayBeChecked = (): boolean => waitMs() === 0;
    this.checks.check({ name, user, password, host, mayBeChecked }, (verdict) => {
      const isGuess = verdict === "wrong" || verdict === "wrongElsewhere";
      if (isGuess) this.#throttle.failed(name, host, verdict === "wrong", this.#clock.monotonicMs());
      if (verdict === "refused") return done({ kind: "wait", waitMs: waitMs() });
      const isChanged = this.content.users.get(name)?.revision !== known?.revision;
      if (verdict === "busy" || (verdict === "right" && isChanged)) return done({ kind: "wait", waitMs: BUSY_WAIT_MS });
      if (verdict !== "right" || user === undefined) return done(WRONG);
      this.#throttle.succeeded(name, host);
      done({ kind: "right", user });
    });
  }

  /** The rights of a user, enabled or not; null if there is no such user. */
  principalNamed(name: string): Principal | null {
    if (this.isOpenTo(name)) return name === ANYBODY.name ? ANYBODY : null;
    const record = this.content.users.get(name);
    return record === undefined ? null : this.#principalOf(name, record);
  }

  /** The present rights of an identity; null if it is not valid any more. */
  principalOf({ user, userId, token }: Identity): Principal | null {
    const record = this.content.users.get(user);
    if (record === undefined || !record.enabled || record.id !== userId) return null;
    const principal = this.#principalOf(user, record);
    if (token === null) return principal;
    const isOver = isRevoked(this.content, token) || !this.content.tokenKeys.has(token.keyId);
    if (isOver || this.#clock.wallMs() > token.expiresMs) return null;
    if (token.limits.length === 0) return principal;
    return new Principal(user, true, this.grantsOf(record), new Principal(user, true, token.limits, null));
  }

  isExpired({ token }: Identity): boolean {
    return token !== null && this.#clock.wallMs() > token.expiresMs;
  }

  /** Adds a line to the audit log if there is room. */
  note(event: AuditEvent): void {
    this.audit?.note(event);
  }

  /** A command was refused to a user. */
  denied(reason: Denial["reason"], object: string, username: string, address: string): void {
    this.deniedCounts[reason] += 1;
    this.denials.note({ reason, object, username, address }, this.#clock.wallMs());
  }

  /** A connection was refused before any login. */
  connectionRefused(port: string, from: string, why: string): void {
    this.audit?.noteConnection(port, hostOf(from), why);
  }

  #principalOf(user: string, record: UserRecord): Principal {
    let principal = this.#principals.get(user);
    if (principal === undefined) {
      principal = new Principal(user, true, this.grantsOf(record), null);
      this.#principals.set(user, principal);
    }
    return principal;
  }

  /** The user's own grants and those of the roles. */
  grantsOf(user: UserRecord): readonly Grant[] {
    return allGrants(user, this.content.roles);
  }

  /** Tokens cannot be guessed and cost little to check, so wrong ones are not counted. */
  #byToken(bytes: Uint8Array, done: (outcome: LoginOutcome) => void): void {
    if (bytes.length > TOKEN_BYTES_MAX) return done(WRONG);
    readToken(this.content, text(bytes), this.#clock.wallMs()).then(
      (token) => done(token === null ? WRONG : this.#outcomeOf({ user: token.user, userId: token.userId, token })),
      (cause: unknown) => {
        this.#log.error("a login could not be checked", { why: cause instanceof Error ? cause.name : "unknown" });
        done(WRONG);
      },
    );
  }

  #outcomeOf(identity: Identity): LoginOutcome {
    const principal = this.principalOf(identity);
    return principal === null ? WRONG : { kind: "in", identity, principal };
  }

  /** A change of a user, on any node, also clears the failed logins of the name. */
  #usersChanged(): void {
    this.#principals.clear();
    const { users } = this.content;
    const wasLeftOpen = this.#isDefaultLeftOpen;
    this.#isDefaultLeftOpen = this.isOpenWith(users);
    if (this.#isDefaultLeftOpen && !wasLeftOpen) {
      this.#log.warn("the user default stays open to this machine, without a password and with all rights", {
        advice: "ACL SETUSER default off closes it, when another user has +@admin on all keys",
      });
    }
    const before = this.#revisions;
    const isFirstLook = before.size === 0;
    this.#revisions = new Map();
    this.checks.hashesMax = 1;
    for (const [name, user] of users) {
      this.#revisions.set(name, user.revision);
      this.checks.hashesMax = Math.max(this.checks.hashesMax, hashesOf(user).length);
      if (!isFirstLook && before.get(name) !== user.revision) this.#throttle.unlock(name, this.#clock.monotonicMs());
    }
  }

  #note(name: string, host: string, outcome: LoginOutcome): void {
    if (outcome.kind === "in") {
      const { identity, principal } = outcome;
      if (!principal.hasAny(Right.admin | Right.cluster)) return;
      const by = identity.token === null ? "password" : `token ${identity.token.id}`;
      this.note({ event: "login", user: identity.user, address: host, command: "auth", bucket: "", outcome: by });
      return;
    }
    // An unknown name may be a password that was typed in the wrong place.
    const isKnown = name === TOKEN_USER || this.content.users.has(name);
    const outcomeText = isKnown ? outcome.kind : `${outcome.kind}, no such user`;
    const user = isKnown ? name : "";
    this.denied("auth", "auth", user, host);
    this.note({ event: "login-failed", user, address: host, command: "auth", bucket: "", outcome: outcomeText });
  }
}

export function hostOf(address: string): string {
  const colon = address.lastIndexOf(":");
  return colon < 0 ? address : address.slice(0, colon);
}

export function portOf(address: string): string {
  return address.slice(address.lastIndexOf(":") + 1);
}

/** Adds the reason of the outcome "unknown" to the message of a port. */
export function withReason(message: string, why: string | null): string {
  return why === null ? message : `${message}: ${why}`;
}

/** The message for a login that must wait. Each node counts the failures separately. */
export function tooManyLogins(waitMs: number): string {
  return `too many failed logins, try again in ${Math.ceil(waitMs / 1000)} s`;
}

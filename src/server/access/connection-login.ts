/**
 * The login of one connection, in any protocol. Before the login a client may do next to nothing, and not for long; on
 * an open node it needs none. Changes of rights reach this object, which ends the connection if its user or token is
 * not valid any more. It also writes the connection's lines for the audit log. Main thread only.
 */
import type { AuditDetails, AuditEvent } from "../../core/reports/audit-format.ts";
import type { Clock } from "../../env/clock.ts";
import type { Grant } from "../../record/system/access-format.ts";
import { tenantOf, userTenant } from "../port/turn-shares.ts";
import { type Access, hostOf, type Identity, type LoginOutcome } from "./access.ts";
import { ANYBODY, type Principal } from "./principal.ts";
import { RecordedAct } from "./audit-log.ts";

/** Refused requests before the login until the connection is closed, and the size of unread replies before it. */
const UNAUTHENTICATED_REQUESTS_MAX = 100;
const UNAUTHENTICATED_OUTPUT_BYTES_MAX = 64 * 1024;

/** The connection. */
export interface LoginOwner {
  readonly remoteAddress: string;
  /** The user or the rights have changed. */
  principalChanged(): void;
  abort(reason: string): void;
  /** Replaces `abort` when the login is no longer valid, if the protocol can tell the client so. */
  dismiss?(reason: string): void;
}

export class ConnectionLogin {
  principal: Principal;
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #owner: LoginOwner;
  /** The last act recorded here. */
  act: RecordedAct | null = null;
  /** The basis of the login; null if there was none. */
  #identity: Identity | null = null;
  /** The time since which the connection lacks a login, on the monotonic clock; 0 if it has one or needs none. */
  #unauthenticatedSinceMs: number;
  #refusedCount = 0;
  #isOver = false;

  constructor(access: Access, clock: Clock, owner: LoginOwner) {
    this.#access = access;
    this.#clock = clock;
    this.#owner = owner;
    this.principal = access.unauthenticated;
    this.#unauthenticatedSinceMs = this.isUnauthenticated ? clock.monotonicMs() : 0;
  }

  get hasUsers(): boolean {
    return this.#access.content.users.size > 0;
  }

  get isUnauthenticated(): boolean {
    return !this.principal.isLoggedIn;
  }

  /**
   * `done` is called once, during the call or later, but not if the connection has ended meanwhile. The password is
   * overwritten.
   */
  logIn(user: string, password: Uint8Array, done: (outcome: LoginOutcome) => void): void {
    this.#access.login(user, password, this.#owner.remoteAddress, (outcome) => {
      if (this.#isOver) return;
      if (outcome.kind === "in") {
        this.#identity = outcome.identity;
        this.#become(outcome.principal);
      }
      done(outcome);
    });
  }

  /** Takes over a login that was checked elsewhere. One that is not valid any more counts as none. */
  assume(identity: Identity | null): void {
    const principal = identity === null ? null : this.#access.principalOf(identity);
    this.#identity = principal === null ? null : identity;
    this.#become(principal ?? this.#access.unauthenticated);
  }

  /** Resets the connection to the state before its login. */
  logOut(): void {
    this.#identity = null;
    this.#become(this.#access.unauthenticated);
  }

  /** The connection has ended. */
  end(): void {
    this.#isOver = true;
    this.act?.abandon();
  }

  /**
   * Users, roles or tokens have changed: updates the rights, and closes the connection if its login is not valid any
   * more.
   */
  accessChanged(): void {
    const identity = this.#identity;
    const principal = identity === null ? this.#access.unauthenticated : this.#access.principalOf(identity);
    if (principal === null) this.#dismiss("the user or the token that it came in with is no longer good");
    else this.#become(principal);
  }

  /** Closes the connection if the login is late or its token has expired. */
  check(nowMs: number, loginTimeoutMs: number): void {
    const identity = this.#identity;
    if (this.#unauthenticatedSinceMs !== 0 && nowMs - this.#unauthenticatedSinceMs > loginTimeoutMs) {
      this.#owner.abort(`nobody logged in for ${loginTimeoutMs} ms`);
    } else if (identity !== null && this.#access.isExpired(identity)) {
      this.#dismiss("the token that it came in with has ended");
    }
  }

  /** A request was refused. True if there were too many before the login. */
  refused(command: string, bucket: string, outcome: string): boolean {
    this.#access.note(this.#event("denied", command, bucket, this.isUnauthenticated ? "not logged in" : outcome));
    if (this.isUnauthenticated) this.#refusedCount += 1;
    else {
      const reason = outcome === "command" ? "command" : "key";
      this.#access.denied(reason, command, this.principal.name, this.#owner.remoteAddress);
    }
    return this.#refusedCount > UNAUTHENTICATED_REQUESTS_MAX;
  }

  /** Whether acts must be in the audit log before they are executed. */
  get recordsActs(): boolean {
    return this.#access.audit !== null;
  }

  /** `done` gets the act when it is in the audit log; null if that failed, and then it must not be executed. */
  record(
    command: string,
    bucket: string,
    done: (act: RecordedAct | null) => void,
    details: AuditDetails | null = null,
  ): void {
    const { audit } = this.#access;
    const go = (act: RecordedAct | null): void => {
      this.act = act;
      if (this.#isOver) act?.abandon();
      done(act);
    };
    const event = { ...this.#event("act", command, bucket, "asked"), ...(details === null ? {} : { details }) };
    if (audit === null) go(new RecordedAct(null, event, 0));
    else audit.record(event, (sequence) => go(sequence === 0 ? null : new RecordedAct(audit, event, sequence)));
  }

  /** The user, or without a login the bucket. */
  tenantName(bucket: string): string {
    const { principal } = this;
    return principal === ANYBODY || this.isUnauthenticated ? tenantOf(bucket) : userTenant(principal.name);
  }

  /** The limits of the token with which the connection has logged in; null if there are none. */
  get limits(): readonly Grant[] | null {
    const limits = this.#identity?.token?.limits ?? [];
    return limits.length === 0 ? null : limits;
  }

  /** The owner of sessions that are opened here: the user with the limits of the token; empty without a login. */
  get sessionOwner(): string {
    if (this.#identity === null) return "";
    const { userId, token } = this.#identity;
    return JSON.stringify([userId, ...(token?.limits ?? []).map(limitText)]);
  }

  /** Largest size of unread replies. */
  outputBytesMax(usual: number): number {
    return this.isUnauthenticated ? UNAUTHENTICATED_OUTPUT_BYTES_MAX : usual;
  }

  #dismiss(reason: string): void {
    if (this.#owner.dismiss === undefined) this.#owner.abort(reason);
    else this.#owner.dismiss(reason);
  }

  #become(principal: Principal): void {
    const wasUnauthenticated = this.isUnauthenticated;
    this.principal = principal;
    this.#refusedCount = 0;
    if (!this.isUnauthenticated) this.#unauthenticatedSinceMs = 0;
    else if (!wasUnauthenticated) this.#unauthenticatedSinceMs = this.#clock.monotonicMs();
    this.#owner.principalChanged();
  }

  #event(event: AuditEvent["event"], command: string, bucket: string, outcome: string): AuditEvent {
    const address = hostOf(this.#owner.remoteAddress);
    return { event, user: this.principal.name, address, command, bucket, outcome };
  }
}

/** The id of the user in a `sessionOwner` that is not empty. */
export function userIdOf(owner: string): number {
  return (JSON.parse(owner) as readonly [number])[0];
}

function limitText({ bucket, prefix, rights }: Grant): readonly [string, string, number] {
  return [bucket, prefix.toHex(), rights];
}

/** The guard of a connection to a node that may have users. Main thread only. */
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Credentials, ErrorReply } from "../../wire/binary-messages.ts";
import type { BinaryRequest } from "../../wire/binary-request-format.ts";
import { type LoginOutcome, TOKEN_USER, tooManyLogins, withReason } from "../access/access.ts";
import type { ConnectionLogin } from "../access/connection-login.ts";
import { ANYBODY, type Principal } from "../access/principal.ts";
import { keyRights } from "../access/operation-rights.ts";
import { rightsText } from "../access/roles.ts";
import { FORBIDDEN, type Guard } from "./guard.ts";
import { WholeRange } from "./key-commands.ts";
import { failure } from "./replies.ts";
import { nameOf, needs } from "./rights.ts";

const LOGIN_NEEDED = failure(
  "UNAUTHENTICATED",
  "this node needs a login: connect with a user and password, or a token",
);
const WRONG = failure("BAD_CREDENTIALS", "a wrong name, password or token, or one that is no longer good");
const NOT_KNOWN_YET = "who may come in is not known to this node yet";

const KEY = new WholeRange();

export class LoginGuard implements Guard {
  readonly #login: ConnectionLogin;
  /** The rights that were checked last. A request's check ends with the ones that it lacks. */
  #askedRights = 0;

  constructor(login: ConnectionLogin) {
    this.#login = login;
  }

  get sessionOwner(): string {
    return this.#login.sessionOwner;
  }

  get principal(): Principal {
    return this.#login.principal;
  }

  /**
   * On an open node a client is the user `default`, as in Redis without passwords, unless it logs in as another one.
   */
  admit(credentials: Credentials | null, done: (problem: ErrorReply | null) => void): void {
    const login = this.#login;
    const isAnybody = credentials === null || (credentials.kind === "password" && credentials.user === ANYBODY.name);
    if (login.principal === ANYBODY && (isAnybody || !login.hasUsers)) done(isAnybody ? null : WRONG);
    else if (credentials === null) {
      login.refused("hello", "", "");
      done(LOGIN_NEEDED);
    } else {
      const isToken = credentials.kind === "token";
      const user = isToken ? TOKEN_USER : credentials.user;
      login.logIn(user, utf8(isToken ? credentials.token : credentials.password), (outcome) =>
        done(problemOf(outcome)),
      );
    }
  }

  objection(request: BinaryRequest): ErrorReply | null {
    const login = this.#login;
    if (login.principal === ANYBODY || (!login.isUnauthenticated && needs(request, this.#has))) return null;
    return this.refuse(nameOf(request), "bucket" in request ? request.bucket : "", this.#askedRights);
  }

  refuse(name: string, bucket: string, rights: number): ErrorReply {
    this.#login.refused(name, bucket, "key");
    if (this.#login.isUnauthenticated) return LOGIN_NEEDED;
    if (rights === 0) return FORBIDDEN;
    const words = rightsText(rights).split(",");
    return failure("FORBIDDEN", `${FORBIDDEN.message}; it needs the right ${words.join(" and the right ")}`);
  }

  record(...args: Parameters<Guard["record"]>): void {
    this.#login.record(...args);
  }

  mayLock(bucket: string, key: Uint8Array): boolean {
    return this.#has(keyRights("lock"), bucket, key);
  }

  missedSession(): void {
    if (this.sessionOwner !== "") this.#login.refused("session", "", "it has ended, or is not theirs");
  }

  readonly #has = (rights: number, bucket: string | null, key: Uint8Array | null): boolean => {
    const { principal } = this.#login;
    this.#askedRights = rights;
    if (bucket === null) return principal.hasRights;
    return rights === 0 ? principal.sees(bucket) : principal.may(rights, bucket, key === null ? null : KEY.over(key));
  };
}

function problemOf(outcome: LoginOutcome): ErrorReply | null {
  switch (outcome.kind) {
    case "in":
      return null;
    case "wrong":
      return WRONG;
    case "unknown":
      return failure("UNAVAILABLE", withReason(NOT_KNOWN_YET, outcome.why));
    default:
      return failure("RATE_LIMITED", tooManyLogins(outcome.waitMs));
  }
}

/** Administration of tokens, their signing keys and their revocations (access/tokens.ts). Main thread only. */
import { Feature } from "../../cluster/api/features.ts";
import type { AccessAdmin } from "../../cluster/catalog/access-admin.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import type { Grant, TokenKeyRecord } from "../../record/system/access-format.ts";
import type { Access } from "../access/access.ts";
import { grantDetails } from "../access/act-details.ts";
import {
  isTokenId,
  readToken,
  revocationText,
  signingKey,
  signToken,
  TOKEN_BYTES_MAX,
  TOKEN_SECONDS_MAX,
  userRevocation,
} from "../access/tokens.ts";
import { NO_USER, putEntry, removeEntry } from "./access-entries.ts";
import { type Done, operatorAct, operatorQuery, type Parsed, perform, inSequence } from "./actor.ts";
import type { LoginActor } from "./login-actor.ts";

export interface IssuedToken {
  readonly id: string;
  readonly token: string;
  /** In seconds since 1970. */
  readonly expires: number;
}

/** Issued tokens are not stored, so only keys and revocations can be listed. */
export interface TokenList {
  readonly keys: { readonly id: string; readonly signs: boolean }[];
  readonly revoked: string[];
}

const SECRET_BYTES = 32;
const ID_BYTES = 16;
const LIFETIME_MS_MAX = TOKEN_SECONDS_MAX * 1000;
/** This long after the end of a token, no clock in the cluster accepts it any more. */
const FORGET_MS = 3_600_000;
const FORGET_COUNT = 16;
const INVALID_TOKEN = invalidArgument("the token is invalid or has expired");
const NO_TOKEN_ID = invalidArgument(`${INVALID_TOKEN.message}: the id of a token has 32 hexadecimal digits`);

export function listTokens(actor: LoginActor, done: Done<TokenList>): void {
  perform(actor, operatorQuery("token|list"), done, (done) => {
    const { content } = actor.access;
    const signingId = signingKey(content)?.id;
    done({
      keys: [...content.tokenKeys.keys()].sort().map((id) => ({ id, signs: id === signingId })),
      revoked: [...content.revocations.keys()].sort().map((entry) => revocationText(content, entry)),
    });
  });
}

/** With `limits` the token allows no more than these grants. */
export function issueToken(
  actor: LoginActor,
  name: string,
  seconds: number,
  limits: Parsed<readonly Grant[]> | null,
  done: Done<IssuedToken>,
): void {
  const { access, coordinator } = actor;
  perform(actor, operatorAct("token|issue", name, { seconds, ...grantDetails(limits) }), done, (done) => {
    const user = access.content.users.get(name);
    if (user === undefined) return done(NO_USER);
    if (seconds < 1 || seconds > TOKEN_SECONDS_MAX)
      return done(invalidArgument(`a token lives 1 to ${TOKEN_SECONDS_MAX} seconds`));
    if (limits instanceof EnvelopeError) return done(limits);
    const { act } = actor.client.login;
    const sign: Done = (error) => {
      const signing = signingKey(access.content);
      if (signing === null) return done(error ?? new EnvelopeError("UNAVAILABLE", "the new key is not known here yet"));
      const [id, keyId, nowMs] = [randomHex(), signing.id, coordinator.wallMs()];
      const expiresMs = nowMs + seconds * 1000;
      const revision = access.content.version;
      const claims = { id, keyId, user: name, userId: user.id, limits: limits ?? [], expiresMs, revision };
      signToken(keyId, signing.key.secret, claims, nowMs).then(
        (token) => {
          act?.add({ token: id });
          done({ id, token, expires: Math.floor(expiresMs / 1000) });
        },
        () => done(invalidArgument("the token could not be signed")),
      );
    };
    if (signingKey(access.content) === null) addKey(actor, sign);
    else sign(null);
  });
}

/** `given` is a token or its id. The revocation of an id is kept for the longest lifetime of tokens. */
export function revokeToken(actor: LoginActor, given: string, done: Done): void {
  const { access } = actor;
  perform(actor, operatorAct("token|revoke", "", isTokenId(given) ? { token: given } : null), done, (done) => {
    const revoke = (id: string, expiresMs: number): void =>
      access.content.revocations.has(id) ? done(null) : putRevocation(access, id, expiresMs, done);
    const nowMs = actor.coordinator.wallMs();
    if (isTokenId(given)) return revoke(given, nowMs + LIFETIME_MS_MAX);
    if (!given.includes(".")) return done(NO_TOKEN_ID);
    if (given.length > TOKEN_BYTES_MAX) return done(INVALID_TOKEN);
    const { act } = actor.client.login;
    readToken(access.content, given, nowMs).then(
      (claims) => {
        if (claims === null) return done(INVALID_TOKEN);
        act?.add({ token: claims.id });
        revoke(claims.id, claims.expiresMs);
      },
      () => done(invalidArgument("the token could not be read")),
    );
  });
}

/** Revokes all present tokens of the user. Later ones are valid. */
export function revokeUserTokens(actor: LoginActor, name: string, done: Done): void {
  perform(actor, operatorAct("token|revoke", "", { user: name }), done, (done) => {
    const user = actor.access.content.users.get(name);
    if (user === undefined) done(NO_USER);
    else revokeAllOf(actor.access, user.id, done);
  });
}

/** Adds a key first, so that one always signs. Then the old keys retire, or with `isNow` they are removed. */
export function rotateTokenKey(actor: LoginActor, isNow: boolean, done: Done): void {
  const { access } = actor;
  perform(actor, operatorAct("token|rotate", isNow ? "NOW" : ""), done, (done) => {
    const nowMs = actor.coordinator.wallMs();
    const old = [...access.content.tokenKeys].reverse();
    const retire = ([id, key]: readonly [string, TokenKeyRecord], next: Done): void => {
      const isRetired = key.retiredMs > 0;
      if (isNow || (isRetired && nowMs > key.retiredMs + LIFETIME_MS_MAX))
        removeEntry(access, "tokenKeys", id, key.revision, next);
      else if (isRetired) next(null);
      else putEntry(access, "tokenKeys", id, key.revision, { ...key, retiredMs: nowMs }, next);
    };
    addKey(actor, (error) => (error === null ? inSequence(old, retire, done) : done(error)));
  });
}

/** A step of an act whose right has been checked. */
export function revokeAllOf(access: Access, userId: number, done: Done): void {
  const problem = userRevocationProblem(access.admin);
  if (problem === null) putRevocation(access, userRevocation(userId), access.wallMs() + LIFETIME_MS_MAX, done);
  else done(problem);
}

export function userRevocationProblem(admin: AccessAdmin): EnvelopeError | null {
  if (admin.features.isAgreed(Feature.userRevocation)) return null;
  const advice = "upgrade all nodes first, or end every token by TOKEN ROTATE NOW";
  return invalidArgument(`nodes of an older version would still accept these tokens: ${advice}`);
}

/** Also removes a few revocations whose tokens have expired. */
function putRevocation(access: Access, entry: string, expiresMs: number, done: Done): void {
  const nowMs = access.wallMs();
  const ended = [...access.content.revocations].filter(([, other]) => nowMs > other.expiresMs + FORGET_MS);
  for (const [other, { revision }] of ended.slice(0, FORGET_COUNT)) {
    removeEntry(access, "revocations", other, revision, () => undefined);
  }
  const known = access.content.revocations.get(entry)?.revision ?? 0;
  putEntry(access, "revocations", entry, known, { expiresMs, revision: 0 }, done);
}

function addKey({ access, coordinator }: LoginActor, done: Done): void {
  const secret = crypto.getRandomValues(new Uint8Array(SECRET_BYTES));
  const record = { secret, createdMs: coordinator.wallMs(), retiredMs: 0, revision: 0 };
  putEntry(access, "tokenKeys", `k${randomHex().slice(0, 12)}`, 0, record, done);
}

function randomHex(): string {
  return crypto.getRandomValues(new Uint8Array(ID_BYTES)).toHex();
}

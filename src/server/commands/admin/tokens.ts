/**
 * TOKEN: temporary credentials of a user.
 *
 *   TOKEN ISSUE <user> <seconds> [GRANT <bucket> <prefix>* <rights>]…   a map: its id, the token, its end
 *   TOKEN REVOKE <token|id>                                             invalid from now on, on all nodes
 *   TOKEN REVOKE USER <user>                                            the same for all present tokens of the user
 *   TOKEN ROTATE [NOW]                                                  a new key signs from now on; NOW: older keys become invalid
 *   TOKEN LIST                                                          a map with the ids of the keys and of revoked tokens
 *
 * The revocation of an id without its token is kept for the longest lifetime of tokens.
 */
import { isAccessName, type TokenKeyRecord } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { Access } from "../../access/access.ts";
import { ISSUE_AUDIT, REVOKE_AUDIT } from "../../access/act-details.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../access/command-rights.ts";
import { revocationText, revokeToken, revokeTokensOf } from "../../access/token-revocations.ts";
import { readToken, signingKey, signToken, TOKEN_BYTES_MAX, TOKEN_SECONDS_MAX } from "../../access/tokens.ts";
import { errorOf } from "../../command/error-reply.ts";
import { parseGrants } from "../../access/user-options.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { type CommandEntry, subcommand } from "../../command/command-table.ts";
import { containerCommand } from "../../command/subcommands.ts";
import { SYNTAX, wrongArity } from "../../command/texts.ts";
import { type Done, reply, replyLater, replyWhenDone } from "../../command/replies.ts";

// biome-ignore format: a table
export const TOKEN_COMMANDS: readonly CommandEntry[] = [
  containerCommand("token", "Manages temporary credentials of users",
    { rights: CLUSTER, flags: "admin", exclusive: true, help: { rights: LOGIN } }, [
    subcommand("issue <user> <seconds> [GRANT <bucket> <prefix>* <rights> ...]", -4, "Make a token.", issue,
      { audit: ISSUE_AUDIT }),
    subcommand("revoke <token or id> | USER <user>", -3, "End a token, or all that a user has.", revokeAny,
      { audit: REVOKE_AUDIT }),
    subcommand("rotate [NOW]", -2, "Sign with a new key; NOW: tokens of older keys become invalid.", rotate,
      { audit: AUDITED }),
    subcommand("list", 2, "The ids of the keys, and what is revoked.", list),
  ]),
];

const SECRET_BYTES = 32;
const ID_BYTES = 16;
const LIFETIME = `ERR a token lives 1 to ${TOKEN_SECONDS_MAX} seconds`;

function revokeAny(client: ConnectedClient, request: RequestArguments): void {
  if (request.count === 4 && request.word(2) === "user") revokeAllOf(client, request.text(3));
  else if (request.count === 3) revoke(client, request.text(2));
  else client.replyError(wrongArity("token|revoke"));
}

function issue(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const name = request.text(2);
  const user = access.content.users.get(name);
  const seconds = request.integer(3);
  if (user === undefined) return client.replyError("ERR there is no such user");
  if (seconds === null || seconds < 1n || seconds > BigInt(TOKEN_SECONDS_MAX)) return client.replyError(LIFETIME);
  const grants = parseGrants(request, 4);
  if (typeof grants === "string") return client.replyError(grants);
  const answer = replyLater(client);
  withSigningKey(client, (keyId, key) => {
    if (key === null) return answer(keyId, null);
    const nowMs = client.coordinator.wallMs();
    const id = randomHex();
    const revision = access.content.version;
    const expiresMs = nowMs + Number(seconds) * 1000;
    const { act } = client.login;
    const claims = { id, keyId, user: name, userId: user.id, limits: grants ?? [], expiresMs, revision };
    signToken(keyId, key.secret, claims, nowMs).then(
      (signed) => {
        act?.add({ token: id });
        answer(null, { id, token: signed, expires: Math.floor(expiresMs / 1000) });
      },
      () => answer("ERR the token could not be signed", null),
    );
  });
}

/** The signing key, created if necessary; or (key null) an error reply. */
function withSigningKey(client: ConnectedClient, done: (id: string, key: TokenKeyRecord | null) => void): void {
  const { access } = client.port;
  const found = signingKey(access.content);
  if (found !== null) return done(found.id, found.key);
  addKey(access, client.coordinator.wallMs(), (error) => {
    const made = signingKey(access.content);
    if (made === null) done(error ?? "TRYAGAIN the new key is not known here yet", null);
    else done(made.id, made.key);
  });
}

function addKey(access: Access, nowMs: number, done: Done): void {
  const secret = crypto.getRandomValues(new Uint8Array(SECRET_BYTES));
  const record = { secret, createdMs: nowMs, retiredMs: 0, revision: 0 };
  access.admin.change("tokenKeys", `k${randomHex().slice(0, 12)}`, 0, record, (result) => done(errorOf(result)));
}

function revoke(client: ConnectedClient, given: string): void {
  const { access } = client.port;
  const nowMs = client.coordinator.wallMs();
  const done = replyWhenDone(client);
  if (isAccessName(given) && !given.includes(".")) {
    return revokeToken(access, given, nowMs + TOKEN_SECONDS_MAX * 1000, done);
  }
  if (given.length > TOKEN_BYTES_MAX) return done("ERR the token is invalid or has expired");
  const { act } = client.login;
  readToken(access.content, given, nowMs).then(
    (claims) => {
      if (claims === null) return done("ERR the token is invalid or has expired");
      act?.add({ token: claims.id });
      revokeToken(access, claims.id, claims.expiresMs, done);
    },
    () => done("ERR the token could not be read"),
  );
}

function revokeAllOf(client: ConnectedClient, name: string): void {
  const { access } = client.port;
  const user = access.content.users.get(name);
  if (user === undefined) client.replyError("ERR there is no such user");
  else revokeTokensOf(access, user.id, replyWhenDone(client));
}

/** First a new key, so that one always signs. Then the old ones retire or are removed. */
function rotate(client: ConnectedClient, request: RequestArguments): void {
  const isNow = request.count === 3 && request.word(2) === "now";
  if (request.count > 2 && !isNow) return client.replyError(SYNTAX);
  const { access } = client.port;
  const nowMs = client.coordinator.wallMs();
  const old = [...access.content.tokenKeys];
  const done = replyWhenDone(client);
  const next = (error: string | null): void => {
    const [id, key] = old.pop() ?? [null, null];
    if (error !== null || id === null) return done(error);
    const isOver = key.retiredMs > 0 && nowMs > key.retiredMs + TOKEN_SECONDS_MAX * 1000;
    if (isNow || isOver) return access.admin.remove("tokenKeys", id, key.revision, (result) => next(errorOf(result)));
    if (key.retiredMs > 0) return next(null);
    access.admin.change("tokenKeys", id, key.revision, { ...key, retiredMs: nowMs }, (result) => next(errorOf(result)));
  };
  addKey(access, nowMs, next);
}

function list(client: ConnectedClient): void {
  const { content } = client.port.access;
  const { tokenKeys, revocations } = content;
  const signs = signingKey(content)?.id;
  reply(client, {
    keys: [...tokenKeys.keys()].sort().map((id) => `${id} ${id === signs ? "signs" : "checks"}`),
    revoked: [...revocations.keys()].sort().map((entry) => revocationText(content, entry)),
  });
}

function randomHex(): string {
  return crypto.getRandomValues(new Uint8Array(ID_BYTES)).toHex();
}

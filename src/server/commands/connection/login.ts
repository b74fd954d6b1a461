/**
 * Logins: AUTH, and HELLO, which may also log in and choose the protocol.
 *
 *   AUTH <password>                          as the user "default"
 *   AUTH <user> <password>
 *   AUTH token <token>                       with a token instead of a password
 *   HELLO [2|3 [AUTH <user> <password>] [SETNAME <name>]]
 *
 * Then the connection is in the user's own bucket, if there is one. No later command runs before the answer. Passwords
 * are copied out of the request, and overwritten after the check.
 */
import { awaited, run, type Waiting } from "../../../core/waiting.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { RespVersion } from "../../../wire/resp-writer.ts";
import { type LoginOutcome, tooManyLogins, withReason } from "../../access/access.ts";
import { NO_LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry } from "../../command-api/command-table.ts";
import { errorReply, SYNTAX, WRONG_PASSWORD } from "../../command-api/texts.ts";
import { nameProblem } from "./client.ts";
import { MODULES, REDIS_VERSION } from "./connection.ts";
import { reply, replyLater, type ReplyMap, replyWhenDone } from "../../command-api/replies.ts";
import { ANYBODY } from "../../access/principal.ts";

// biome-ignore format: a table
export const LOGIN_COMMANDS: readonly CommandEntry[] = [
  command("hello [2|3 [AUTH <user> <password>] [SETNAME <name>]]", -1,
    "Chooses the protocol, RESP2 or RESP3; may log in", hello,
    { rights: NO_LOGIN, flags: "noscript loading stale fast no_auth allow_busy @connection", exclusive: true,
      docs: "connection 6.0.0 O(1)" }),
  command("auth [<user>] <password>", -2, "Logs in, with a password or a token", auth,
    { rights: NO_LOGIN, flags: "noscript loading stale fast no_auth allow_busy @connection", exclusive: true,
      docs: "connection 1.0.0 O(N)" }),
];

const DEFAULT_NEEDS_NONE =
  "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?";
const HELLO_FIRST =
  "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time";
const NOT_KNOWN_YET = "TRYAGAIN this node has not loaded the users yet";

function auth(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 3) return client.replyError(SYNTAX);
  const user = request.count === 3 ? request.text(1) : ANYBODY.name;
  if (client.port.access.isOpenTo(user)) return replyOpen(client, request.count === 2, user);
  run(logIn(client, user, request.copy(request.count - 1)), replyWhenDone(client));
}

/** As in a Redis without passwords, whose only user needs none. */
function replyOpen(client: ConnectedClient, isUnnamed: boolean, user: string): void {
  if (isUnnamed) client.replyError(DEFAULT_NEEDS_NONE);
  else if (user === ANYBODY.name) client.replyOk();
  else client.replyError(WRONG_PASSWORD);
}

/** Returns the error reply, or null. */
function* logIn(client: ConnectedClient, user: string, password: Uint8Array): Waiting<string | null> {
  const before = client.login.principal.name;
  const outcome = yield* awaited<LoginOutcome>((done) => client.login.logIn(user, password, done));
  // Clients repeat the login of an open connection when their token is renewed.
  if (outcome.kind === "in" && outcome.identity.user !== before) startInBucketOf(client, outcome.identity.user);
  return problemOf(outcome);
}

function problemOf(outcome: LoginOutcome): string | null {
  if (outcome.kind === "in") return null;
  if (outcome.kind === "unknown") return withReason(NOT_KNOWN_YET, outcome.why);
  if (outcome.kind === "wrong") return WRONG_PASSWORD;
  return errorReply("RATE_LIMITED", tooManyLogins(outcome.waitMs));
}

interface Greeting {
  version: RespVersion;
  name: string | null;
  user: string | null;
  passwordIndex: number;
}

function hello(client: ConnectedClient, request: RequestArguments): void {
  const { access } = client.port;
  const { session } = client;
  const greeting = greetingIn(client, request);
  if (typeof greeting === "string") return client.replyError(greeting);
  const { user, passwordIndex } = greeting;
  const needsNoLogin = user === null || access.isOpenTo(user);
  if (user !== null && needsNoLogin && user !== ANYBODY.name) return client.replyError(WRONG_PASSWORD);
  if (needsNoLogin) {
    if (client.login.isUnauthenticated) return client.replyError(HELLO_FIRST);
    greet(client, greeting);
    return reply(client, helloReply(client));
  }
  // The reply uses the requested version; an error is the same in both.
  const before = session.version;
  session.version = greeting.version;
  const answer = replyLater(client);
  session.version = before;
  run(logIn(client, user, request.copy(passwordIndex)), (problem) => {
    if (problem === null) greet(client, greeting);
    answer(problem, helloReply(client));
  });
}

/** The request, or its error. */
function greetingIn(client: ConnectedClient, request: RequestArguments): Greeting | string {
  const greeting: Greeting = { version: client.session.version, name: null, user: null, passwordIndex: 0 };
  if (request.count > 1) {
    const asked = request.integer(1);
    if (asked === null) return "ERR Protocol version is not an integer or out of range";
    if (asked !== 2n && asked !== 3n) return "NOPROTO unsupported protocol version";
    greeting.version = asked === 3n ? 3 : 2;
  }
  for (let i = 2; i < request.count; ) {
    const option = request.word(i);
    if (option === "auth" && i + 2 < request.count) {
      greeting.user = request.text(i + 1);
      greeting.passwordIndex = i + 2;
      i += 3;
    } else if (option === "setname" && i + 1 < request.count) {
      greeting.name = request.text(i + 1);
      i += 2;
    } else return `ERR Syntax error in HELLO option '${request.text(i)}'`;
  }
  return (greeting.name === null ? null : nameProblem(greeting.name)) ?? greeting;
}

function greet({ session }: ConnectedClient, { version, name }: Greeting): void {
  session.version = version;
  if (name !== null) session.name = name;
}

function helloReply({ id, session, isClusterClient, coordinator }: ConnectedClient): ReplyMap {
  const proto = session.version;
  const mode = isClusterClient ? "cluster" : "standalone";
  const role = coordinator.exclusion.reason === null ? "master" : "replica";
  return { server: "redis", version: REDIS_VERSION, proto, id, mode, role, modules: MODULES };
}

/**
 * Redis clients repeat the login on every new connection, but not USE. So a user can have a bucket in which its
 * connections start. If that bucket is dropped, commands are refused until the connection selects another one.
 */
function startInBucketOf(client: ConnectedClient, user: string): void {
  const bucket = client.port.access.content.users.get(user)?.bucket;
  if (bucket !== undefined) client.useBucket(client.coordinator.buckets.ref(bucket));
}

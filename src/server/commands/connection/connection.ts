/** Commands about the connection itself: greetings, PING, ECHO, QUIT. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN, NO_LOGIN } from "../../command-api/command-rights.ts";
import { type ConnectedClient, setLevels } from "../../command-api/command-client.ts";
import { command, type CommandEntry } from "../../command-api/command-table.ts";
import { timeTexts } from "../../port/micro-clock.ts";
import { BUCKET_LEVELS, FIRST_BUCKET, LINEARIZABLE } from "../../port/session.ts";
import { wrongArity } from "../../command-api/texts.ts";
import { reply, status } from "../../command-api/replies.ts";

/** The version of Redis that clients see, because some choose features by it. */
export const REDIS_VERSION = "7.4.0";
/** Libraries look for these names before they use FT.* and JSON.*. The versions are those of Redis Stack 7.4. */
export const MODULES = [
  { name: "search", ver: 21_000, path: "", args: [] },
  { name: "ReJSON", ver: 20_800, path: "", args: [] },
];
const PONG = status("PONG");

// biome-ignore format: a table
export const CONNECTION_COMMANDS: readonly CommandEntry[] = [
  command("ping [<message>]", -1, "PONG, or the argument", ping,
    { rights: LOGIN, flags: "fast @connection", afterBegin: true, whileSubscribed: true, docs: "connection 1.0.0 O(1)",
      tips: "request_policy:all_shards response_policy:all_succeeded", hasNoSecrets: true, order: "local" }),
  command("echo <message>", 2, "The argument", (client, request) => reply(client, request.view(1)),
    { rights: LOGIN, flags: "loading stale fast @connection", afterBegin: true, docs: "connection 1.0.0 O(1)",
      hasNoSecrets: true, order: "local" }),
  command("quit", -1, "Closes the connection",
    (client) => {
      client.replyOk();
      client.finish();
    },
    { rights: NO_LOGIN, flags: "noscript loading stale fast no_auth allow_busy @connection", immediate: true,
      afterBegin: true, whileSubscribed: true, docs: "connection 1.0.0 O(1)" }),
  command("reset", 1, "The connection as if it were new", reset,
    { rights: NO_LOGIN, flags: "noscript loading stale fast no_auth allow_busy @connection", immediate: true,
      afterBegin: true, whileSubscribed: true, docs: "connection 6.2.0 O(1)" }),
  command("time", 1, "The wall clock of this node", time,
    { rights: LOGIN, flags: "loading stale fast", afterBegin: true, docs: "server 2.6.0 O(1)",
      tips: "nondeterministic_output" }),
  command("post", -1, "Closes the connection of an HTTP client", (client) => client.finish(),
    { rights: NO_LOGIN, flags: "loading stale", hidden: true }),
  command("host:", -1, "Closes the connection of an HTTP client", (client) => client.finish(),
    { rights: NO_LOGIN, flags: "loading stale", hidden: true }),
];

function ping(client: ConnectedClient, request: RequestArguments): void {
  if (request.count > 2) return client.replyError(wrongArity("ping"));
  if (client.isSubscribed && client.session.version === 2) {
    return reply(client, ["pong", request.count === 1 ? "" : request.view(1)]);
  }
  reply(client, request.count === 1 ? PONG : request.view(1));
}

function reset(client: ConnectedClient): void {
  const { session } = client;
  session.bucket = client.coordinator.buckets.ref(FIRST_BUCKET);
  session.version = 2;
  session.name = "";
  session.switches = {};
  // CLIENT REPLY SKIP also applies to this answer.
  if (session.replies !== "skip") session.replies = "on";
  client.transactions.drop();
  client.subscriptions?.clear();
  client.port.messaging.monitors.clients.delete(client);
  client.setTracker(null);
  client.login.logOut();
  client.setReadMode(LINEARIZABLE);
  setLevels(client, BUCKET_LEVELS);
  reply(client, status("RESET"));
}

function time(client: ConnectedClient): void {
  reply(client, timeTexts(client.port.scripts.nextTime() ?? 1000 * client.coordinator.wallMs()));
}

/** Commands about the connection itself: greetings, PING, ECHO, QUIT. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { type CommandEntry, controlCommand, sessionCommand } from "../../command/command-table.ts";
import { FIRST_BUCKET, LINEARIZABLE } from "../../port/session.ts";
import { wrongArity } from "../../command/texts.ts";
import { reply, status } from "../../command/replies.ts";

/** The version of Redis that clients see, because some choose features by it. */
export const REDIS_VERSION = "7.0.15";
const PONG = status("PONG");

export const CONNECTION_COMMANDS: readonly CommandEntry[] = [
  sessionCommand("ping", -1, "PONG, or the argument", ping),
  sessionCommand("echo", 2, "The argument", (client, request) => reply(client, request.view(1))),
  controlCommand("quit", -1, "Closes the connection", (client) => {
    client.replyOk();
    client.finish();
  }),
  controlCommand("reset", 1, "The connection as if it were new", reset),
  sessionCommand("time", 1, "The wall clock of this node", time),
  sessionCommand("post", -1, "Closes the connection of an HTTP client", (client) => client.finish()),
  sessionCommand("host:", -1, "Closes the connection of an HTTP client", (client) => client.finish()),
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
  // CLIENT REPLY SKIP also applies to this answer.
  if (session.replies !== "skip") session.replies = "on";
  client.transactions.drop();
  client.subscriptions?.clear();
  client.setTracker(null);
  client.login.logOut();
  client.setReadMode(LINEARIZABLE);
  reply(client, status("RESET"));
}

function time(client: ConnectedClient): void {
  const nowMs = client.coordinator.wallMs();
  reply(client, [String(Math.floor(nowMs / 1000)), String((nowMs % 1000) * 1000)]);
}

/**
 * The credentials of the command line for servers with users. They come from the environment, because other users of
 * the machine can read a process's arguments.
 *
 *   ENVELOPEDB_TOKEN                      a token, or
 *   ENVELOPEDB_PASSWORD, ENVELOPEDB_USER  a password and its user (default: "default")
 */
import type { Login, Target } from "../client/target.ts";
import type { ConnectOptions } from "../client/settings.ts";
import { pemOptions } from "./resp/connection.ts";

/** Null without a login. */
export function loginFromEnvironment(environment: Readonly<Record<string, string | undefined>>): Login | null {
  const token = environment["ENVELOPEDB_TOKEN"];
  if (token !== undefined && token !== "") return { user: "token", password: token };
  const password = environment["ENVELOPEDB_PASSWORD"];
  if (password === undefined || password === "") return null;
  return { user: environment["ENVELOPEDB_USER"] ?? "default", password };
}

/** The options with which the client library reaches the targets. */
export function connectOptions(targets: readonly Target[]): ConnectOptions {
  const { login, tls } = targets[0]!;
  return {
    nodes: targets.map(({ address }) => address),
    ...(login?.user === "token" ? { token: login.password } : login),
    ...(tls === null ? {} : { tls: pemOptions(tls) }),
  };
}

/** The header for HTTP. */
export function authorizationOf(login: Login | null): Record<string, string> {
  if (login === null) return {};
  const { user, password } = login;
  if (user === "token") return { authorization: `Bearer ${password}` };
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}

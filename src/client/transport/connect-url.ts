/**
 * Parses `envelopedb://user:password@host:9001,host2:9001/?option=value`. No error quotes any part of the URL, because
 * in a malformed one any part may be the password.
 */
import { isAddress } from "../../core/address.ts";
import { InvalidArgumentError } from "../errors.ts";
import { type ConnectOptions, DEFAULTS } from "../settings.ts";

const DEFAULT_PORT = 9001;
const URL_PARTS = /^envelopedb(s?):\/\/(?:([^/?#]*)@)?([^/?#@]*)(\/[^?#@]*)?(?:\?([^#@]*))?$/i;

/** `more` adds to the options of the URL and overrides them, but it cannot turn TLS off. */
export function optionsOfUrl(url: string, more: Partial<ConnectOptions>): ConnectOptions {
  const match = URL_PARTS.exec(url.trim());
  if (match === null) {
    const isOurs = /^\s*envelopedbs?:\/\//i.test(url);
    throw invalid(
      isOurs ? "must have /, ?, # and @ in its values percent-encoded" : "begins with envelopedb:// or envelopedbs://",
    );
  }
  const [, secure, login, hosts = "", path = "/", query = ""] = match;
  if (path !== "/") throw invalid("has no path; choose the bucket with db.bucket(name)");
  const options = { nodes: hosts.split(",").map(addressOf), ...loginOf(login), ...queryOptions(query), ...more };
  return secure === "" ? options : { ...options, tls: more.tls ?? {} };
}

function addressOf(host: string, place: number): string {
  const address = /:\d+$/.test(host) ? host.trim() : `${host.trim()}:${DEFAULT_PORT}`;
  if (isAddress(address)) return address;
  throw invalid(`needs host, host:port or [IPv6]:port as its node number ${place + 1}`);
}

/** As on the command line, the password of the user "token" is a token. */
function loginOf(login: string | undefined): Partial<ConnectOptions> {
  if (login === undefined) return {};
  const [user = "", ...rest] = login.split(":").map(decoded);
  const password = rest.join(":");
  if (rest.length === 0) return { user };
  return user === "token" ? { token: password } : { user: user || "default", password };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    if (!(cause instanceof URIError)) throw cause;
    throw invalid("has an invalid percent-encoding; write % as %25");
  }
}

/** The query takes the options that have a default, each in the type of that default. */
function queryOptions(query: string): Partial<ConnectOptions> {
  const options: Record<string, unknown> = {};
  for (const [name, value] of new URLSearchParams(query)) {
    if (!Object.hasOwn(DEFAULTS, name)) throw invalid(`takes only the options ${Object.keys(DEFAULTS).join(", ")}`);
    const type = typeof DEFAULTS[name as keyof typeof DEFAULTS];
    if (type === "boolean" && value !== "true" && value !== "false") throw invalid(`needs true or false for ${name}`);
    options[name] = type === "boolean" ? value === "true" : type === "number" ? Number(value || Number.NaN) : value;
  }
  return options;
}

function invalid(problem: string): InvalidArgumentError {
  return new InvalidArgumentError(`the URL of a database ${problem}`);
}

/**
 * Keeps web pages away from the data, with or without users. A page of another site is known by `Origin`. A page whose
 * own name was pointed at this node (DNS rebinding) is known by `Host`. The setting `httpCorsOrigins` admits other
 * sites.
 */
import { badRequest, HttpError, HttpReply, type ReplyHeaders } from "../http-reply.ts";
import type { HttpSettings } from "../http-node.ts";

const AUTHORITY = /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+?)\.?(?::\d{1,5})?$/;
/** No name server decides where these lead. */
const FIXED_HOST = /^(?:\[.*\]|\d+\.\d+\.\d+\.\d+|(?:.+\.)?localhost)$/;

export const PREFLIGHT = new HttpReply(204, {
  "access-control-allow-methods": "GET, HEAD, POST, PUT, PATCH, DELETE",
  "access-control-allow-headers": "authorization, content-type, if-match, if-none-match, last-event-id, *",
  "access-control-max-age": "600",
});

/** Under TLS any name passes, because the browser has checked it against the certificate. */
export function checkHost(authority: string, { hosts, hasTls }: HttpSettings, isOpen: boolean): void {
  const host = AUTHORITY.exec(authority.toLowerCase())?.[1];
  if (host === undefined) throw badRequest("the header Host is not a host with an optional port");
  if (hasTls || FIXED_HOST.test(host) || hosts.includes(host) || (!isOpen && hosts.includes("*"))) return;
  if (hosts.some((pattern) => pattern.startsWith("*.") && host.endsWith(pattern.slice(1)))) return;
  throw new HttpError(403, "FORBIDDEN", `this node is not known as ${host}: add the name to the setting httpHosts`);
}

/** Whether the request is not from a page of another site. A proxy in front of the node may have added TLS. */
export function isOwnOrigin(origin: string | undefined, authority: string, { hasTls }: HttpSettings): boolean {
  const own = authority.toLowerCase();
  return origin === undefined || origin === `https://${own}` || (!hasTls && origin === `http://${own}`);
}

/** The headers that let a page of another site read replies; null if it is not admitted. Cookies are never shared. */
export function corsHeaders(origin: string, { corsOrigins }: HttpSettings, isOpen: boolean): ReplyHeaders | null {
  if (!corsOrigins.includes(origin) && (isOpen || !corsOrigins.includes("*"))) return null;
  return { "access-control-allow-origin": origin, "access-control-expose-headers": "etag, *", vary: "origin" };
}

/** Login by cookie, for pages that the node serves. */
import { z } from "zod";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { TOKEN_USER } from "../../access/access.ts";
import type { ConnectionLogin } from "../../access/connection-login.ts";
import { givenRoles } from "../../access/roles.ts";
import type { CookieSession } from "../login/cookie-sessions.ts";
import { logIn } from "../login/header-logins.ts";
import type { HttpNode } from "../http-node.ts";
import { badRequest, HttpReply, jsonReply } from "../http-reply.ts";
import { GRANT, grantJson } from "../json-values.ts";
import { type Route, route } from "../route.ts";

const SESSION = z
  .object({
    loginRequired: z.boolean().describe("False on a node without users."),
    user: z.string().nullable(),
    roles: z.array(z.string()),
    grants: z.array(GRANT).describe("Including those of the roles."),
    limits: z.array(GRANT).nullable().describe("Of the token, if it allows less than its user may do."),
    clientTls: z.enum(["off", "on", "required"]).describe("The setting tlsClient of this node."),
    csrfToken: z.string().nullable().describe("Every change with the cookie needs it as the header X-CSRF-Token."),
  })
  .meta({ id: "Session" });

export const SESSION_ROUTES: readonly Route[] = [
  route("getSession", "GET /v1/session", {
    summary: "The user of this request, and the user's rights",
    access: "public",
    reply: SESSION,
    handle: ({ caller, node }) => sessionJson(node, caller.login, caller.session),
  }),
  route("logIn", "POST /v1/session", {
    summary: "Logs in with user and password, or with a token, and sets a cookie for this node",
    access: "public",
    body: z.strictObject({ user: z.string(), password: z.string(), token: z.string() }).partial(),
    reply: SESSION,
    handle: async ({ body: { user, password, token }, headers, caller, node, sessions }) => {
      const [name, secret] = token === undefined ? [user, password] : [TOKEN_USER, token];
      if (name === undefined || secret === undefined || (token !== undefined && (user ?? password) !== undefined)) {
        throw badRequest("give user and password, or token");
      }
      const { access } = node.port;
      const identity = await logIn(access, name, utf8(secret), caller.exchange.connection.remoteAddress);
      const replaced = sessions.find(headers.cookie);
      if (replaced !== null) sessions.close(replaced);
      const session = identity === null ? null : sessions.open(identity);
      caller.login.assume(identity);
      const cookie = { "set-cookie": sessions.cookie(session, headers.origin) };
      return jsonReply(200, sessionJson(node, caller.login, session), cookie);
    },
  }),
  route("logOut", "DELETE /v1/session", {
    summary: "Ends the session of the cookie",
    access: "login",
    handle: ({ caller, headers, sessions }) => {
      if (caller.session !== null) sessions.close(caller.session);
      return new HttpReply(204, { "set-cookie": sessions.cookie(null, headers.origin) });
    },
  }),
];

function sessionJson(node: HttpNode, login: ConnectionLogin, session: CookieSession | null): z.infer<typeof SESSION> {
  const { access } = node.port;
  const { name, grants, isLoggedIn } = login.principal;
  const record = access.content.users.get(name);
  return {
    loginRequired: !access.isOpen,
    user: isLoggedIn ? name : null,
    roles: record === undefined ? [] : [...givenRoles(record)],
    grants: grants.map(grantJson),
    limits: login.limits?.map(grantJson) ?? null,
    clientTls: node.settings.clientTls,
    csrfToken: session?.csrfToken ?? null,
  };
}

/** Users, roles and tokens. Each route runs a command of USER, ROLE or TOKEN, which checks the rights and writes the audit log. */
import { z } from "zod";
import type { Access } from "../../access/access.ts";
import { BUILT_IN_ROLES, givenRoles } from "../../access/roles.ts";
import { TOKEN_SECONDS_MAX } from "../../access/tokens.ts";
import { HttpError } from "../http-error.ts";
import { GRANT, grantJson, grantWords } from "../json-grants.ts";
import { type Route, route } from "../route.ts";

const USER_FIELDS = z.strictObject({
  enabled: z.boolean(),
  roles: z.array(z.string().regex(/^[^,]+$/)),
  grants: z.array(GRANT),
  rate: z.int().min(0).describe("Requests a second; 0: the node's setting."),
  bucket: z.string().nullable().describe("Where the user's Redis connections start."),
});
const USER = z.object({ name: z.string(), ...USER_FIELDS.shape }).meta({ id: "User" });
const USER_CHANGES = USER_FIELDS.extend({
  password: z.string(),
  keepOldPassword: z.boolean().describe("True: the old password stays valid beside the new one. False ends that."),
  revokeTokens: z.boolean(),
}).partial();
const ROLE = z.object({ name: z.string(), builtIn: z.boolean(), grants: z.array(GRANT) }).meta({ id: "Role" });
const SOME_GRANTS = z.array(GRANT).min(1);

const USERS: readonly Route[] = [
  route({
    id: "listUsers",
    method: "GET",
    path: "/v1/users",
    summary: "All users",
    access: "login",
    reply: z.object({ users: z.array(USER) }),
    handle: async ({ caller, node: { port } }) => {
      await caller.command("USER", "LIST");
      return { users: [...port.access.content.users.keys()].sort().map((name) => userJson(port.access, name)) };
    },
  }),
  route({
    id: "createUser",
    method: "POST",
    path: "/v1/users",
    summary: "Adds a user",
    access: "login",
    body: USER_FIELDS.partial().extend({ name: z.string(), password: z.string() }),
    status: 201,
    reply: z.object({ name: z.string() }),
    handle: async ({ body, caller }) => {
      await caller.command("USER", "ADD", body.name, ...userWords(body));
      return { name: body.name };
    },
  }),
  route({
    id: "getUser",
    method: "GET",
    path: "/v1/users/{name}",
    summary: "One user",
    access: "login",
    reply: USER,
    handle: async ({ params, caller, node }) => {
      await caller.command("USER", "INFO", params.name);
      return userJson(node.port.access, params.name);
    },
  }),
  route({
    id: "changeUser",
    method: "PATCH",
    path: "/v1/users/{name}",
    summary: "Replaces the given fields of a user",
    access: "login",
    body: USER_CHANGES,
    handle: async ({ params, body, caller }) => {
      await caller.command("USER", "SET", params.name, ...userWords(body));
    },
  }),
  route({
    id: "deleteUser",
    method: "DELETE",
    path: "/v1/users/{name}",
    summary: "Removes a user",
    access: "login",
    handle: async ({ params, caller }) => {
      await caller.command("USER", "DEL", params.name);
    },
  }),
  route({
    id: "unlockUser",
    method: "POST",
    path: "/v1/users/{name}/unlock",
    summary: "Forgets the failed logins of a user",
    access: "login",
    handle: async ({ params, caller }) => {
      await caller.command("USER", "UNLOCK", params.name);
    },
  }),
  route({
    id: "changeOwnPassword",
    method: "PUT",
    path: "/v1/session/password",
    summary: "Changes the caller's own password",
    access: "login",
    body: z.strictObject({ oldPassword: z.string(), password: z.string() }),
    handle: async ({ body, caller }) => {
      await caller.command("USER", "PASSWORD", body.oldPassword, body.password);
    },
  }),
];

const ROLES: readonly Route[] = [
  route({
    id: "listRoles",
    method: "GET",
    path: "/v1/roles",
    summary: "All roles",
    access: "login",
    reply: z.object({ roles: z.array(ROLE) }),
    handle: async ({ caller, node: { port } }) => {
      await caller.command("ROLE", "LIST");
      const names = [...BUILT_IN_ROLES.keys(), ...port.access.content.roles.keys()];
      return { roles: names.sort().map((name) => roleJson(port.access, name)) };
    },
  }),
  route({
    id: "createRole",
    method: "POST",
    path: "/v1/roles",
    summary: "Adds a role",
    access: "login",
    body: z.strictObject({ name: z.string(), grants: SOME_GRANTS }),
    status: 201,
    reply: z.object({ name: z.string() }),
    handle: async ({ body, caller }) => {
      await caller.command("ROLE", "ADD", body.name, ...grantWords(body.grants));
      return { name: body.name };
    },
  }),
  route({
    id: "getRole",
    method: "GET",
    path: "/v1/roles/{name}",
    summary: "One role",
    access: "login",
    reply: ROLE,
    handle: async ({ params, caller, node }) => {
      await caller.command("ROLE", "INFO", params.name);
      return roleJson(node.port.access, params.name);
    },
  }),
  route({
    id: "changeRole",
    method: "PUT",
    path: "/v1/roles/{name}",
    summary: "Replaces the grants of a role",
    access: "login",
    body: z.strictObject({ grants: SOME_GRANTS }),
    handle: async ({ params, body, caller }) => {
      await caller.command("ROLE", "SET", params.name, ...grantWords(body.grants));
    },
  }),
  route({
    id: "deleteRole",
    method: "DELETE",
    path: "/v1/roles/{name}",
    summary: "Removes a role",
    access: "login",
    query: { force: z.boolean().default(false).describe("Takes the role from the users who have it.") },
    handle: async ({ params, query, caller }) => {
      await caller.command("ROLE", "DEL", params.name, ...(query.force ? ["FORCE"] : []));
    },
  }),
];

const TOKENS: readonly Route[] = [
  route({
    id: "listTokens",
    method: "GET",
    path: "/v1/tokens",
    summary: "Signing keys and revocations; issued tokens are not stored",
    access: "login",
    reply: z.object({ keys: z.array(z.object({ id: z.string(), signs: z.boolean() })), revoked: z.array(z.string()) }),
    handle: async ({ caller }) => {
      const { keys, revoked } = (await caller.command("TOKEN", "LIST")) as { keys: string[]; revoked: string[] };
      return { keys: keys.map((key) => ({ id: key.split(" ")[0]!, signs: key.endsWith(" signs") })), revoked };
    },
  }),
  route({
    id: "issueToken",
    method: "POST",
    path: "/v1/tokens",
    summary: "Issues a token for a user",
    access: "login",
    body: z.strictObject({
      user: z.string(),
      seconds: z.int().min(1).max(TOKEN_SECONDS_MAX),
      grants: SOME_GRANTS.optional().describe("The token allows no more than these."),
    }),
    status: 201,
    reply: z.object({ id: z.string(), token: z.string(), expiresAtMs: z.int() }),
    handle: async ({ body, caller }) => {
      const issued = await caller.command(
        "TOKEN",
        "ISSUE",
        body.user,
        String(body.seconds),
        ...grantWords(body.grants),
      );
      const { id, token, expires } = issued as { id: string; token: string; expires: number };
      return { id, token, expiresAtMs: expires * 1_000 };
    },
  }),
  route({
    id: "revokeToken",
    method: "DELETE",
    path: "/v1/tokens/{id}",
    summary: "Revokes a token",
    access: "login",
    handle: async ({ params, caller }) => {
      await caller.command("TOKEN", "REVOKE", params.id);
    },
  }),
  route({
    id: "revokeUserTokens",
    method: "DELETE",
    path: "/v1/users/{name}/tokens",
    summary: "Ends all tokens and cookie sessions of a user",
    access: "login",
    handle: async ({ params, caller }) => {
      await caller.command("TOKEN", "REVOKE", "USER", params.name);
    },
  }),
  route({
    id: "rotateTokenKey",
    method: "POST",
    path: "/v1/token-keys",
    summary: "Signs tokens with a new key",
    access: "login",
    body: z.strictObject({ now: z.boolean().optional().describe("Ends the tokens of all older keys.") }),
    handle: async ({ body, caller }) => {
      await caller.command("TOKEN", "ROTATE", ...(body.now === true ? ["NOW"] : []));
    },
  }),
];

export const USER_ROUTES: readonly Route[] = [...USERS, ...ROLES, ...TOKENS];

function userWords(changes: z.infer<typeof USER_CHANGES>): (string | Uint8Array)[] {
  const { password, keepOldPassword, revokeTokens, enabled, roles, grants, rate, bucket } = changes;
  const words = grantWords(grants);
  if (grants?.length === 0) words.push("NOGRANTS");
  if (password !== undefined) words.push("PASSWORD", password);
  if (keepOldPassword !== undefined) words.push(keepOldPassword ? "KEEPOLD" : "DROPOLD");
  if (revokeTokens === true) words.push("REVOKETOKENS");
  if (enabled !== undefined) words.push(enabled ? "ENABLED" : "DISABLED");
  if (roles !== undefined) words.push("ROLES", roles.join(",") || "none");
  if (rate !== undefined) words.push("RATE", String(rate));
  if (bucket !== undefined) words.push(...(bucket === null ? ["NOBUCKET"] : ["BUCKET", bucket]));
  return words;
}

/** From the catalog, because the commands show grants as text, which loses the bytes of prefixes. */
function userJson({ content }: Access, name: string): z.infer<typeof USER> {
  const user = content.users.get(name);
  if (user === undefined) throw new HttpError(404, "INVALID_ARGUMENT", "there is no such user");
  const { enabled, grants, rate = 0, bucket = null } = user;
  return { name, enabled, roles: [...givenRoles(user)], grants: grants.map(grantJson), rate, bucket };
}

function roleJson({ content }: Access, name: string): z.infer<typeof ROLE> {
  const grants = BUILT_IN_ROLES.get(name) ?? content.roles.get(name)?.grants;
  if (grants === undefined) throw new HttpError(404, "INVALID_ARGUMENT", "there is no such role");
  return { name, builtIn: BUILT_IN_ROLES.has(name), grants: grants.map(grantJson) };
}

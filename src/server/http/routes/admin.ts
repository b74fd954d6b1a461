/** Users, roles, tokens and backups. The functions of server/admin/ check the rights and write the audit log. */
import { z } from "zod";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { TOKEN_SECONDS_MAX } from "../../access/tokens.ts";
import {
  NO_OPTIONS,
  parseRoles,
  takeBucket,
  takePassword,
  takeRate,
  type UserOptions,
} from "../../access/user-options.ts";
import type { Parsed } from "../../admin/actor.ts";
import { listBackups, runSchema } from "../../admin/backups.ts";
import { addRole, changeRole, describeRole, listRoles, type RoleInfo, removeRole } from "../../admin/roles.ts";
import { issueToken, listTokens, revokeToken, revokeUserTokens, rotateTokenKey } from "../../admin/tokens.ts";
import {
  addUser,
  changeOwnPassword,
  changeUser,
  describeUser,
  listUsers,
  removeUser,
  type UserInfo,
  unlockUser,
} from "../../admin/users.ts";
import { accessOf } from "../calls/gate.ts";
import { GRANT, grantFrom, grantJson } from "../json-values.ts";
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

export const ADMIN_ROUTES: readonly Route[] = [
  route("listUsers", "GET /v1/users", {
    summary: "All users",
    access: "login",
    reply: z.object({ users: z.array(USER) }),
    handle: async ({ caller }) => ({ users: (await caller.admin(listUsers)).map(userJson) }),
  }),
  route("createUser", "POST /v1/users", {
    summary: "Adds a user",
    access: "login",
    body: USER_FIELDS.partial().extend({ name: z.string(), password: z.string() }),
    status: 201,
    reply: z.object({ name: z.string() }),
    handle: async ({ body, caller }) => {
      await caller.admin(addUser, body.name, userOptions(body));
      return { name: body.name };
    },
  }),
  route("getUser", "GET /v1/users/{name}", {
    summary: "One user",
    access: "login",
    reply: USER,
    handle: async ({ params, caller }) => userJson(await caller.admin(describeUser, params.name)),
  }),
  route("changeUser", "PATCH /v1/users/{name}", {
    summary: "Replaces the given fields of a user",
    access: "login",
    body: USER_CHANGES,
    handle: ({ params, body, caller }) => caller.admin(changeUser, params.name, userOptions(body)),
  }),
  route("deleteUser", "DELETE /v1/users/{name}", {
    summary: "Removes a user",
    access: "login",
    handle: ({ params, caller }) => caller.admin(removeUser, params.name),
  }),
  route("unlockUser", "POST /v1/users/{name}/unlock", {
    summary: "Forgets the failed logins of a user",
    access: "login",
    handle: ({ params, caller }) => caller.admin(unlockUser, params.name),
  }),
  route("changeOwnPassword", "PUT /v1/session/password", {
    summary: "Changes the caller's own password",
    access: "login",
    body: z.strictObject({ oldPassword: z.string(), password: z.string() }),
    handle: ({ body: { oldPassword, password }, caller }) =>
      caller.admin(changeOwnPassword, utf8(oldPassword), userOptions({ password })),
  }),
  route("listRoles", "GET /v1/roles", {
    summary: "All roles",
    access: "login",
    reply: z.object({ roles: z.array(ROLE) }),
    handle: async ({ caller }) => ({ roles: (await caller.admin(listRoles)).map(roleJson) }),
  }),
  route("createRole", "POST /v1/roles", {
    summary: "Adds a role",
    access: "login",
    body: z.strictObject({ name: z.string(), grants: SOME_GRANTS }),
    status: 201,
    reply: z.object({ name: z.string() }),
    handle: async ({ body, caller }) => {
      await caller.admin(addRole, body.name, body.grants.map(grantFrom));
      return { name: body.name };
    },
  }),
  route("getRole", "GET /v1/roles/{name}", {
    summary: "One role",
    access: "login",
    reply: ROLE,
    handle: async ({ params, caller }) => roleJson(await caller.admin(describeRole, params.name)),
  }),
  route("changeRole", "PUT /v1/roles/{name}", {
    summary: "Replaces the grants of a role",
    access: "login",
    body: z.strictObject({ grants: SOME_GRANTS }),
    handle: ({ params, body, caller }) => caller.admin(changeRole, params.name, body.grants.map(grantFrom)),
  }),
  route("deleteRole", "DELETE /v1/roles/{name}", {
    summary: "Removes a role",
    access: "login",
    query: { force: z.boolean().default(false).describe("Takes the role from the users who have it.") },
    handle: ({ params, query, caller }) => caller.admin(removeRole, params.name, query.force),
  }),
  route("listTokens", "GET /v1/tokens", {
    summary: "Signing keys and revocations; issued tokens are not stored",
    access: "login",
    reply: z.object({ keys: z.array(z.object({ id: z.string(), signs: z.boolean() })), revoked: z.array(z.string()) }),
    handle: ({ caller }) => caller.admin(listTokens),
  }),
  route("issueToken", "POST /v1/tokens", {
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
      const limits = body.grants?.map(grantFrom) ?? null;
      const { id, token, expires } = await caller.admin(issueToken, body.user, body.seconds, limits);
      return { id, token, expiresAtMs: expires * 1_000 };
    },
  }),
  route("revokeToken", "DELETE /v1/tokens/{id}", {
    summary: "Revokes a token",
    access: "login",
    handle: ({ params, caller }) => caller.admin(revokeToken, params.id),
  }),
  route("revokeUserTokens", "DELETE /v1/users/{name}/tokens", {
    summary: "Ends all tokens and cookie sessions of a user",
    access: "login",
    handle: ({ params, caller }) => caller.admin(revokeUserTokens, params.name),
  }),
  route("rotateTokenKey", "POST /v1/token-keys", {
    summary: "Signs tokens with a new key",
    access: "login",
    body: z.strictObject({ now: z.boolean().optional().describe("Ends the tokens of all older keys.") }),
    handle: ({ body, caller }) => caller.admin(rotateTokenKey, body.now === true),
  }),
  route("listBackups", "GET /v1/backups", {
    summary: "The latest runs of backup, archive and restore, newest first",
    access: accessOf("backup|runs"),
    reply: z.object({ runs: z.array(runSchema()) }),
    handle: async ({ caller }) => ({ runs: await caller.admin(listBackups) }),
  }),
];

function userOptions(changes: z.infer<typeof USER_CHANGES>): Parsed<UserOptions> {
  const { password, keepOldPassword, revokeTokens, enabled, roles, grants, rate, bucket } = changes;
  const options: UserOptions = { ...NO_OPTIONS, revokesTokens: revokeTokens === true };
  if (grants !== undefined) options.grants = grants.map(grantFrom);
  if (keepOldPassword !== undefined) options.formerPassword = keepOldPassword ? "keep" : "drop";
  if (enabled !== undefined) options.enabled = enabled;
  if (roles !== undefined) options.roles = parseRoles(roles.join(",") || "none");
  if (bucket === null) options.bucket = "";
  return (
    (password === undefined ? null : takePassword(utf8(password), options)) ??
    (rate === undefined ? null : takeRate(rate, options)) ??
    (typeof bucket === "string" ? takeBucket(utf8(bucket), options) : null) ??
    options
  );
}

function userJson({ name, enabled, roles, grants, rate, bucket }: UserInfo): z.infer<typeof USER> {
  return { name, enabled, roles: [...roles], grants: grants.map(grantJson), rate, bucket: bucket ?? null };
}

function roleJson(role: RoleInfo): z.infer<typeof ROLE> {
  return { ...role, grants: role.grants.map(grantJson) };
}

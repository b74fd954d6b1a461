/**
 * Restores the users and roles of a backup, with their password hashes. It is one request, because the first user ends
 * the rights of a connection without a login. After every step some user can manage users, so an interrupted restore
 * can be repeated. Main thread only.
 */
import { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { decodeRows } from "../../core/reports/backup-row-format.ts";
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument, caught } from "../../core/errors.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { AccessRecord } from "../../record/system/access-format.ts";
import type { Access } from "../access/access.ts";
import { BUILT_IN_ROLES, LEAVES_DEFAULT_OPEN } from "../access/roles.ts";
import { hasUserManager, isManageable, NO_MANAGER } from "./access-entries.ts";
import { act, perform } from "./actor.ts";
import type { LoginActor } from "./login-actor.ts";

type Step = readonly [kind: "users" | "roles", name: string, record: AccessRecord];

/** Returns the keys of the entries that were written. Existing entries stay unless `replaces`. */
export function restoreUsers(actor: LoginActor, rows: Uint8Array, replaces: boolean): Waiting<string[]> {
  const { access } = actor;
  return perform(actor, act("backup|users", replaces ? "REPLACE" : "KEEP"), function* () {
    const saved = decodeSaved(rows);
    if (saved === null) throw invalidArgument("these are no users and roles of a backup");
    yield* access.admin.refresh();
    const steps = plan(access, saved, replaces);
    if (steps === null) throw NO_MANAGER;
    for (const [kind, name, record] of steps)
      yield* access.admin.change(kind, name, access.content[kind].get(name)?.revision ?? 0, record);
    return [...new Set(steps.map(([kind, name]) => `${kind === "users" ? "user" : "role"}/${name}`))];
  });
}

function decodeSaved(rows: Uint8Array): AccessContent | null {
  const saved = new AccessContent();
  const failure = caught(() => {
    for (const { key, value } of decodeRows(rows, "the request")) saved.set(text(key), value);
  });
  if (failure instanceof EnvelopeError) return null;
  return [...BUILT_IN_ROLES.keys(), LEAVES_DEFAULT_OPEN].some((name) => saved.roles.has(name)) ? null : saved;
}

/** Null if no user could manage users afterwards. */
function plan(access: Access, saved: AccessContent, replaces: boolean): Step[] | null {
  const { content } = access;
  const users = [...saved.users].filter(([name]) => replaces || !content.users.has(name));
  const roles = [...saved.roles].filter(([name]) => replaces || !content.roles.has(name));
  const allUsers = new Map([...content.users, ...users]);
  const allRoles = new Map([...content.roles, ...roles]);
  if (!isManageable(access, allUsers, allRoles)) return null;
  const userSteps = users.map((user): Step => ["users", ...user]);
  const roleSteps = roles.map((role): Step => ["roles", ...role]);
  const manager = users.find((user) => hasUserManager(new Map([user]), allRoles));
  // The catalog takes no role before its first user.
  if (manager === undefined)
    return content.users.size === 0 ? [...userSteps, ...roleSteps] : [...roleSteps, ...userSteps];
  // Until the roles exist, the manager has its right from the built-in one.
  const [name, user] = manager;
  const interim = { ...user, roles: [...new Set([...user.roles, "cluster"])] };
  return [["users", name, interim], ...roleSteps, ...userSteps];
}

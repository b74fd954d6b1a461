/** Writes of users, roles and tokens to the catalog, and the rules that they share. Main thread only. */
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type AccessKind, type AccessRecord, Right, type UserRecord } from "../../record/system/access-format.ts";
import type { Access } from "../access/access.ts";
import { Principal } from "../access/principal.ts";
import { allGrants } from "../access/roles.ts";
import { NotFound } from "./actor.ts";
import { invalidArgument } from "../../core/errors.ts";

export const NO_USER = new NotFound("there is no such user");
export const INVALID_NAME = invalidArgument(
  "a name has 1 to 64 letters, digits, '.', '_', '@' or '-', and begins with a letter or digit",
);
export const NO_MANAGER = invalidArgument(
  "nobody would be left who may manage users: some enabled user needs the right cluster on every bucket (role cluster)",
);

/** Whether some enabled user may manage the others. */
export function hasUserManager(users: AccessContent["users"], roles: AccessContent["roles"]): boolean {
  for (const [name, user] of users) {
    const principal = new Principal(name, true, allGrants(user, roles), null);
    if (user.enabled && user.hash !== "" && principal.mayEverywhere(Right.cluster)) return true;
  }
  return false;
}

/** Replaces the entry that has this revision, or with revision 0 creates it. Any other revision is a CONFLICT. */
export function putEntry(
  access: Access,
  kind: AccessKind,
  name: string,
  revision: number,
  record: AccessRecord,
): Waiting {
  return access.admin.change(kind, name, revision, record);
}

/** Replaces a user, unless it has changed since `user` was read. */
export function putUserEntry(access: Access, name: string, user: UserRecord): Waiting {
  return putEntry(access, "users", name, user.revision, user);
}

export function removeEntry(access: Access, kind: AccessKind, name: string, revision: number): Waiting {
  return access.admin.remove(kind, name, revision);
}

/** Writes of users, roles and tokens to the catalog, and the rules that they share. Main thread only. */
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type Grant, Right, type UserRecord } from "../../record/system/access-format.ts";
import type { Access } from "../access/access.ts";
import { isBucketName } from "../access/bucket-name.ts";
import { Principal } from "../access/principal.ts";
import { allGrants } from "../access/roles.ts";
import { NotFound } from "./actor.ts";
import type { LoginActor } from "./login-actor.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { invalidArgument } from "../../core/errors.ts";
import { quoted } from "../../core/given-options.ts";
import { globMatches } from "../../core/text/glob.ts";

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

/** Whether a node with these users and roles would be open, or have a user who may manage the others. */
export function isManageable(access: Access, users: AccessContent["users"], roles = access.content.roles): boolean {
  return access.isOpenWith(users) || hasUserManager(users, roles);
}

/**
 * Throws INVALID_ARGUMENT for a grant whose bucket is a slip. A grant may precede its bucket, so an unknown name alone
 * is none. The buckets of the `held` grants pass, so that a program can write back what it has read.
 */
export function checkGrants({ coordinator }: LoginActor, grants: readonly Grant[], held: readonly Grant[] = []): void {
  for (const { bucket } of grants) {
    if (held.some((grant) => grant.bucket === bucket)) continue;
    const subject = `the bucket ${quoted(bucket)} of a grant`;
    if (!/[*?[\\]/.test(bucket) && !isBucketName(bucket)) throw invalidArgument(`${subject} is no valid name`);
    const isMatched = ({ name }: { name: string }): boolean => name === bucket || globMatches(utf8(bucket), utf8(name));
    if (bucket.trim() !== bucket && !coordinator.buckets.list().some(isMatched))
      throw invalidArgument(`${subject} begins or ends with a space; remove it, or create such a bucket first`);
  }
}

/** Throws NotFound. */
export function userNamed({ content }: Access, name: string): UserRecord {
  const user = content.users.get(name);
  if (user === undefined) throw new NotFound("there is no such user");
  return user;
}

/** Replaces a user, unless it has changed since `user` was read. */
export function putUserEntry(access: Access, name: string, user: UserRecord): Waiting {
  return access.admin.change("users", name, user.revision, user);
}

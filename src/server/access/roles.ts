/** The built-in roles, and the names of rights. */
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { ALL_RIGHTS, type Grant, Right, type RoleRecord, type UserRecord } from "../../record/system/access-format.ts";

const EVERY_KEY = { bucket: "*", prefix: new Uint8Array(0) };

/** They cannot be changed; all except the last are about buckets. */
export const BUILT_IN_ROLES: ReadonlyMap<string, readonly Grant[]> = new Map([
  ["reader", [{ ...EVERY_KEY, rights: Right.read }]],
  ["writer", [{ ...EVERY_KEY, rights: Right.read | Right.write }]],
  ["admin", [{ ...EVERY_KEY, rights: Right.read | Right.write | Right.admin }]],
  ["cluster", [{ ...EVERY_KEY, rights: Right.cluster }]],
]);

/**
 * Grants nothing. Users created by ACL SETUSER have it, if only this machine can reach the node. While every user has
 * it, `default` stays open there.
 */
export const LEAVES_DEFAULT_OPEN = "leaves-default-open";

/** Whether `default` stays open with these users. */
export function isDefaultLeftOpen({ users, roles }: Pick<AccessContent, "users" | "roles">): boolean {
  if (users.size === 0 || roles.has(LEAVES_DEFAULT_OPEN)) return false;
  for (const user of users.values()) if (!user.roles.includes(LEAVES_DEFAULT_OPEN)) return false;
  return true;
}

/** The roles that an operator has given to a user. */
export function givenRoles({ roles }: UserRecord): readonly string[] {
  return roles.filter((role) => role !== LEAVES_DEFAULT_OPEN);
}

/** "read,write" as bits; null if it contains another word. */
export function parseRights(text: string): number | null {
  if (text === "all") return ALL_RIGHTS;
  let rights = 0;
  for (const word of text.split(",")) {
    if (!Object.hasOwn(Right, word)) return null;
    rights |= Right[word as keyof typeof Right];
  }
  return rights;
}

export function rightsText(rights: number): string {
  const words = Object.entries(Right).filter(([, bit]) => (rights & bit) !== 0);
  return words.map(([word]) => word).join(",");
}

/** The user's own grants and those of the user's roles. */
export function allGrants(user: UserRecord, roles: ReadonlyMap<string, RoleRecord>): readonly Grant[] {
  return [...user.grants, ...user.roles.flatMap((role) => BUILT_IN_ROLES.get(role) ?? roles.get(role)?.grants ?? [])];
}

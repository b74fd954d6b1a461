/**
 * Changes of users and roles: validated, hashed and committed. Each calls `done` once, with null or an error reply. A change is
 * refused if, by this node's catalog, no user could manage users afterwards. Main thread only.
 */
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { Feature } from "../../cluster/api/features.ts";
import type { AccessKind, AccessRecord, RoleRecord, UserRecord } from "../../record/system/access-format.ts";
import { isAccessName } from "../../record/system/access-format.ts";
import { errorOf } from "../command/error-reply.ts";
import type { Access } from "../access/access.ts";
import { rateLimited } from "../command/texts.ts";
import { ANYBODY } from "../access/principal.ts";
import { BUILT_IN_ROLES, givenRoles, isDefaultLeftOpen, LEAVES_DEFAULT_OPEN } from "../access/roles.ts";
import { revokeTokensOf, userRevocationProblem } from "../access/token-revocations.ts";
import { hasUserManager, NOBODY_IN_CHARGE, unknownRole, type UserOptions } from "../access/user-options.ts";

type Done = (error: string | null) => void;

const INVALID_NAME = "ERR a name has 1 to 64 letters, digits, '.', '_', '@' or '-', and begins with a letter or digit";
/** The name for a login with a token. */
const RESERVED = "token";
const NOT_AGREED = "ERR nodes of an older version would accept neither password: upgrade all nodes first";
const NO_BUCKETS_YET = "ERR nodes of an older version know no bucket of a user: upgrade all nodes first";

/** `known` null: a new one. The new password is wiped. */
export function changeUser(
  access: Access,
  name: string,
  known: UserRecord | null,
  options: UserOptions,
  done: Done,
): void {
  const { password } = options;
  const problem = userProblem(access, name, known, options);
  if (problem !== null) {
    password?.fill(0);
    return done(problem);
  }
  const before: UserRecord = known ?? { id: 0, hash: "", enabled: true, roles: [], grants: [], revision: 0 };
  const change = (hash: string | null): void => {
    const after = { ...changedUser(before, options, hash), roles: rolesAfter(name, before, options) };
    if (!isManageable(access, new Map(access.content.users).set(name, after))) return done(NOBODY_IN_CHARGE);
    commit(access, "users", name, before.revision, after, (error) => {
      if (error !== null || !options.revokesTokens || known === null) return done(error);
      revokeTokensOf(access, known.id, (later) => done(later === null ? null : `${later}; the user is changed`));
    });
  };
  if (password === null) return change(options.removesPassword ? "" : null);
  access.checks.hash(name, password, (hash) => {
    password.fill(0);
    if (hash === null) done("BUSY the password could not be hashed, nothing is changed; try again");
    else change(hash);
  });
}

/** The error reply for invalid options, or null. */
function userProblem({ admin, content }: Access, name: string, known: UserRecord | null, options: UserOptions) {
  if (!isAccessName(name) || name.toLowerCase() === RESERVED) return INVALID_NAME;
  const stranger = unknownRole(options.roles ?? [], content.roles);
  if (stranger !== null) return `ERR there is no role '${stranger}'`;
  if (options.formerPassword === "keep") {
    if (options.password === null || known === null)
      return "ERR KEEPOLD goes with a new PASSWORD of a user who has one";
    if (!admin.features.isAgreed(Feature.formerPassword)) return NOT_AGREED;
  }
  const hasBucket = options.bucket !== null && options.bucket !== "";
  if (hasBucket && !admin.features.isAgreed(Feature.userBucket)) return NO_BUCKETS_YET;
  return options.revokesTokens ? userRevocationProblem(admin) : null;
}

/** `hash`: of the new password, empty for none; null: it stays. */
function changedUser(before: UserRecord, options: UserOptions, hash: string | null): UserRecord {
  const { rate: rateBefore, bucket: bucketBefore, formerHash: _, ...rest } = before;
  const rate = options.rate ?? rateBefore ?? 0;
  const bucket = options.bucket ?? bucketBefore ?? "";
  const formerHash = formerHashOf(before, options, hash !== null);
  return {
    ...rest,
    ...(rate === 0 ? {} : { rate }),
    ...(bucket === "" ? {} : { bucket }),
    ...(formerHash === "" ? {} : { formerHash }),
    hash: hash ?? before.hash,
    enabled: options.enabled ?? before.enabled,
    grants: options.grants ?? before.grants,
  };
}

/** Other roles do not close `default`; a change of `default` itself does. */
function rolesAfter(name: string, before: UserRecord, options: UserOptions): readonly string[] {
  const roles = options.roles ?? givenRoles(before);
  const leavesOpen = options.leavesDefaultOpen || before.roles.includes(LEAVES_DEFAULT_OPEN);
  return leavesOpen && name !== ANYBODY.name ? [...roles, LEAVES_DEFAULT_OPEN] : roles;
}

/** Whether users can still be managed. */
function isManageable(access: Access, users: AccessContent["users"]): boolean {
  return access.isOpenWith(users) || hasUserManager(users, access.content.roles);
}

/** The hash of the second valid password; empty: none. */
function formerHashOf({ hash, formerHash = "" }: UserRecord, { formerPassword }: UserOptions, isNew: boolean): string {
  if (isNew) return formerPassword === "keep" ? hash : "";
  return formerPassword === "drop" ? "" : formerHash;
}

/** For a user who knows the current password. `host`: the address of the client. Both passwords are wiped. */
export function changeOwnPassword(
  access: Access,
  name: string,
  host: string,
  oldPassword: Uint8Array,
  options: UserOptions,
  done: Done,
): void {
  access.verify(name, oldPassword, host, (outcome) => {
    oldPassword.fill(0);
    if (outcome.kind === "right") return changeUser(access, name, outcome.user, options, done);
    options.password?.fill(0);
    done(outcome.kind === "wrong" ? "WRONGPASS this is not your password" : rateLimited(outcome.waitMs));
  });
}

/** Commits the user unchanged: any change of a user clears the failed logins of the name, on every node. */
export function unlockUser(access: Access, name: string, known: UserRecord, done: Done): void {
  commit(access, "users", name, known.revision, known, done);
}

export function removeUser(access: Access, name: string, known: UserRecord, done: Done): void {
  const rest = new Map(access.content.users);
  rest.delete(name);
  const remove = (): void => access.admin.remove("users", name, known.revision, (result) => done(errorOf(result)));
  if (rest.size === 0 && access.isOpen && name !== ANYBODY.name) {
    // The catalog keeps its last user, so `default` takes the place.
    const open = { id: 0, hash: "", enabled: true, roles: [LEAVES_DEFAULT_OPEN], grants: [], revision: 0 };
    return commit(access, "users", ANYBODY.name, 0, open, (error) => (error === null ? remove() : done(error)));
  }
  if (!isManageable(access, rest)) return done(NOBODY_IN_CHARGE);
  if (isDefaultLeftOpen(access.content)) return remove();
  // This user may be the one that closed `default`, which must stay closed.
  keepDefaultClosed(access, [...rest], (error) => (error === null ? remove() : done(error)));
}

/** From now on none of these users leaves `default` open. */
function keepDefaultClosed(access: Access, users: readonly (readonly [string, UserRecord])[], done: Done): void {
  const place = users.findIndex(([, { roles }]) => roles.includes(LEAVES_DEFAULT_OPEN));
  const found = users[place];
  if (found === undefined) return done(null);
  const [name, user] = found;
  commit(access, "users", name, user.revision, { ...user, roles: givenRoles(user) }, (error) => {
    if (error === null) keepDefaultClosed(access, users.slice(place + 1), done);
    else done(error);
  });
}

/** `known` null: a new one. */
export function changeRole(
  access: Access,
  name: string,
  known: RoleRecord | null,
  grants: RoleRecord["grants"],
  done: Done,
): void {
  if (!isAccessName(name)) return done(INVALID_NAME);
  if (BUILT_IN_ROLES.has(name) || name === LEAVES_DEFAULT_OPEN) return done(`ERR the role '${name}' cannot be changed`);
  const { users, roles } = access.content;
  // A role that was deleted while in use is still named by its users, who would get the new rights unasked.
  const holders = known === null ? holdersOf(access, name) : [];
  if (holders.length > 0) {
    return done(
      `ERR ${listed(holders)} had a deleted role of this name and would have this one: give them others first`,
    );
  }
  const after = { grants, revision: known?.revision ?? 0 };
  const isOpen = access.isOpenWith(users);
  if (users.size > 0 && !isOpen && !hasUserManager(users, new Map(roles).set(name, after)))
    return done(NOBODY_IN_CHARGE);
  commit(access, "roles", name, after.revision, after, done);
}

/** `isForced`: users who have the role lose it first. Otherwise a role in use stays. */
export function removeRole(access: Access, name: string, known: RoleRecord, isForced: boolean, done: Done): void {
  const { users, roles } = access.content;
  const rest = new Map(roles);
  rest.delete(name);
  if (users.size > 0 && !access.isOpenWith(users) && !hasUserManager(users, rest)) return done(NOBODY_IN_CHARGE);
  const holders = holdersOf(access, name);
  if (holders.length > 0 && !isForced) {
    return done(`ERR the role is in use by ${listed(holders)}: ROLE DEL ${name} FORCE takes it from them`);
  }
  const next = (error: string | null): void => {
    const holder = holders.pop();
    if (error !== null) return done(error);
    if (holder === undefined) return access.admin.remove("roles", name, known.revision, (r) => done(errorOf(r)));
    const user = access.content.users.get(holder);
    if (user === undefined) return next(null);
    const after = { ...user, roles: user.roles.filter((role) => role !== name) };
    commit(access, "users", holder, user.revision, after, next);
  };
  next(null);
}

function holdersOf({ content }: Access, role: string): string[] {
  return [...content.users].filter(([, user]) => user.roles.includes(role)).map(([name]) => name);
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, 5).join(", ");
  return names.length > 5 ? `${shown} and ${names.length - 5} more` : shown;
}

function commit(
  access: Access,
  kind: AccessKind,
  name: string,
  expected: number,
  record: AccessRecord,
  done: Done,
): void {
  access.admin.change(kind, name, expected, record, (result) => done(errorOf(result)));
}

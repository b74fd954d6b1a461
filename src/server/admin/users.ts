/**
 * Administration of users. A change is refused if, by this node's catalog, no user could manage users afterwards. New
 * passwords are overwritten once they are hashed or refused. Main thread only.
 */
import { Feature } from "../../cluster/api/features.ts";
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { type Grant, isAccessName, type UserRecord } from "../../record/system/access-format.ts";
import { type Access, hostOf, TOKEN_USER, tooManyLogins } from "../access/access.ts";
import { userDetails } from "../access/act-details.ts";
import { ANYBODY, type Principal } from "../access/principal.ts";
import { BUILT_IN_ROLES, givenRoles, isDefaultLeftOpen, LEAVES_DEFAULT_OPEN } from "../access/roles.ts";
import type { UserOptions } from "../access/user-options.ts";
import {
  hasUserManager,
  INVALID_NAME,
  NO_MANAGER,
  NO_USER,
  putEntry,
  removeEntry,
  putUserEntry,
} from "./access-entries.ts";
import {
  type Done,
  InUse,
  isLoggedIn,
  isOperator,
  operatorAct,
  operatorQuery,
  type Parsed,
  perform,
  waiterFor,
  inSequence,
} from "./actor.ts";
import type { LoginActor } from "./login-actor.ts";
import { revokeAllOf, userRevocationProblem } from "./tokens.ts";

/** A user without the hashes of its passwords. */
export interface UserInfo {
  readonly name: string;
  readonly enabled: boolean;
  readonly roles: readonly string[];
  readonly grants: readonly Grant[];
  readonly rate: number;
  readonly bucket: string | undefined;
}

const NEW_USER: UserRecord = { id: 0, hash: "", enabled: true, roles: [], grants: [], revision: 0 };

/** Sorted by name. */
export function listUsers(actor: LoginActor, done: Done<UserInfo[]>): void {
  perform(actor, operatorQuery("user|list"), done, (done) => {
    const { users } = actor.access.content;
    done([...users.keys()].sort().map((name) => infoOf(name, users.get(name)!)));
  });
}

export function describeUser(actor: LoginActor, name: string, done: Done<UserInfo>): void {
  const permits = (principal: Principal): boolean =>
    isOperator(principal) || (principal.isLoggedIn && principal.name === name);
  perform(actor, { command: "user|info", permits, isAct: false }, done, (done) => {
    const user = actor.access.content.users.get(name);
    done(user === undefined ? NO_USER : infoOf(name, user));
  });
}

export function addUser(actor: LoginActor, name: string, options: Parsed<UserOptions>, done: Done): void {
  perform(actor, operatorAct("user|add", name, userDetails(options)), wiping(options, done), (done) => {
    if (actor.access.content.users.has(name)) done(new InUse("there is such a user already"));
    else if (options instanceof EnvelopeError) done(options);
    else if (options.password === null) done(invalidArgument("a new user needs a PASSWORD"));
    else saveUser(actor, name, undefined, options, done);
  });
}

export function changeUser(actor: LoginActor, name: string, options: Parsed<UserOptions>, done: Done): void {
  perform(actor, operatorAct("user|set", name, userDetails(options)), wiping(options, done), (done) => {
    const known = actor.access.content.users.get(name);
    if (known === undefined) done(NO_USER);
    else if (options instanceof EnvelopeError) done(options);
    else saveUser(actor, name, known, options, done);
  });
}

/** Adds or changes a user, as the Redis commands ACL SETUSER and CONFIG SET requirepass do. */
export function putUser(actor: LoginActor, command: string, name: string, options: UserOptions, done: Done): void {
  perform(actor, operatorAct(command, name), wiping(options, done), (done) =>
    saveUser(actor, name, actor.access.content.users.get(name), options, done),
  );
}

/** The old password is required, so that a stolen connection alone cannot change it. */
export function changeOwnPassword(
  actor: LoginActor,
  oldPassword: Uint8Array,
  options: Parsed<UserOptions>,
  done: Done,
): void {
  const end: Done = (error) => {
    oldPassword.fill(0);
    done(error);
  };
  perform(actor, { command: "user|password", permits: isLoggedIn, isAct: true }, wiping(options, end), (done) => {
    const { name } = actor.principal;
    if (!actor.access.content.users.has(name)) return done(invalidArgument("this node is open: there is no user yet"));
    if (options instanceof EnvelopeError) return done(options);
    actor.access.verify(name, oldPassword, hostOf(actor.client.remoteAddress), (outcome) => {
      if (outcome.kind === "right") return saveUser(actor, name, outcome.user, options, done);
      if (outcome.kind === "wrong") return done(new EnvelopeError("BAD_CREDENTIALS", "this is not your password"));
      done(new EnvelopeError("RATE_LIMITED", tooManyLogins(outcome.waitMs)));
    });
  });
}

/** Commits the user unchanged, because any change of a user clears its failed logins on every node. */
export function unlockUser(actor: LoginActor, name: string, done: Done): void {
  perform(actor, operatorAct("user|unlock", name), done, (done) => {
    const known = actor.access.content.users.get(name);
    if (known === undefined) done(NO_USER);
    else putUserEntry(actor.access, name, known, done);
  });
}

export function removeUser(actor: LoginActor, name: string, done: Done): void {
  perform(actor, operatorAct("user|del", name), done, (done) => remove(actor.access, name, done));
}

/** Skips unknown names and stops at the first error. `done` gets the number of removed users. */
export function removeUsers(actor: LoginActor, names: readonly string[], done: Done<number>): void {
  perform(actor, operatorAct("acl|deluser", names[0]), done, (done) => {
    let count = 0;
    const removeKnown = (name: string, next: Done): void => {
      if (!actor.access.content.users.has(name)) return next(null);
      count += 1;
      remove(actor.access, name, next);
    };
    inSequence(names, removeKnown, (error) => done(error ?? count));
  });
}

function infoOf(name: string, user: UserRecord): UserInfo {
  const { enabled, grants, rate = 0, bucket } = user;
  return { name, enabled, roles: givenRoles(user), grants, rate, bucket };
}

/** Overwrites the new password before `done` is called. */
function wiping(options: Parsed<UserOptions>, done: Done): Done {
  return (error) => {
    if (!(options instanceof EnvelopeError)) options.password?.fill(0);
    done(error);
  };
}

/** `known` is the user before the change, if it exists. A bucket in the options must exist. */
function saveUser(
  actor: LoginActor,
  name: string,
  known: UserRecord | undefined,
  options: UserOptions,
  done: Done,
): void {
  const save: Done = (error) => {
    const problem = error ?? userProblem(actor.access, name, known, options);
    if (problem === null) hashAndCommit(actor.access, name, known, options, done);
    else done(problem);
  };
  if (options.bucket === null || options.bucket === "") save(null);
  else actor.coordinator.buckets.lookUp(options.bucket, waiterFor(save), 0);
}

function userProblem(
  { admin, content }: Access,
  name: string,
  known: UserRecord | undefined,
  options: UserOptions,
): EnvelopeError | null {
  if (!isAccessName(name) || name.toLowerCase() === TOKEN_USER) return INVALID_NAME;
  const unknown = options.roles?.find((role) => !BUILT_IN_ROLES.has(role) && !content.roles.has(role));
  if (unknown !== undefined) return invalidArgument(`there is no role '${unknown}'`);
  if (options.formerPassword === "keep") {
    if (options.password === null || known === undefined) {
      return invalidArgument("KEEPOLD goes with a new PASSWORD of a user who has one");
    }
    if (!admin.features.isAgreed(Feature.formerPassword)) {
      return invalidArgument("nodes of an older version would accept neither password: upgrade all nodes first");
    }
  }
  if (options.bucket !== null && options.bucket !== "" && !admin.features.isAgreed(Feature.userBucket)) {
    return invalidArgument("nodes of an older version know no bucket of a user: upgrade all nodes first");
  }
  return options.revokesTokens ? userRevocationProblem(admin) : null;
}

function hashAndCommit(
  access: Access,
  name: string,
  known: UserRecord | undefined,
  options: UserOptions,
  done: Done,
): void {
  const before = known ?? NEW_USER;
  const commit = (hash: string | null): void => {
    const after = { ...changedUser(before, options, hash), roles: rolesAfter(name, before, options) };
    if (!isManageable(access, new Map(access.content.users).set(name, after))) return done(NO_MANAGER);
    putEntry(access, "users", name, before.revision, after, (error) => {
      if (error !== null || !options.revokesTokens || known === undefined) return done(error);
      revokeAllOf(access, known.id, (late) =>
        done(late && new EnvelopeError(late.code, `${late.message}; the user is changed`)),
      );
    });
  };
  const { password } = options;
  if (password === null) return commit(options.removesPassword ? "" : null);
  access.checks.hash(name, password, (hash) => {
    password.fill(0);
    if (hash !== null) commit(hash);
    else done(new EnvelopeError("OVERLOADED", "the password could not be hashed, nothing is changed; try again"));
  });
}

/** `hash` is that of the new password, or empty for no password. With null the password stays. */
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

/** New roles of a user keep the mark that leaves `default` open. A change of `default` itself drops it. */
function rolesAfter(name: string, before: UserRecord, options: UserOptions): readonly string[] {
  const roles = options.roles ?? givenRoles(before);
  const leavesOpen = options.leavesDefaultOpen || before.roles.includes(LEAVES_DEFAULT_OPEN);
  return leavesOpen && name !== ANYBODY.name ? [...roles, LEAVES_DEFAULT_OPEN] : roles;
}

function isManageable(access: Access, users: AccessContent["users"]): boolean {
  return access.isOpenWith(users) || hasUserManager(users, access.content.roles);
}

/** The hash of the second valid password; empty: none. */
function formerHashOf({ hash, formerHash = "" }: UserRecord, { formerPassword }: UserOptions, isNew: boolean): string {
  if (isNew) return formerPassword === "keep" ? hash : "";
  return formerPassword === "drop" ? "" : formerHash;
}

function remove(access: Access, name: string, done: Done): void {
  const rest = new Map(access.content.users);
  const known = rest.get(name);
  if (known === undefined) return done(NO_USER);
  rest.delete(name);
  const finish: Done = (error) =>
    error === null ? removeEntry(access, "users", name, known.revision, done) : done(error);
  if (rest.size === 0 && access.isOpen && name !== ANYBODY.name) {
    // The catalog keeps its last user, so `default` takes the place.
    return putEntry(access, "users", ANYBODY.name, 0, { ...NEW_USER, roles: [LEAVES_DEFAULT_OPEN] }, finish);
  }
  if (!isManageable(access, rest)) return done(NO_MANAGER);
  if (isDefaultLeftOpen(access.content)) return finish(null);
  // This user may be the one that closed `default`. It must stay closed, so the others lose their marks first.
  const marked = [...rest].filter(([, { roles }]) => roles.includes(LEAVES_DEFAULT_OPEN));
  inSequence(
    marked,
    ([other, user], next) => putUserEntry(access, other, { ...user, roles: givenRoles(user) }, next),
    finish,
  );
}

/**
 * The options of a user, a role or a token in a command, and the rule that one user must be able to manage users.
 *
 *   PASSWORD <password>                8 to 1024 bytes
 *   KEEPOLD | DROPOLD                  the previous password stays valid, or is dropped
 *   REVOKETOKENS                       all tokens of the user end
 *   ROLES <role>[,<role>…] | none
 *   GRANT <bucket> <prefix>* <rights>  as often as needed; the bucket is a glob, rights are read,write,admin,cluster or all
 *   NOGRANTS                           removes all grants
 *   ENABLED | DISABLED
 *   RATE <commands a second>           0: the default rate
 *   BUCKET <name> | NOBUCKET           where the connections of the user start (user-bucket.ts)
 *
 * An option replaces the previous value: the GRANTs of a command replace all earlier grants.
 */
import {
  type Grant,
  isAccessName,
  Right,
  type RoleRecord,
  type UserRecord,
} from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { bucketName } from "../admin/bucket-name.ts";
import { INVALID_BUCKET_NAME, SYNTAX } from "../command/texts.ts";
import { Principal } from "./principal.ts";
import { allGrants, BUILT_IN_ROLES, parseRights, rightsText } from "./roles.ts";

export interface UserOptions {
  /** Null, here and below: the option was not given. */
  password: Uint8Array | null;
  roles: string[] | null;
  grants: Grant[] | null;
  enabled: boolean | null;
  /** 0: none of its own. */
  rate: number | null;
  /** The first bucket of the user's connections; empty: the default. */
  bucket: string | null;
  /** Whether the previous password stays valid beside the new one. */
  formerPassword: "keep" | "drop" | null;
  /** Without a new password the user cannot log in. */
  removesPassword: boolean;
  revokesTokens: boolean;
  /** Of a new user: `default` stays open beside it (roles.ts). */
  leavesDefaultOpen: boolean;
}

export const NO_OPTIONS: Readonly<UserOptions> = {
  password: null,
  roles: null,
  grants: null,
  enabled: null,
  rate: null,
  bucket: null,
  formerPassword: null,
  removesPassword: false,
  revokesTokens: false,
  leavesDefaultOpen: false,
};

const PASSWORD_BYTES_MIN = 8;
const PASSWORD_BYTES_MAX = 1_024;
const PASSWORD_LENGTH = `ERR a password has ${PASSWORD_BYTES_MIN} to ${PASSWORD_BYTES_MAX} bytes`;
export const NOBODY_IN_CHARGE =
  "ERR nobody would be left who may manage users: some enabled user needs the right cluster on every bucket (role cluster)";

const RATE_MAX = 10_000_000n;
const GRANT_ARGUMENTS = 4;
const STAR = 0x2a;

/** The options from `first` on, or what is wrong with them. */
export function parseUserOptions(request: RequestArguments, first: number): UserOptions | string {
  const options: UserOptions = { ...NO_OPTIONS };
  for (let i = first; i < request.count; ) {
    const taken = takeWord(request.word(i), options) ? 1 : takeWithValue(request, i, options);
    if (typeof taken === "string") return taken;
    i += taken;
  }
  return options;
}

/** An option that is one word. */
function takeWord(word: string, options: UserOptions): boolean {
  if (word === "enabled" || word === "disabled") options.enabled = word === "enabled";
  else if (word === "nobucket") options.bucket = "";
  else if (word === "nogrants") options.grants = [];
  else return takePasswordOption(word, options);
  return true;
}

/** Parses the option at `i` with its values. Returns the number of arguments, or an error reply. */
function takeWithValue(request: RequestArguments, i: number, options: UserOptions): number | string {
  const word = request.word(i);
  const hasValue = i + 1 < request.count;
  if (word === "password" && hasValue) {
    const problem = passwordProblem(request.byteCount(i + 1));
    if (problem !== null) return problem;
    options.password = request.copy(i + 1);
  } else if (word === "roles" && hasValue) {
    const roles = request.text(i + 1);
    options.roles = roles === "none" ? [] : roles.split(",");
  } else if (word === "rate" && hasValue) {
    const rate = request.integer(i + 1);
    if (rate === null || rate < 0n || rate > RATE_MAX) return `ERR a rate is 0 to ${RATE_MAX} commands a second`;
    options.rate = Number(rate);
  } else if (word === "bucket" && hasValue) {
    options.bucket = bucketName(request.view(i + 1));
    if (options.bucket === null) return INVALID_BUCKET_NAME;
  } else if (word === "grant" && i + GRANT_ARGUMENTS - 1 < request.count) {
    const grant = parseGrant(request, i + 1);
    if (typeof grant === "string") return grant;
    options.grants = [...(options.grants ?? []), grant];
    return GRANT_ARGUMENTS;
  } else return `ERR syntax error at '${request.text(i).slice(0, 32)}'`;
  return 2;
}

/** KEEPOLD, DROPOLD and REVOKETOKENS, which belong to a new password or stand alone. */
export function takePasswordOption(word: string, options: UserOptions): boolean {
  if (word === "keepold" || word === "dropold") options.formerPassword = word === "keepold" ? "keep" : "drop";
  else if (word === "revoketokens") options.revokesTokens = true;
  else return false;
  return true;
}

/** Only GRANT, from `first` on; or what is wrong. Null: there is none. */
export function parseGrants(request: RequestArguments, first: number): Grant[] | string | null {
  const grants: Grant[] = [];
  for (let i = first; i < request.count; i += GRANT_ARGUMENTS) {
    if (request.word(i) !== "grant" || i + GRANT_ARGUMENTS > request.count) return SYNTAX;
    const grant = parseGrant(request, i + 1);
    if (typeof grant === "string") return grant;
    grants.push(grant);
  }
  return grants.length === 0 ? null : grants;
}

function parseGrant(request: RequestArguments, first: number): Grant | string {
  const bucket = request.text(first);
  const pattern = request.view(first + 1);
  const rights = parseRights(request.word(first + 2));
  if (bucket === "") return "ERR a grant names a bucket, or a pattern for some";
  if (pattern.at(-1) !== STAR) return "ERR the keys of a grant are a prefix with a star behind it, as user:*";
  if (rights === null) return "ERR the rights of a grant are read,write,admin,cluster or all";
  return { bucket, prefix: new Uint8Array(pattern.subarray(0, -1)), rights };
}

/** The first role of a list that does not exist, or null. */
export function unknownRole(roles: readonly string[], known: ReadonlyMap<string, RoleRecord>): string | null {
  return roles.find((role) => !isAccessName(role) || !(BUILT_IN_ROLES.has(role) || known.has(role))) ?? null;
}

/** As it would be typed: "orders eu:* read,write". */
export function grantText({ bucket, prefix, rights }: Grant): string {
  return `${bucket} ${Buffer.from(prefix).toString("utf8")}* ${rightsText(rights)}`;
}

/** Whether some enabled user may manage the others. */
export function hasUserManager(
  users: ReadonlyMap<string, UserRecord>,
  roles: ReadonlyMap<string, RoleRecord>,
): boolean {
  for (const [name, user] of users) {
    const principal = new Principal(name, true, allGrants(user, roles), null);
    if (user.enabled && user.hash !== "" && principal.mayEverywhere(Right.cluster)) return true;
  }
  return false;
}

/** Why a new password of this length is refused; null: it is not. */
export function passwordProblem(byteCount: number): string | null {
  return byteCount < PASSWORD_BYTES_MIN || byteCount > PASSWORD_BYTES_MAX ? PASSWORD_LENGTH : null;
}

/** The password, or what is wrong with it. Its bytes may be any: they are compared with those of a login. */
export function passwordOf(bytes: Uint8Array): Uint8Array | string {
  return passwordProblem(bytes.length) ?? bytes;
}

/**
 * The options of a user, a role or a token in a command.
 *
 *   PASSWORD <password>                8 to 1024 bytes
 *   KEEPOLD | DROPOLD                  the previous password stays valid, or is dropped
 *   REVOKETOKENS                       all tokens of the user end
 *   ROLES <role>[,<role>…] | none
 *   GRANT <bucket> <prefix>* <rights>  repeatable; the bucket is a glob, rights are read,write,admin,cluster or all
 *   NOGRANTS                           removes all grants
 *   ENABLED | DISABLED
 *   RATE <commands a second>           0: the default rate
 *   BUCKET <name> | NOBUCKET           where the connections of the user start
 *
 * An option replaces the previous value: the GRANTs of a command replace all earlier grants.
 */
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import type { Grant } from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { bucketName, INVALID_BUCKET } from "./bucket-name.ts";
import { parseRights, rightsText } from "./roles.ts";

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
  /** Whether `default` stays open beside this new user (roles.ts). */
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
const RATE_MAX = 10_000_000;
const GRANT_ARGUMENTS = 4;
const STAR = 0x2a;
export const BAD_SYNTAX = invalidArgument("syntax error");

/** Parses the options from the argument `first` on, or returns their error. */
export function parseUserOptions(request: RequestArguments, first: number): UserOptions | EnvelopeError {
  const options: UserOptions = { ...NO_OPTIONS };
  for (let i = first; i < request.count; ) {
    const taken = takeWord(request.word(i), options) ? 1 : takeWithValue(request, i, options);
    if (taken instanceof EnvelopeError) return taken;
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

/** Parses the option at `i` with its values. Returns the number of arguments, or the error. */
function takeWithValue(request: RequestArguments, i: number, options: UserOptions): number | EnvelopeError {
  const word = request.word(i);
  const hasValue = i + 1 < request.count;
  if (word === "password" && hasValue) return takePassword(request.copy(i + 1), options) ?? 2;
  if (word === "rate" && hasValue) return takeRate(Number(request.integer(i + 1) ?? -1), options) ?? 2;
  if (word === "bucket" && hasValue) return takeBucket(request.view(i + 1), options) ?? 2;
  if (word === "roles" && hasValue) {
    options.roles = parseRoles(request.text(i + 1));
    return 2;
  }
  if (word !== "grant" || i + GRANT_ARGUMENTS > request.count) {
    return invalidArgument(`syntax error at '${request.text(i).slice(0, 32)}'`);
  }
  const grant = parseGrant(request, i + 1);
  if (grant instanceof EnvelopeError) return grant;
  options.grants = [...(options.grants ?? []), grant];
  return GRANT_ARGUMENTS;
}

/** KEEPOLD, DROPOLD and REVOKETOKENS, which belong to a new password or stand alone. */
export function takePasswordOption(word: string, options: UserOptions): boolean {
  if (word === "keepold" || word === "dropold") options.formerPassword = word === "keepold" ? "keep" : "drop";
  else if (word === "revoketokens") options.revokesTokens = true;
  else return false;
  return true;
}

/** Parses GRANT options from `first` on, and allows no others. Returns null if there are none. */
export function parseGrants(request: RequestArguments, first: number): Grant[] | EnvelopeError | null {
  const grants: Grant[] = [];
  for (let i = first; i < request.count; i += GRANT_ARGUMENTS) {
    if (request.word(i) !== "grant" || i + GRANT_ARGUMENTS > request.count) return BAD_SYNTAX;
    const grant = parseGrant(request, i + 1);
    if (grant instanceof EnvelopeError) return grant;
    grants.push(grant);
  }
  return grants.length === 0 ? null : grants;
}

function parseGrant(request: RequestArguments, first: number): Grant | EnvelopeError {
  const bucket = request.text(first);
  const pattern = request.view(first + 1);
  const rights = parseRights(request.word(first + 2));
  if (bucket === "") return invalidArgument("a grant names a bucket, or a pattern for some");
  if (pattern.at(-1) !== STAR)
    return invalidArgument("the keys of a grant are a prefix with a star behind it, as user:*");
  if (rights === null) return invalidArgument("the rights of a grant are read,write,admin,cluster or all");
  return { bucket, prefix: new Uint8Array(pattern.subarray(0, -1)), rights };
}

/** The grant as a user would type it: "orders eu:* read,write". */
export function grantText({ bucket, prefix, rights }: Grant): string {
  return `${bucket} ${Buffer.from(prefix).toString("utf8")}* ${rightsText(rights)}`;
}

/** Why a new password of this length is refused, or null. Any bytes are allowed. */
export function passwordProblem(byteCount: number): EnvelopeError | null {
  const isValid = byteCount >= PASSWORD_BYTES_MIN && byteCount <= PASSWORD_BYTES_MAX;
  return isValid ? null : invalidArgument(`a password has ${PASSWORD_BYTES_MIN} to ${PASSWORD_BYTES_MAX} bytes`);
}

/** Sets the option, or returns why the value is invalid. `takeRate` and `takeBucket` do the same. */
export function takePassword(password: Uint8Array, options: UserOptions): EnvelopeError | null {
  const problem = passwordProblem(password.length);
  if (problem === null) options.password = password;
  return problem;
}

export function takeRate(rate: number, options: UserOptions): EnvelopeError | null {
  if (rate < 0 || rate > RATE_MAX) return invalidArgument(`a rate is 0 to ${RATE_MAX} commands a second`);
  options.rate = rate;
  return null;
}

export function takeBucket(name: Uint8Array, options: UserOptions): EnvelopeError | null {
  options.bucket = bucketName(name);
  return options.bucket === null ? INVALID_BUCKET : null;
}

/** The roles in a list with commas. */
export function parseRoles(list: string): string[] {
  return list === "none" ? [] : list.split(",");
}

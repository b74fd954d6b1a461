/** The arguments of audited commands. They are parsed, so that no password or token reaches the log. */
import type { AuditDetails } from "../../core/reports/audit-format.ts";
import { type GivenSettings, parseSettings, showSettings } from "../../core/bucket-settings.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Grant } from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { rightsText } from "./roles.ts";
import { isTokenId } from "../../core/text/token-id.ts";
import { parseGrants, parseUserOptions, type UserOptions } from "./user-options.ts";
import { exactText } from "./bucket-name.ts";

/** How a command that changes the node or the cluster is recorded in the audit log. */
export interface Audit {
  /** The parsed arguments, without any secret. Null: there is nothing to record, or the command will be refused. */
  readonly details?: (request: RequestArguments) => AuditDetails | null;
  /** The argument after the subcommand is a token or a password. */
  readonly hidesTarget?: boolean;
  /** The argument after the subcommand is the bucket that the command changes. */
  readonly namesBucket?: boolean;
  /** A user without this right may send the command, but it then changes nothing and is no act. */
  readonly right?: number;
}

/** ACL rules for passwords begin with <, > or #, and a misplaced one must not reach the audit log as a name. */
export const HARMLESS_NAME = /^[^<>#]/;
/** Modifiers of ACL SETUSER that hold no secret. */
const PLAIN_RULE =
  /^(?:on|off|reset|resetpass|allkeys|resetkeys|allcommands|nocommands|[+-]@[a-z]+|~.*|bucket=.*|nobucket)$/i;

/** Names of Redis's settings that hold a password or a key. */
const SECRET_SETTING = /pass|auth|secret/i;
const SETTINGS_MAX = 32;
const SETTING_LENGTH_MAX = 128;

export const USER_AUDIT: Audit = {
  details: (request) => {
    const options = parseUserOptions(request, 3);
    if (!(options instanceof EnvelopeError)) options.password?.fill(0);
    return userDetails(options);
  },
};
export const ROLE_AUDIT: Audit = { details: (request) => grantDetails(parseGrants(request, 3)) };
export const ISSUE_AUDIT: Audit = {
  details: (request) => ({
    seconds: Number(request.count > 3 ? request.integer(3) : 0),
    ...grantDetails(parseGrants(request, 4)),
  }),
};
export const REVOKE_AUDIT: Audit = { details: revocationDetails, hidesTarget: true };
export const SET_AUDIT: Audit = { details: settingDetails };
export const UNSET_AUDIT: Audit = {
  details: (request) => ({ settings: request.texts(2).slice(0, SETTINGS_MAX).map(bounded) }),
};
export const RULES_AUDIT: Audit = {
  details: (request) => ({ rules: request.texts(3).filter((rule) => PLAIN_RULE.test(rule)) }),
};

/** Nothing if any argument names a secret, because the others may be misplaced. */
function settingDetails(request: RequestArguments): AuditDetails | null {
  const words = request
    .texts(2)
    .slice(0, 2 * SETTINGS_MAX)
    .map(bounded);
  if (words.some((word) => SECRET_SETTING.test(word))) return null;
  return { settings: words.flatMap((name, at) => (at % 2 === 0 ? [`${name}=${words[at + 1] ?? ""}`] : [])) };
}

function bounded(word: string): string {
  return word.slice(0, SETTING_LENGTH_MAX);
}

export function userDetails(options: UserOptions | EnvelopeError): AuditDetails | null {
  if (options instanceof EnvelopeError) return null;
  const { password, formerPassword, revokesTokens, roles, grants, enabled, rate, bucket } = options;
  return {
    ...(password === null ? {} : { password: "new" }),
    ...(formerPassword === null ? {} : { formerPassword }),
    ...(revokesTokens ? { revokesTokens } : {}),
    ...(roles === null ? {} : { roles }),
    ...grantDetails(grants),
    ...(enabled === null ? {} : { enabled }),
    ...(rate === null ? {} : { rate }),
    ...(bucket === null ? {} : { bucket }),
  };
}

export function bucketDetails(given: GivenSettings): AuditDetails | null {
  const settings = parseSettings(given);
  return typeof settings === "string" || Object.keys(settings).length === 0 ? null : showSettings(settings, "name");
}

export function grantDetails(grants: readonly Grant[] | EnvelopeError | null): AuditDetails | null {
  if (grants === null || grants instanceof EnvelopeError) return null;
  return {
    grants: grants.map(({ bucket, prefix, rights }) => ({ bucket, ...prefixOf(prefix), rights: rightsText(rights) })),
  };
}

/** Bytes that are no text must not look like another prefix. */
function prefixOf(prefix: Uint8Array): AuditDetails {
  const text = exactText(prefix);
  return text === null ? { prefixHex: prefix.toHex() } : { prefix: text };
}

function revocationDetails(request: RequestArguments): AuditDetails | null {
  if (request.count === 4) return { user: request.text(3) };
  const id = request.text(2);
  return isTokenId(id) ? { token: id } : null;
}

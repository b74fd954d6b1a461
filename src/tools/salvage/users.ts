/**
 * Decides which users the new database has. Damage must never let anyone in: a doubtful user, role or token key is left
 * out even if doubtful keys are kept, and a database that has lost users requires a login.
 */
import { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { ACCESS_CENSUS_KEY, ACCESS_KINDS, accessKeyOf, Right } from "../../record/system/access-format.ts";
import { allGrants, givenRoles } from "../../server/access/roles.ts";
import { type GatheredShard, recordIn, recordsUnder } from "./gather.ts";
import type { Report } from "./report.ts";

/** What the files of the old node say about logins. */
export interface OldLogin {
  /** The version of the users from which on it has required a login; 0 if it has no such file. */
  readonly requiredFrom: number;
  /** Whether it has ever opened a port, without which no user can be added. */
  readonly wasServed: boolean;
  /** Whether its release would have written that file. */
  readonly isRecorded: boolean;
}

export interface SalvagedUsers {
  readonly content: AccessContent;
  readonly requiresLogin: boolean;
}

const START_ANEW =
  "no user is left who could manage users, so none is kept; start the node with --initial-user and --initial-password-file";

export function salvageUsers(first: GatheredShard, login: OldLogin, report: Report): SalvagedUsers {
  const content = new AccessContent();
  for (const [key, { value, doubt }] of recordsUnder(first, "")) {
    if (doubt === null) content.set(key, value);
    else if (accessKeyOf(key) !== null) report.add({ kind: "users", what: `${key} is doubtful, and is left out` });
  }
  const { census } = content;
  const isCensusLost = recordIn(first, utf8(ACCESS_CENSUS_KEY)).doubt !== null;
  const mayHaveUsers =
    login.wasServed && (isCensusLost || ((first.loss ?? first.uncertainty) !== null && !login.isRecorded));
  const hadUsers = login.requiredFrom > 0 || content.users.size > 0 || mayHaveUsers;
  const isWhole =
    census === null
      ? !hadUsers
      : census.version >= login.requiredFrom && ACCESS_KINDS.every((kind) => content[kind].size === census[kind]);
  if (isWhole) return { content, requiresLogin: login.requiredFrom > 0 };
  report.add({ kind: "users", what: "users or roles may be lost; a login is required, and all tokens are invalid" });
  // A revocation may be lost.
  content.tokenKeys.clear();
  for (const [name, user] of content.users) content.users.set(name, { ...user, roles: [...givenRoles(user)] });
  const hasManager = content.users
    .values()
    .filter(({ enabled, hash }) => enabled && hash !== "")
    .some((user) => allGrants(user, content.roles).some(({ rights }) => (rights & Right.cluster) !== 0));
  if (!hasManager) {
    report.add({ kind: "users", what: START_ANEW });
    return { content: new AccessContent(), requiresLogin: true };
  }
  const revisions = ACCESS_KINDS.flatMap((kind) => [...content[kind].values()].map(({ revision }) => revision));
  const version = 1 + revisions.reduce((a, b) => Math.max(a, b), census?.version ?? 0);
  const { users, roles, revocations } = content;
  content.census = { version, users: users.size, roles: roles.size, tokenKeys: 0, revocations: revocations.size };
  return { content, requiresLogin: true };
}

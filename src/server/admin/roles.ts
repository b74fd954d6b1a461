/** Administration of roles. A change is refused if no user could manage users afterwards. Main thread only. */
import type { AccessContent } from "../../cluster/catalog/access-catalog.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type Grant, isAccessName } from "../../record/system/access-format.ts";
import type { Access } from "../access/access.ts";
import { grantDetails } from "../access/act-details.ts";
import { BUILT_IN_ROLES, LEAVES_DEFAULT_OPEN } from "../access/roles.ts";
import { checkGrants, INVALID_NAME, isManageable, NO_MANAGER, putUserEntry } from "./access-entries.ts";
import { act, inquire, InUse, NotFound, type Parsed, perform, query } from "./actor.ts";
import type { LoginActor } from "./login-actor.ts";

export interface RoleInfo {
  readonly name: string;
  readonly builtIn: boolean;
  readonly grants: readonly Grant[];
}

const HOLDERS_SHOWN_MAX = 5;

/** Sorted by name, with the built-in roles. */
export function listRoles(actor: LoginActor): Waiting<RoleInfo[]> {
  return inquire(actor, query("role|list"), () => {
    const names = [...BUILT_IN_ROLES.keys(), ...actor.access.content.roles.keys()].sort();
    return names.flatMap((name) => infoOf(actor.access, name) ?? []);
  });
}

export function describeRole(actor: LoginActor, name: string): Waiting<RoleInfo> {
  return inquire(actor, query("role|info"), () => {
    const info = infoOf(actor.access, name);
    if (info === null) throw new NotFound("there is no such role");
    return info;
  });
}

export function addRole(actor: LoginActor, name: string, grants: Parsed<readonly Grant[]>): Waiting {
  return perform(actor, act("role|add", name, grantDetails(grants)), function* () {
    if (actor.access.content.roles.has(name)) throw new InUse("there is such a role already");
    yield* saveRole(actor, name, grants);
  });
}

export function changeRole(actor: LoginActor, name: string, grants: Parsed<readonly Grant[]>): Waiting {
  return perform(actor, act("role|set", name, grantDetails(grants)), function* () {
    if (!actor.access.content.roles.has(name)) throw notChangeable(name);
    yield* saveRole(actor, name, grants);
  });
}

/** A role in use stays unless `isForced`. Then its users lose it first. */
export function removeRole(actor: LoginActor, name: string, isForced: Parsed<boolean>): Waiting {
  const { access } = actor;
  return perform(actor, act("role|del", name), function* () {
    const rest = new Map(access.content.roles);
    const known = rest.get(name);
    if (known === undefined) throw notChangeable(name);
    if (isForced instanceof EnvelopeError) throw isForced;
    rest.delete(name);
    if (!staysManageable(access, rest)) throw NO_MANAGER;
    const holders = holdersOf(access, name);
    if (holders.length > 0 && !isForced) {
      throw new InUse(`the role is in use by ${listed(holders)}: ROLE DEL ${name} FORCE takes it from them`);
    }
    for (const holder of holders.reverse()) {
      const user = access.content.users.get(holder);
      if (user !== undefined)
        yield* putUserEntry(access, holder, { ...user, roles: user.roles.filter((role) => role !== name) });
    }
    yield* access.admin.remove("roles", name, known.revision);
  });
}

function notChangeable(name: string): NotFound {
  const reason = BUILT_IN_ROLES.has(name) ? `: ${name} is built in` : "";
  return new NotFound(`there is no such role that could be changed${reason}`);
}

function infoOf({ content }: Access, name: string): RoleInfo | null {
  const grants = BUILT_IN_ROLES.get(name) ?? content.roles.get(name)?.grants;
  return grants === undefined ? null : { name, builtIn: BUILT_IN_ROLES.has(name), grants };
}

function* saveRole(actor: LoginActor, name: string, grants: Parsed<readonly Grant[]>): Waiting {
  const { access } = actor;
  if (grants instanceof EnvelopeError) throw grants;
  if (!isAccessName(name)) throw INVALID_NAME;
  if (BUILT_IN_ROLES.has(name) || name === LEAVES_DEFAULT_OPEN)
    throw invalidArgument(`the role '${name}' cannot be changed`);
  const { roles } = access.content;
  checkGrants(actor, grants, roles.get(name)?.grants);
  // A role that was deleted while in use is still named by its users, who would get the new rights unasked.
  const holders = roles.has(name) ? [] : holdersOf(access, name);
  if (holders.length > 0) {
    const advice = "had a deleted role of this name and would have this one: give them others first";
    throw invalidArgument(`${listed(holders)} ${advice}`);
  }
  const after = { grants, revision: roles.get(name)?.revision ?? 0 };
  if (!staysManageable(access, new Map(roles).set(name, after))) throw NO_MANAGER;
  yield* access.admin.change("roles", name, after.revision, after);
}

function staysManageable(access: Access, roles: AccessContent["roles"]): boolean {
  const { users } = access.content;
  return users.size === 0 || isManageable(access, users, roles);
}

function holdersOf({ content }: Access, role: string): string[] {
  return [...content.users].filter(([, user]) => user.roles.includes(role)).map(([name]) => name);
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, HOLDERS_SHOWN_MAX).join(", ");
  return names.length > HOLDERS_SHOWN_MAX ? `${shown} and ${names.length - HOLDERS_SHOWN_MAX} more` : shown;
}

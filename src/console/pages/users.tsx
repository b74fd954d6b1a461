/** Users and roles, above the tokens. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { showRate, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { type Grant, get, listBuckets, may, send } from "../api.ts";
import { Check, DialogButton, Field, newNameIn, numberOf, textOf } from "../parts/forms.tsx";
import { AllBuckets, editedGrants, GrantFields, Grants, uneditedGrants } from "../parts/grants.tsx";
import { Badge, BoldName, Card, Name, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";
import { Tokens } from "./tokens.tsx";

interface User {
  readonly name: string;
  readonly enabled: boolean;
  readonly roles: readonly string[];
  readonly grants: readonly Grant[];
  readonly rate: number;
}

interface Role {
  readonly name: string;
  readonly builtIn: boolean;
  readonly grants: readonly Grant[];
}

interface Access {
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  readonly reload: () => void;
}

export function UsersPage(): VNode {
  const access = useLoaded("access", () =>
    Promise.all([get<Pick<Access, "users">>("users"), get<Pick<Access, "roles">>("roles")]),
  );
  const buckets = useLoaded("buckets", listBuckets).data?.map(({ name }) => name);
  const seesAll = ["read", "write", "admin"].some((right) => may(right, "*", null));
  return whenLoaded(access, ([{ users }, { roles }]) => (
    <AllBuckets.Provider value={(seesAll && buckets) || null}>
      <Users users={users} roles={roles} reload={access.reload} />
      {users.length > 0 && <Tokens users={users.map(({ name }) => name)} />}
      <Roles roles={roles} reload={access.reload} />
    </AllBuckets.Provider>
  ));
}

function Users({ users, roles, reload }: Access): VNode {
  const actions = (user: User): VNode => {
    const [name, path] = [visibleText(user.name), `users/${encodeURIComponent(user.name)}`];
    return (
      <>
        <DialogButton
          label="Edit"
          title={`Edit ${name}`}
          action="Save"
          submit={(form) => saveChanges("PATCH", path, user, editedUser(form)).then(reload)}
        >
          <Field label="Password" name="password" type="password" autocomplete="new-password" placeholder="unchanged" />
          <UserFields key={JSON.stringify(user)} user={user} roles={roles} />
        </DialogButton>
        <DialogButton
          label="Revoke tokens"
          title={`Revoke all tokens of ${name}?`}
          action="Revoke"
          tone="danger"
          submit={() => send("DELETE", `${path}/tokens`)}
        />
        {deleteButton(`the user ${name}`, path, reload)}
      </>
    );
  };
  const columns: readonly Column<User>[] = [
    ["User", 8, ({ name }) => <BoldName text={name} />],
    ["State", 7, ({ enabled }) => <Badge tone={enabled ? "good" : "plain"}>{enabled ? "enabled" : "disabled"}</Badge>],
    ["Roles", 8, (user) => <Name text={user.roles.join(", ") || UNKNOWN} />, "wrap"],
    ["Grants", 12, (user) => <Grants grants={[...grantsOfRoles(user.roles, roles), ...user.grants]} />, "wrap"],
    ["Rate limit", 6.5, ({ rate }) => (rate > 0 ? showRate(rate) : "none")],
    ["Actions", 19.5, actions, "actions"],
  ];
  const blank = { name: "", enabled: true, roles: users.length === 0 ? ["admin", "cluster"] : [], grants: [], rate: 0 };
  const add = (
    <DialogButton
      label="New user"
      action="Create"
      tone="primary"
      submit={(form) => send("POST", "users", { name: newNameIn(form), ...editedUser(form) }).then(reload)}
    >
      <Field label="Name" name="name" required />
      <Field
        label="Password"
        name="password"
        type="password"
        autocomplete="new-password"
        hint="At least 8 characters"
        required
      />
      <UserFields user={blank} roles={roles} />
    </DialogButton>
  );
  const empty =
    "There are no users, so everybody who reaches a node may do everything. With the first user, all clients have to log in.";
  return (
    <Card title="Users" aside={add}>
      <Table label="Users" columns={columns} rows={users} idOf={({ name }) => name} empty={empty} />
    </Card>
  );
}

function deleteButton(what: string, path: string, reload: () => void): VNode {
  const submit = (): Promise<void> => send("DELETE", path).then(reload);
  return <DialogButton label="Delete" title={`Delete ${what}?`} tone="danger" submit={submit} />;
}

/**
 * Sends the fields that differ from those that the user has `seen`, and fails if one of them has changed since. REST
 * has no conditions for users and roles, so a change of the same field between the two requests is overwritten.
 */
async function saveChanges(method: string, path: string, seen: User | Role, edited: object): Promise<void> {
  const fieldsOf = (one: User | Role): Record<string, unknown> => ({
    ...one,
    ...("roles" in one && { roles: one.roles.toSorted() }),
    grants: uneditedGrants(one.grants),
  });
  const before = fieldsOf(seen);
  const differs = (name: string, value: unknown): boolean => JSON.stringify(value) !== JSON.stringify(before[name]);
  const changes = Object.entries(edited).filter(([name, value]) => differs(name, value));
  if (changes.length === 0) return;
  const present = fieldsOf(await get(path));
  const [conflict] = changes.find(([name]) => differs(name, present[name])) ?? [];
  if (conflict !== undefined)
    throw new Error(
      `The field “${conflict}” has changed since it was loaded, so nothing was done. Reload the page and try again.`,
    );
  await send(method, path, Object.fromEntries(changes));
}

function grantsOfRoles(names: readonly string[], roles: readonly Role[]): readonly (Grant & { role: string })[] {
  return roles
    .filter(({ name }) => names.includes(name))
    .flatMap(({ name, grants }) => grants.map((grant) => ({ ...grant, role: name })));
}

function UserFields({ user, roles }: { readonly user: User; readonly roles: readonly Role[] }): VNode {
  const [chosen, setChosen] = useState(user.roles);
  const granted = grantsOfRoles(chosen, roles);
  return (
    <>
      <fieldset
        onChange={({ currentTarget }) => setChosen(new FormData(currentTarget.form!).getAll("roles").map(String))}
      >
        <legend>Roles</legend>
        {roles.map(({ name }) => (
          <Check key={name} name="roles" value={name} isOn={user.roles.includes(name)} />
        ))}
      </fieldset>
      {granted.length > 0 && (
        <div aria-live="polite">
          <Grants grants={granted} />
          <small>A grant adds to the rights of these roles. It does not narrow them.</small>
        </div>
      )}
      <GrantFields grants={user.grants} />
      <Field label="Rate limit in ops/s" name="rate" defaultValue={String(user.rate || "")} placeholder="none" />
      <Check name="enabled" value="May log in" isOn={user.enabled} />
    </>
  );
}

function editedUser(form: FormData): object {
  const password = textOf(form, "password") || undefined;
  return {
    password,
    enabled: form.has("enabled"),
    roles: form.getAll("roles").sort(),
    grants: editedGrants(form),
    rate: numberOf(form, "rate"),
  };
}

function Roles({ roles, reload }: Omit<Access, "users">): VNode {
  const actions = (role: Role): VNode => {
    const [name, path] = [visibleText(role.name), `roles/${encodeURIComponent(role.name)}`];
    if (role.builtIn) return <span class="muted">built in</span>;
    return (
      <>
        <DialogButton
          label="Edit"
          title={`Edit ${name}`}
          action="Save"
          submit={(form) => saveChanges("PUT", path, role, { grants: editedGrants(form) }).then(reload)}
        >
          <GrantFields key={JSON.stringify(role)} grants={role.grants} />
        </DialogButton>
        {deleteButton(`the role ${name}`, path, reload)}
      </>
    );
  };
  const columns: readonly Column<Role>[] = [
    ["Role", 8, ({ name }) => <BoldName text={name} />],
    ["Grants", 18, ({ grants }) => <Grants grants={grants} />, "wrap"],
    ["Actions", 10, actions, "actions"],
  ];
  const add = (
    <DialogButton
      label="New role"
      action="Create"
      submit={(form) => send("POST", "roles", { name: newNameIn(form), grants: editedGrants(form) }).then(reload)}
    >
      <Field label="Name" name="name" required />
      <GrantFields grants={[]} />
    </DialogButton>
  );
  return (
    <Card title="Roles" aside={add}>
      <Table label="Roles" columns={columns} rows={roles} idOf={({ name }) => name} />
    </Card>
  );
}

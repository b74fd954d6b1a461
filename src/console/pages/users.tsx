/** Users and roles, above the tokens. */
import type { VNode } from "preact";
import { showRate, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { type Grant, get, send } from "../api.ts";
import { Check, DialogButton, Field, numberOf, textOf } from "../parts/forms.tsx";
import { editedGrants, GrantFields, Grants } from "../parts/grants.tsx";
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
  return whenLoaded(access, ([{ users }, { roles }]) => (
    <>
      <Users users={users} roles={roles} reload={access.reload} />
      {users.length > 0 && <Tokens users={users.map(({ name }) => name)} />}
      <Roles roles={roles} reload={access.reload} />
    </>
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
          submit={(form) => send("PATCH", path, editedUser(form)).then(reload)}
        >
          <Field label="Password" name="password" type="password" autocomplete="new-password" placeholder="unchanged" />
          <UserFields user={user} roles={roles} />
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
    ["Grants", 12, ({ grants }) => <Grants grants={grants} />, "wrap"],
    ["Rate limit", 6.5, ({ rate }) => (rate > 0 ? showRate(rate) : "none")],
    ["Actions", 19.5, actions, "actions"],
  ];
  const blank = { name: "", enabled: true, roles: users.length === 0 ? ["admin", "cluster"] : [], grants: [], rate: 0 };
  const add = (
    <DialogButton
      label="New user"
      action="Create"
      tone="primary"
      submit={(form) => send("POST", "users", { name: textOf(form, "name"), ...editedUser(form) }).then(reload)}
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

function UserFields({ user, roles }: { readonly user: User; readonly roles: readonly Role[] }): VNode {
  return (
    <>
      <fieldset>
        <legend>Roles</legend>
        {roles.map(({ name }) => (
          <Check key={name} name="roles" value={name} isOn={user.roles.includes(name)} />
        ))}
      </fieldset>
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
    roles: form.getAll("roles"),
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
          submit={(form) => send("PUT", path, { grants: editedGrants(form) }).then(reload)}
        >
          <GrantFields grants={role.grants} />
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
      submit={(form) => send("POST", "roles", { name: textOf(form, "name"), grants: editedGrants(form) }).then(reload)}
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

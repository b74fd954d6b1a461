/** Shows and edits the grants of a user, a role or a token. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { UNKNOWN } from "../../core/text/quantities.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { bytesOf, type Grant } from "../api.ts";
import { base64Of } from "../key-api.ts";
import { Button, Check, Field, textOf } from "./forms.tsx";
import { Name } from "./layout.tsx";

const RIGHTS = ["read", "write", "admin", "cluster"];
const NEW_GRANT: Grant = { bucket: "", prefix: "", rights: ["read"] };

/** `role` names the role through which a user has the grant. */
export function Grants({ grants }: { readonly grants: readonly (Grant & { readonly role?: string })[] }): VNode {
  return (
    <>
      {grants.length === 0 && UNKNOWN}
      {grants.map(({ bucket, prefix, prefixBase64, rights, role }, i) => (
        <div key={i}>
          {rights.join(", ")} <span class="muted">on</span>{" "}
          {bucket === "*" ? (
            "all buckets"
          ) : (
            <code>
              <Name text={bucket} />
            </code>
          )}{" "}
          {(prefix || prefixBase64) && (
            <code>
              <bdi>{showKey(bytesOf(prefix, prefixBase64))}</bdi>*
            </code>
          )}{" "}
          {role !== undefined && (
            <span class="muted">
              by the role <Name text={role} />
            </span>
          )}
        </div>
      ))}
    </>
  );
}

/** Fields of a form, which `editedGrants` reads. */
export function GrantFields({ grants }: { readonly grants: readonly Grant[] }): VNode {
  const [rows, setRows] = useState<readonly (Grant | null)[]>(grants);
  return (
    <>
      {rows.map(
        (grant, i) =>
          grant && (
            <fieldset key={i}>
              <legend>Grant</legend>
              <input type="hidden" name="grant" value={i} />
              <div class="pair">
                <Field
                  label="Buckets"
                  name={`bucket ${i}`}
                  defaultValue={grant.bucket}
                  placeholder="a name, or a pattern with *"
                  required
                />
                <Field
                  label="Key prefix"
                  name={`prefix ${i}`}
                  defaultValue={showKey(bytesOf(grant.prefix, grant.prefixBase64))}
                  placeholder="all keys"
                />
              </div>
              {RIGHTS.map((right) => (
                <Check key={right} name={`rights ${i}`} value={right} isOn={grant.rights.includes(right)} />
              ))}
              <Button onClick={() => setRows(rows.with(i, null))}>Remove</Button>
            </fieldset>
          ),
      )}
      <div>
        <Button onClick={() => setRows([...rows, NEW_GRANT])}>Add a grant</Button>
      </div>
    </>
  );
}

/** What `editedGrants` gives if the fields of these grants are left as they are. */
export function uneditedGrants(grants: readonly Grant[]): readonly Grant[] {
  return grants.map(({ bucket, prefix, prefixBase64, rights }) => ({
    bucket,
    prefixBase64: base64Of(showKey(bytesOf(prefix, prefixBase64))),
    rights: RIGHTS.filter((right) => rights.includes(right)),
  }));
}

export function editedGrants(form: FormData): readonly Grant[] {
  return form.getAll("grant").map((i) => ({
    bucket: textOf(form, `bucket ${i}`),
    prefixBase64: base64Of(textOf(form, `prefix ${i}`)),
    rights: form.getAll(`rights ${i}`).map(String),
  }));
}

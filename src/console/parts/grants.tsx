/** Shows and edits the grants of a user, a role or a token. */
import { createContext, type VNode } from "preact";
import { useContext, useState } from "preact/hooks";
import { UNKNOWN } from "../../core/text/quantities.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { bytesOf, coversBucket, type Grant } from "../api.ts";
import { base64Of } from "../key-api.ts";
import { Button, Check, Field, FieldError, textOf } from "./forms.tsx";
import { Badge, Name } from "./layout.tsx";

const RIGHTS = ["read", "write", "admin", "cluster"];
const NEW_GRANT: Grant = { bucket: "", prefix: "", rights: ["read"] };

/** The names of all buckets. Null if the user may not see them all. */
export const AllBuckets = createContext<readonly string[] | null>(null);

/** A star is escaped, because a plain one stands for the rest of the key. */
function prefixText({ prefix, prefixBase64 }: Grant): string {
  return showKey(bytesOf(prefix, prefixBase64)).replaceAll("*", "\\x2a");
}

/** `role` names the role through which a user has the grant. */
export function Grants({ grants }: { readonly grants: readonly (Grant & { readonly role?: string })[] }): VNode {
  const buckets = useContext(AllBuckets);
  return (
    <>
      {grants.length === 0 && UNKNOWN}
      {grants.map(({ role, ...grant }, i) => (
        <div key={i}>
          {grant.rights.join(", ")} <span class="muted">on</span>{" "}
          {grant.bucket === "*" ? (
            "all buckets"
          ) : (
            <code>
              <Name text={grant.bucket} />
            </code>
          )}{" "}
          {prefixText(grant) && (
            <code>
              <bdi>{prefixText(grant)}</bdi>*
            </code>
          )}{" "}
          {buckets?.some((name) => coversBucket(grant, name)) === false && <Badge tone="warn">no such bucket</Badge>}{" "}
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
                  defaultValue={prefixText(grant)}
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
    prefixBase64: base64Of(prefixIn(form, `prefix ${i}`)),
    rights: form.getAll(`rights ${i}`).map(String),
  }));
}

/** The prefix may end with a star, as tables and commands write it. */
function prefixIn(form: FormData, name: string): string {
  const prefix = textOf(form, name).replace(/\*$/, "");
  if (!prefix.includes("*")) return prefix;
  throw new FieldError(name, "A prefix is no pattern, so a star can only end it. For a star in a key, type \\x2a.");
}

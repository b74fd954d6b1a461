/** Issues and revokes tokens. There is no list of them, because the cluster stores only keys and revocations. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { showCount } from "../../core/text/quantities.ts";
import { checkTokenId, isTokenId } from "../../core/text/token-id.ts";
import { get, send, textOfAnswer } from "../api.ts";
import { Check, Choice, DialogButton, doubt, Field, millisecondsOf, textOf } from "../parts/forms.tsx";
import { editedGrants, GrantFields } from "../parts/grants.tsx";
import { Card, Time, whenLoaded } from "../parts/layout.tsx";
import { useLoaded } from "../use-loaded.ts";

export function Tokens({ users }: { readonly users: readonly string[] }): VNode {
  const state = useLoaded("tokens", () => get<{ keys: unknown[]; revoked: unknown[] }>("tokens"));
  const [issued, setIssued] = useState<{ id: string; token: string; expiresAtMs: number } | null>(null);
  const issue = async (form: FormData): Promise<void> => {
    const grants = editedGrants(form);
    const body = {
      user: textOf(form, "user"),
      seconds: Math.ceil(millisecondsOf(form, "lifetime") / 1000),
      ...(grants.length > 0 && { grants }),
    };
    setIssued(JSON.parse(textOfAnswer(await send("POST", "tokens", body))));
    state.reload();
  };
  const revoke = async (form: FormData): Promise<void> => {
    const id = textOf(form, "id").trim();
    if (isTokenId(id) && checkTokenId(id) === "unchecked")
      doubt(form, "The cluster cannot tell whether a token has this id. Check it, or paste the whole token.");
    await send("DELETE", `tokens/${encodeURIComponent(id)}`);
    setIssued(null);
    state.reload();
  };
  const actions = (
    <>
      <DialogButton label="Issue a token" action="Issue" submit={issue}>
        <Choice label="User" name="user" value={users[0] ?? ""} options={users} />
        <Field
          label="Lifetime"
          name="lifetime"
          defaultValue="1h"
          hint="The token has the rights of its user. Grants narrow them."
          required
        />
        <GrantFields grants={[]} />
      </DialogButton>
      <DialogButton
        label="Rotate the key"
        title="Sign tokens with a new key"
        action="Rotate"
        submit={(form) => send("POST", "token-keys", { now: form.has("now") }).then(state.reload)}
      >
        <Check name="now" value="End all existing tokens now" isOn={false} />
      </DialogButton>
      <DialogButton label="Revoke a token" action="Revoke" tone="danger" submit={revoke}>
        <Field label="Token id" name="id" defaultValue={issued?.id ?? ""} hint="Or the whole token." required />
      </DialogButton>
    </>
  );
  return (
    <Card title="Tokens" aside={actions}>
      {whenLoaded(state, ({ keys, revoked }) => (
        <p class="muted">
          A token lets a program act as a user for a limited time. {showCount(keys.length, "signing key")},{" "}
          {showCount(revoked.length, "revocation")}.
        </p>
      ))}
      {issued && (
        <div class="field">
          <label for="issued">New token</label>
          <textarea
            id="issued"
            rows={3}
            readOnly
            value={issued.token}
            onFocus={(event) => event.currentTarget.select()}
          />
          <small>
            Copy it now: it is not shown again. Its id is <code>{issued.id}</code>, and it ends{" "}
            <Time ms={issued.expiresAtMs} />.
          </small>
        </div>
      )}
    </Card>
  );
}

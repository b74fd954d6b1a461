/**
 * The web console: the login where the cluster has users, then the pages. It runs in a browser and uses only the REST
 * interface. `bun run build:lib` bundles this folder into lib/console.json, which the nodes serve.
 */
import { render, type VNode } from "preact";
import { useState } from "preact/hooks";
import { get, login, type Session, send } from "./api.ts";
import { Frame } from "./frame.tsx";
import { Button, Field, Form } from "./parts/forms.tsx";
import { Failure } from "./parts/layout.tsx";
import { useLoaded } from "./use-loaded.ts";

/** Another tab may log in or out. */
const SESSION_CHECK_MS = 15_000;

function Console(): VNode {
  const load = (): Promise<Session> => get("session");
  const { data: session, error, reload } = useLoaded("session", load, { everyMs: SESSION_CHECK_MS });
  if (session === undefined)
    return (
      <main class="login">
        <Failure error={error} />
      </main>
    );
  login.csrfToken = session.csrfToken ?? "";
  login.grants = session.grants;
  login.limits = session.limits;
  login.onEnded = reload;
  if (session.loginRequired && session.user === null) return <Login onDone={reload} />;
  return <Frame key={session.user} session={session} onLogOut={() => send("DELETE", "session").finally(reload)} />;
}

function Login({ onDone }: { readonly onDone: () => void }): VNode {
  const [withToken, setWithToken] = useState(false);
  const other = (
    <Button onClick={() => setWithToken(!withToken)}>{withToken ? "Use a password" : "Use a token"}</Button>
  );
  return (
    <main class="login">
      <div class="card">
        <h1 class="brand">EnvelopeDB</h1>
        <p class="muted">Log in with a user of this cluster.</p>
        <Form
          action="Log in"
          other={other}
          submit={(form) => send("POST", "session", Object.fromEntries(form)).then(onDone)}
        >
          {withToken && <Field label="Token" name="token" type="password" required />}
          {!withToken && <Field label="User" name="user" autocomplete="username" required />}
          {!withToken && (
            <Field label="Password" name="password" type="password" autocomplete="current-password" required />
          )}
        </Form>
      </div>
    </main>
  );
}

document.documentElement.dataset["theme"] = localStorage.getItem("theme") ?? "system";
render(<Console />, document.getElementById("console")!);

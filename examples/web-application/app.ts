/** The routes and pages. Every text of a user passes through `Bun.escapeHTML` before it becomes part of a page. */
import { type Entry, type FoundPage, InvalidArgumentError } from "envelopedb";
import { type Listing, type Member, SESSION_MS, type Store } from "./store.ts";

const FIELD_LENGTH_MAX = 200;
const PASSWORD_LENGTH_MIN = 8;

const ENTRANCE = `<h1>Sign up</h1>
<form method="post" action="/sign-up">
  <label>Name <input name="name" required></label>
  <label>E-mail <input name="email" type="email" required></label>
  <label>Country <input name="country" required></label>
  <label>Password <input name="password" type="password" minlength="${PASSWORD_LENGTH_MIN}" required></label>
  <button>Sign up</button>
</form>
<h1>Log in</h1>
<form method="post" action="/log-in">
  <label>E-mail <input name="email" type="email" required></label>
  <label>Password <input name="password" type="password" required></label>
  <button>Log in</button>
</form>`;

/** A browser has only a few connections to a server, so a hidden tab gives up its own. */
const FOLLOW_LIST = `<script>
let events;
function follow() {
  events?.close();
  if (document.hidden) return;
  events = new EventSource("/live" + location.search);
  events.onmessage = ({ data }) => (document.getElementById("list").innerHTML = JSON.parse(data));
}
document.onvisibilitychange = follow;
follow();
</script>`;

class BadRequest extends Error {}

function page(body: string, status = 200): Response {
  const headers = { "content-type": "text/html; charset=utf-8" };
  return new Response(`<!doctype html><html lang="en"><title>Members</title>${body}`, { status, headers });
}

function refusal(message: string, status: number): Response {
  return page(`<p>${Bun.escapeHTML(message)}</p><a href="/">Back</a>`, status);
}

function link(label: string, listing: Listing): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(listing)) if (value) query.set(name, value);
  return `<a href="/?${Bun.escapeHTML(query.toString())}">${Bun.escapeHTML(label)}</a>`;
}

function field(form: URLSearchParams, name: string, lengthMin = 1): string {
  const value = form.get(name) ?? "";
  if (value.length < lengthMin || value.length > FIELD_LENGTH_MAX)
    throw new BadRequest(`The field ${name} needs ${lengthMin} to ${FIELD_LENGTH_MAX} characters.`);
  return value;
}

function listingOf(request: Request): Listing {
  const query = new URL(request.url).searchParams;
  const cursors = { after: query.get("after") || undefined, before: query.get("before") || undefined };
  return { search: field(query, "search", 0), country: field(query, "country", 0), ...cursors };
}

function listHtml({ entries, cursor, previous }: FoundPage<Entry<Member>>, { search, country }: Listing): string {
  return `<ul>${entries.map(({ value }) => `<li>${Bun.escapeHTML(value.name)}</li>`).join("")}</ul>
${previous === null ? "" : link("Previous page", { search, country, before: previous })}
${cursor === null ? "" : link("Next page", { search, country, after: cursor })}`;
}

/** Sends the list as a server-sent event whenever it differs, until the browser leaves or the session ends. */
async function* listEvents(store: Store, session: string, listing: Listing, signal: AbortSignal) {
  try {
    for await (const found of store.list(listing, signal).live()) {
      if ((await store.memberOfSession(session)) === undefined) return;
      yield `data: ${JSON.stringify(listHtml(found, listing))}\n\n`;
    }
  } catch (error) {
    // The browser connects again by itself.
    if (!signal.aborted) console.error(error);
  }
}

async function directory(store: Store, me: Member, listing: Listing): Promise<Response> {
  const { search = "" } = listing;
  const [found, { all, byCountry }] = await Promise.all([store.list(listing), store.counts(listing)]);
  const countries = [...byCountry].map(([name, count]) => link(`${name} (${count})`, { search, country: name }));
  return page(`<form method="post" action="/log-out">${Bun.escapeHTML(me.name)} <button>Log out</button></form>
<form><label>Name <input name="search" value="${Bun.escapeHTML(search)}"></label> <button>Search</button></form>
<p>${link(`All countries (${all})`, { search })} ${countries.join(" ")}</p>
<div id="list">${listHtml(found, listing)}</div>${FOLLOW_LIST}`);
}

export function serve(store: Store, port: number) {
  async function enter(request: Bun.BunRequest, id: string): Promise<Response> {
    // Behind HTTPS, add `secure: true`.
    const options = { httpOnly: true, sameSite: "lax", maxAge: SESSION_MS / 1_000 } as const;
    request.cookies.set("session", await store.startSession(id), options);
    return Response.redirect("/", 303);
  }

  async function home(request: Bun.BunRequest): Promise<Response> {
    const me = await store.memberOfSession(request.cookies.get("session") ?? "");
    return me === undefined ? page(ENTRANCE) : directory(store, me, listingOf(request));
  }

  async function live(request: Bun.BunRequest, server: Bun.Server<undefined>): Promise<Response> {
    const session = request.cookies.get("session") ?? "";
    if ((await store.memberOfSession(session)) === undefined) return refusal("Please log in.", 401);
    // Bun would close the connection while the list stays the same.
    server.timeout(request, 0);
    const headers = { "content-type": "text/event-stream" };
    return new Response(listEvents(store, session, listingOf(request), request.signal), { headers });
  }

  async function signUp(request: Bun.BunRequest): Promise<Response> {
    const form = new URLSearchParams(await request.text());
    const password = field(form, "password", PASSWORD_LENGTH_MIN);
    const id = await store.signUp(field(form, "name"), field(form, "email"), field(form, "country"), password);
    return id === undefined ? refusal("This address has an account already.", 409) : enter(request, id);
  }

  async function logIn(request: Bun.BunRequest): Promise<Response> {
    const form = new URLSearchParams(await request.text());
    const id = await store.checkPassword(field(form, "email"), field(form, "password"));
    return id === undefined ? refusal("The address or the password is wrong.", 401) : enter(request, id);
  }

  async function logOut(request: Bun.BunRequest): Promise<Response> {
    await store.endSession(request.cookies.get("session") ?? "");
    request.cookies.delete("session");
    return Response.redirect("/", 303);
  }

  return Bun.serve({
    hostname: "127.0.0.1",
    port,
    maxRequestBodySize: 16_384,
    routes: {
      "/": { GET: home },
      "/live": { GET: live },
      "/sign-up": { POST: signUp },
      "/log-in": { POST: logIn },
      "/log-out": { POST: logOut },
    },
    error(error) {
      // The database refuses a damaged cursor with InvalidArgumentError.
      if (error instanceof BadRequest || error instanceof InvalidArgumentError) return refusal(error.message, 400);
      console.error(error);
      return refusal("Something went wrong. Please try again.", 500);
    },
  });
}

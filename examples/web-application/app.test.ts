/** Each test has its own database in memory, and its own server on a free port. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { type Database, open } from "envelopedb";
import { serve } from "./app.ts";
import { type Member, openStore, type Store } from "./store.ts";

const PASSWORD = "correct horse";

let db: Database;
let store: Store;
let server: ReturnType<typeof serve>;

beforeEach(async () => {
  db = await open({ path: ":memory:" });
  store = await openStore(db);
  server = serve(store, 0);
});

afterEach(async () => {
  await server.stop();
  await db.close();
});

async function post(path: string, form: Record<string, string>, cookie = "") {
  const request = { method: "POST", body: new URLSearchParams(form), headers: { cookie }, redirect: "manual" } as const;
  const { status, headers } = await fetch(new URL(path, server.url), request);
  return { status, cookie: headers.get("set-cookie")?.split(";")[0] ?? "" };
}

function signUp(name: string, email: string, country = "AT") {
  return post("/sign-up", { name, email, country, password: PASSWORD });
}

async function visit(path: string, cookie: string) {
  const response = await fetch(new URL(path, server.url), { headers: { cookie } });
  const html = await response.text();
  const names = [...html.matchAll(/<li>(.*?)<\/li>/g)].map(([, name]) => name);
  const linked = (label: string) => new RegExp(`href="([^"]*)">${label}`).exec(html)?.[1]?.replaceAll("&amp;", "&");
  return { status: response.status, html, names, next: linked("Next page"), previous: linked("Previous page") };
}

test("of two sign-ups with one address, one succeeds and gets a job", async () => {
  const replies = await Promise.all([signUp("Ann", "ann@example.com"), signUp("Eve", "ANN@example.com")]);
  expect(replies.map(({ status }) => status).sort()).toEqual([303, 409]);
  expect((await db.queue("welcome").counts()).waiting).toBe(1);
});

test("a session begins with the right password, and ends with the log-out", async () => {
  await signUp("Ann", "ann@example.com");
  expect((await post("/log-in", { email: "ann@example.com", password: "guessed" })).status).toBe(401);
  const { cookie } = await post("/log-in", { email: "Ann@example.com", password: PASSWORD });
  expect((await visit("/", cookie)).names).toEqual(["Ann"]);
  await post("/log-out", {}, cookie);
  expect((await visit("/", cookie)).names).toEqual([]);
});

test("the list has pages, a search and counts", async () => {
  const { cookie } = await signUp("Jörg Müller", "joerg@example.com", "CH");
  for (let i = 0; i < 25; i++) {
    const member = { name: `Ann ${i}`, email: `${i}@example.com`, country: "AT", joinedMs: i, passwordHash: "" };
    await db.bucket<Member>("members").put(`id-${i}`, member);
  }
  const first = await visit("/?country=AT", cookie);
  expect(first.names).toHaveLength(20);
  expect(first.html).toMatch(/countries \(26\).*AT \(25\).*CH \(1\)/);
  expect((await visit("/?search=mul", cookie)).html).toMatch(/countries \(1\)<\/a> <a [^>]*>CH \(1\)/);
  const second = await visit(first.next ?? "", cookie);
  expect(second).toMatchObject({ names: ["Ann 4", "Ann 3", "Ann 2", "Ann 1", "Ann 0"], next: undefined });
  expect(await visit(second.previous ?? "", cookie)).toMatchObject({ names: first.names, previous: undefined });
  expect((await visit("/?search=mul+jo", cookie)).names).toEqual(["Jörg Müller"]);
  expect((await visit("/?search=mul&country=AT", cookie)).names).toEqual([]);
  expect((await visit((await visit("/?search=ann", cookie)).next ?? "", cookie)).names).toHaveLength(5);
});

test("the search puts the closest name first", async () => {
  const { cookie } = await signUp("Ann Marie Lee", "marie@example.com");
  await signUp("Ann", "ann@example.com");
  await signUp("Ann Lee", "lee@example.com");
  expect((await visit("/?search=ann", cookie)).names).toEqual(["Ann", "Ann Lee", "Ann Marie Lee"]);
});

test("an open list gets each new member, until its session ends", async () => {
  const { cookie } = await signUp("Ann", "ann@example.com");
  expect((await visit("/live", "")).status).toBe(401);
  const { body } = await fetch(new URL("/live?country=AT", server.url), { headers: { cookie } });
  const events = body!.pipeThrough(new TextDecoderStream()).getReader();
  expect((await events.read()).value).toContain("<ul><li>Ann</li></ul>");
  await signUp("Jörg", "joerg@example.com", "CH");
  await signUp("Bob", "bob@example.com");
  expect((await events.read()).value).toContain("<ul><li>Bob</li><li>Ann</li></ul>");
  await post("/log-out", {}, cookie);
  await signUp("Eve", "eve@example.com");
  expect((await events.read()).done).toBe(true);
});

test("the text of users stays text, and bad input is refused", async () => {
  const { cookie } = await signUp('"><b>Eve', "eve@example.com", '"><b>');
  const { html, names } = await visit(`/?search=${encodeURIComponent('"><b>')}`, cookie);
  expect(names).toEqual(["&quot;&gt;&lt;b&gt;Eve"]);
  expect(html).not.toContain("<b>");
  expect((await visit("/?after=damaged", cookie)).status).toBe(400);
  expect((await signUp("", "nobody@example.com")).status).toBe(400);
});

test("a waiting worker welcomes a new member", async () => {
  const sent = Promise.withResolvers<Member>();
  const worker = store.sendWelcomes(async (member) => sent.resolve(member));
  await signUp("Ann", "ann@example.com");
  expect((await sent.promise).email).toBe("ann@example.com");
  await worker.close();
  expect(await db.queue("welcome").counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
});

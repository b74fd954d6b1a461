/** The console changes only what its user means to change. Each test has its own node and page. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { createAuthority } from "../../src/cli/security/certificate-authority.ts";
import { text } from "../../src/client.ts";
import { runMain, temporaryDirectory } from "../cli/run-main.ts";
import { CHROMIUM, launchBrowser } from "../console/browser.ts";
import { openTab, row, startNode } from "../console/served-console.ts";
import { TestCluster } from "./test-cluster.ts";

const ROOT = join(import.meta.dir, "../..");
const MARKUP = "<img src=x onerror=alert(1)>";
const READ_SHOP = { bucket: "shop", rights: ["read"] };

let browser: Browser;

/** With `users`, the page has to log in. */
async function start(options = {}) {
  const node = await startNode(options);
  const tab = await openTab(browser, node.origin);
  return { ...node, ...tab, [Symbol.asyncDispose]: () => tab.page.close().then(() => node.database.close()) };
}

async function tlsIn(directory: string) {
  const authority = await createAuthority("ours", 1, Date.now());
  const request = { commonName: "n1", hosts: ["127.0.0.1"], purposes: ["server"], days: 1, fromMs: Date.now() };
  const { certificate, key } = await authority.issue(request);
  const files = Object.entries({ tlsCertificate: certificate, tlsKey: key, tlsAuthority: authority.certificate });
  for (const [name, text] of files) await Bun.write(join(directory, name), text);
  return { tlsHttp: "on", ...Object.fromEntries(files.map(([name]) => [name, join(directory, name)])) };
}

describe.skipIf(CHROMIUM === null)("the forms of the console", () => {
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  test("an edit from an old page neither enables a user nor restores rights, over TLS", async () => {
    using directory = temporaryDirectory();
    const users = [{ name: "ann", roles: ["writer"], grants: [READ_SHOP] }];
    await using it = await start({ users, tls: await tlsIn(directory.path) });
    await it.visit("users", "root");
    await it.click("Edit", row("ann"));
    await it.rest("PATCH", "users/ann", { enabled: false, roles: [], grants: [] });
    await it.dialog.getByLabel("reader", { exact: true }).check();
    await it.submit({ "Rate limit in ops/s": "5" }, /“roles” has changed since/);
    await it.dialog.getByLabel("reader", { exact: true }).uncheck();
    await it.submit({ "Key prefix": "a" }, /“grants” has changed since/);
    expect((await it.rest("GET", "users/ann")).rate).toBe(0);
    await it.submit({ "Key prefix": "" });
    expect(await it.rest("GET", "users/ann")).toMatchObject({ enabled: false, roles: [], grants: [], rate: 5 });
    await it.sees("disabled", row("ann"));
    await it.click("Edit", row("ann"));
    await it.dialog.getByLabel("reader", { exact: true }).check();
    await it.dialog.getByLabel("May log in").check();
    await it.submit();
    expect(await it.rest("GET", "users/ann")).toMatchObject({ enabled: true, roles: ["reader"], grants: [], rate: 5 });
  });

  test("an old page restores neither the grants of a role nor a setting", async () => {
    await using it = await start({ users: [] });
    await it.rest("POST", "roles", { name: "clerk", grants: [READ_SHOP, { bucket: "pay", rights: ["read"] }] });
    await it.visit("users", "root");
    await it.click("Edit", row("clerk"));
    await it.rest("PUT", "roles/clerk", { grants: [READ_SHOP] });
    await it.dialog.getByLabel("write").first().check();
    await it.submit({}, /has changed since/);
    await it.dialog.getByLabel("write").first().uncheck();
    await it.submit();
    expect((await it.rest("GET", "roles/clerk")).grants).toMatchObject([READ_SHOP]);

    await it.visit("settings");
    await it.click("Change", row("slowLogMicros"));
    await it.rest("PATCH", "settings", { slowLogMicros: "777" });
    await it.submit();
    const { settings } = await it.rest("GET", "settings");
    expect(settings.find(({ name }) => name === "slowLogMicros").value).toBe("777");
  });

  test("the row and the form of a user show what a role opens", async () => {
    await using it = await start({ users: [{ name: "ann", roles: ["reader"], grants: [READ_SHOP] }] });
    await it.visit("users", "root");
    await it.sees(/read on all buckets\s+by the role reader/, row("ann"));
    await it.click("New user");
    await it.dialog.getByLabel("reader", { exact: true }).check();
    await it.click("Add a grant");
    await it.sees(/read on all buckets\s+by the role reader/, "dialog");
    await it.sees("does not narrow", "dialog");
  });

  test("Set TTL shows the time that is left, and removes the expiry only if the field is emptied", async () => {
    await using it = await start();
    const expiry = async () => (await it.rest("GET", "buckets/shop/keys/a/ttl")).expiresAtMs;
    await it.database.bucket("shop").put("a", 1, { ttlMs: 7_200_000 });
    const before = await expiry();
    await it.visit("keys?bucket=shop&key=a");
    await it.click("Set TTL");
    const shown = await it.dialog.getByLabel("Time to live").inputValue();
    expect(shown).toMatch(/^7\d{3}s$/);
    await it.submit({ "Time to live": "0" }, /longer than 0/);
    await it.submit({ "Time to live": shown });
    expect(await expiry()).toBe(before);
    await it.click("Set TTL");
    await it.submit({ "Time to live": "" });
    await it.sees("no expiry");
    await it.click("Set TTL");
    await it.rest("PUT", "buckets/shop/keys/a/ttl", { ttlMs: 7_200_000 });
    await it.submit();
    expect(await expiry()).not.toBeNull();
  });

  test.each([
    ["flushdb async", "Name of the bucket", "shop"],
    [String.raw` "\x46LUSHALL"`, "Name of the command", "FLUSHALL"],
    ["bucket  DROP 'shop'", "Name of the bucket", "shop"],
  ])("%s runs only after a confirmation", async (line, label, name) => {
    await using it = await start();
    await it.database.bucket("shop").put("a", 1);
    await it.visit("commands?bucket=shop");
    const enter = async () => {
      await it.page.getByLabel("Command", { exact: true }).fill(line);
      await it.page.keyboard.press("Enter");
    };
    await enter();
    await it.submit({ [label]: "other" }, /This is not the name/);
    await it.click("Cancel");
    await it.dialog.waitFor({ state: "detached" });
    expect(await it.database.bucket("shop").get("a")).toBe(1);
    await enter();
    await it.submit({ [label]: name });
    await it.sees(/^OK$/, "[role=log]");
  });

  test("a failed logout says so", async () => {
    await using it = await start({ users: [] });
    await it.visit("buckets", "root");
    await it.sees("shop");
    await it.page.route("**/v1/session", (route) =>
      route.request().method() === "DELETE" ? route.fulfill({ status: 502 }) : route.continue(),
    );
    await it.click("Log out root");
    await it.sees("you may still be logged in");
    await it.page.unrouteAll();
    await it.click("Log out root");
    await it.sees("Log in with a user");
  });

  test("Find runs its placeholder on the README's import, names a misspelt field, and returns on Back", async () => {
    await using it = await start();
    const [, file, flags] = /run import (\S+) (.*)/.exec(await Bun.file(join(ROOT, "README.md")).text());
    expect((await runMain(["import", join(ROOT, file), ...flags.split(" "), "--target", it.client])).code).toBe(0);
    await it.visit("find?bucket=cities");
    const where = it.page.getByLabel("Where");
    const find = async (text: string) => {
      await where.fill(text);
      await where.press("Enter");
    };
    const example = await where.getAttribute("placeholder");
    await find(example);
    await it.sees(/“New index”.* \{ "country": "string", "population": "number" \}.*“Read all keys if no index fits”/);
    await find('{"contry": "AT"}');
    await it.sees(/No value of this bucket has the field “contry”.*id, name, country/);
    expect(await it.page.locator("[role=alert]").textContent()).not.toContain("index");
    await it.page.getByLabel("Read all keys").check();
    await find(JSON.stringify({ $or: [{ country: "XX" }, { [MARKUP]: 1 }] }));
    await it.sees(`has the field “${MARKUP}”`);
    await find('{"country": "XX"}');
    await it.sees("No value matches.");
    await find(example);
    await it.page.getByRole("link", { name: "graz" }).click();
    await it.sees("300000", ".browser");
    await it.page.goBack();
    await it.sees("Graz", "[aria-label=Results]");
    expect([await where.inputValue(), await it.page.getByLabel("Read all keys").isChecked()]).toEqual([example, true]);
    await it.page.goBack();
    await it.sees("No value matches.");
    expect(await where.inputValue()).toBe('{"country": "XX"}');
  });

  test("Find shows the total, and the counts of a field as text with all digits", async () => {
    await using it = await start();
    const kinds = [JSON.stringify(MARKUP), JSON.stringify(MARKUP), '"value"', "9007199254740993"];
    const rows = kinds.map((kind, at) => [`counted${at}`, `{"n":1,"kind":${kind}}`]);
    await it.database.bucket("shop", { codec: text }).putMany(rows);
    await it.visit(`find?bucket=shop&scan=1&rows=2&where=${encodeURIComponent('{"n":1}')}`);
    await it.sees("4 matches");
    await it.page.getByLabel("Count by").fill("kind");
    await it.page.getByLabel("Count by").press("Enter");
    await it.sees(MARKUP, "[aria-label=Counts]");
    const cells = await it.page.locator("[aria-label=Counts] td").allTextContents();
    expect(cells).toEqual([MARKUP, "2", "9007199254740993", "1", "value", "1"]);
  });

  test("a bucket takes 0 for a duration, keeps the settings of others, and gets no twin", async () => {
    await using it = await start();
    await it.rest("PATCH", "buckets/shop", { history: 3_600_000 });
    await it.visit("buckets");
    await it.click("Settings", row("shop"));
    await it.rest("PATCH", "buckets/shop", { changes: 60_000 });
    await it.submit({ History: "0" });
    expect(await it.rest("GET", "buckets/shop")).toMatchObject({ history: 0, changes: 60_000 });
    await it.click("New bucket");
    await it.submit({ Name: "shop " }, /exists/);
  });

  test("with a node down, Cluster first says which data is available", async () => {
    const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
    await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
    await cluster.leader(0);
    const client = await cluster.client([0]);
    using __ = { [Symbol.dispose]: () => client.close() };
    const created = await client.command("BUCKET", "CREATE", "carts", "CONSISTENCY", "quorum", "REPLICAS", "2");
    expect(created.kind).not.toBe("error");
    await using page = await browser.newPage();
    await page.goto(`http://${(await cluster.status(0)).addresses.http}/console/`);
    await cluster.kill(2);
    await page.getByText(/n3 does not answer\.Some keys of quorum buckets with 2 replicas lack a majority/).waitFor();
    await client.command("BUCKET", "DROP", "carts", "CONFIRMED");
    await page.getByText(/n3 does not answer\.All data is available\. One more failure can stop the reads/).waitFor();
  });

  test("a user is offered only the changes that the rights allow", async () => {
    const grants = [{ bucket: "sh*", prefix: "own:", rights: ["write"] }];
    await using it = await start({ users: [{ name: "ann", roles: ["reader"], grants }] });
    for (const key of ["own:1", "other"]) await it.database.bucket("shop").put(key, 1);
    await it.database.bucket("shop").indexes.create("byRank", { fields: { rank: "number" } });
    const offered = async (address: string, text: string, user?: string) => {
      await it.visit(address, user);
      await it.sees(text);
      return (await it.buttons()).filter((name) => /^(New|Edit|Set|Delete|Drop|Empty|Move)/.test(name));
    };
    expect(await offered("buckets", "shop", "ann")).toEqual([]);
    expect(await offered("keys?bucket=0", "Choose a key")).toEqual([]);
    expect(await offered("keys?bucket=shop&key=other", "no expiry")).toEqual(["New key"]);
    expect(await offered("find?bucket=shop", "byRank")).toEqual([]);
    expect(await offered("keys?bucket=shop&key=own:1", "no expiry")).toEqual(["New key", "Edit", "Set TTL", "Delete"]);
  });
});

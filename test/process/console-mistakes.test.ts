/** The console misleads nobody who makes a mistake. The tests share a node; each changes only names of its own. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Browser, Locator } from "playwright-core";
import { PermanentJobError } from "../../src/client.ts";
import { CHROMIUM, launchBrowser, violationsOf } from "../console/browser.ts";
import { openTab, row, startNode } from "../console/served-console.ts";

const USERS = [
  { name: "reader", roles: ["reader"] },
  { name: "tenant", grants: ["t:", "u:"].map((prefix) => ({ bucket: "ten*", prefix, rights: ["read"] })) },
];

let browser: Browser;
let node: Awaited<ReturnType<typeof startNode>>;
type Tab = Awaited<ReturnType<typeof openTab>>;

const say = (bucket: string, line: string) => node.rest("POST", "console/commands", { bucket, line });
const keysIn = ({ page }: Tab) => page.locator("[aria-label=Results] .key-name").allTextContents();

async function visit(address: string, user = "root"): Promise<Tab> {
  const tab = await openTab(browser, node.origin);
  await tab.visit(address, user);
  await tab.sees("connected to");
  return tab;
}

async function bucketWith(name: string, values: Record<string, unknown>): Promise<void> {
  await node.rest("POST", "buckets", { name });
  await node.database.bucket(name).putMany(Object.entries(values));
}

async function find(it: Tab, fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields)) await it.page.getByLabel(label, { exact: true }).fill(text);
  await it.click("Find", "form");
}

async function enter({ page }: Tab, line: string): Promise<void> {
  await page.getByLabel("Command", { exact: true }).fill(line);
  await page.keyboard.press("Enter");
}

/** Whether the element lies in the window, and nothing covers or clips its upper and lower edge. */
function isInView(element: Locator): Promise<boolean> {
  return element.evaluate((one) => {
    const { x, width, top, bottom } = one.getBoundingClientRect();
    return [top + 1, bottom - 1].every((y) => one.contains(document.elementFromPoint(x + width / 2, y)));
  });
}

describe.skipIf(CHROMIUM === null)("mistakes in the console", () => {
  beforeAll(async () => {
    [browser, node] = await Promise.all([launchBrowser(), startNode({ users: USERS })]);
    const towns = Array.from({ length: 130 }, (_, i) => [`t${100 + i}`, { rank: i, place: { country: "AT" } }]);
    await bucketWith("towns", { ...Object.fromEntries(towns), z: { rank: 999, rare: 1 } });
  });
  afterAll(() => Promise.all([browser?.close(), node?.database.close()]));

  test("Find names a misspelt field also above a list that is not empty", async () => {
    await using it = await visit("find?bucket=towns&scan=1");
    for (const [Where, order, field] of [
      ["", "rnak", "rnak"],
      ['{"place.contry": {"ne": "AT"}}', "", "place.contry"],
      ['{"$not": {"rang": 1}}', "", "rang"],
      ["", "$relevence", "$relevence"],
    ]) {
      await find(it, { Where, "Order by": order });
      await it.sees(`has the field “${field}”`, "[role=alert]");
    }
    await it.sees("write $relevance", "[role=alert]");
    // Only a value beyond the page and the sample has this field.
    await find(it, { Where: '{"rare": {"exists": false}, "$.place.country": "AT"}', "Order by": "rank" });
    await it.page.locator("[role=alert]").waitFor({ state: "detached" });
    await it.sees("t100");
    expect(await it.page.locator("[role=alert]").count()).toBe(0);
  });

  test("an index on a field that no value has needs a confirmation", async () => {
    await bucketWith("indexed", { a: { rank: 1 } });
    await using it = await visit("find?bucket=indexed");
    await it.click("New index");
    await it.submit({ Name: "byRank", Fields: '{"rnak": "number"}' }, /has the field “rnak”/);
    await it.dialog.getByLabel("Continue anyway").check();
    await it.submit({ Fields: '[{"name": "rank", "path": "later", "type": "number"}]' }, /has the field “later”/);
    expect((await node.rest("GET", "buckets/indexed/indexes")).indexes).toEqual([]);
    await it.dialog.getByLabel("Continue anyway").check();
    await it.submit();
    await it.sees("rank: number", row("byRank"));
  });

  test("the advice for an index fits its form, and the search box ranks", async () => {
    const values = {
      1: { title: "ink", body: "jam on the third floor", n: 1 },
      2: { title: "jam", body: "jam", n: 2 },
    };
    await bucketWith("tickets", values);
    await using it = await visit("find?bucket=tickets");
    await find(it, { Where: '{"$search": "jam"}' });
    const [advice] = /\{.*\}/.exec(await it.page.locator("[role=alert]").textContent());
    expect(JSON.parse(advice)).toEqual({ title: "searchable", body: "searchable" });
    await it.click("Create this index");
    expect(await it.dialog.getByLabel("Fields").inputValue()).toBe(advice);
    await it.submit({ Name: "byText" });
    // The query runs again when the index is ready.
    await it.sees("index byText");
    await find(it, { Where: "", Search: '"ja' });
    await it.page.locator("[aria-label=Results] tbody tr:first-child").getByText("2").first().waitFor();
    expect(await keysIn(it)).toEqual(["2", "1"]);
    await find(it, { Where: '{"n": 1}' });
    await it.page.locator(row("2")).waitFor({ state: "detached" });
    await it.sees("third floor");
    await find(it, { Where: "", Search: " " });
    await it.sees("no index was used");
  });

  test("Find has a choice of rows, and Back returns to the page", async () => {
    await using it = await visit("find?bucket=towns&where={}");
    await it.click("Next");
    await it.page.getByRole("link", { name: "t125" }).click();
    await it.sees("no expiry");
    await it.page.goBack();
    await it.sees("page 2");
    expect((await keysIn(it))[0]).toBe("t125");
    await it.page.getByLabel("Rows").selectOption("100");
    await it.sees("t199");
    await it.click("Next");
    await it.sees("t229");
    expect((await keysIn(it)).length).toBe(31);
  });

  test("the advice for an index has the types and the text fields of the values", async () => {
    const item = { status: "active", price: 5, sale: { isOn: true, note: "while stocks last" } };
    await bucketWith("priced", { a: item, b: item, c: { ...item, price: "on request" } });
    await using it = await visit("find?bucket=priced");
    for (const [query, fields] of [
      [{ Where: '{"status":"active"}', "Order by": "price" }, '{"status":"string","price":"number"}'],
      [{ Where: "", "Order by": "sale.isOn" }, '{"sale.isOn":"boolean"}'],
      [{ Search: "stocks", "Order by": "" }, '{"status":"searchable","sale.note":"searchable"}'],
    ]) {
      await find(it, query);
      await it.sees(query.Search ? "$search" : query["Order by"], "[role=alert]");
      await it.click("Create this index");
      expect(JSON.parse(await it.dialog.getByLabel("Fields").inputValue())).toEqual(JSON.parse(fields));
      await it.submit({ Name: `by${fields.length}` });
      await it.sees(`index by${fields.length}`);
      expect((await keysIn(it)).length).toBe(3);
    }
  });

  test("Find brings its answer into view below many indexes", async () => {
    await bucketWith("crowded", { a: { n: 1 } });
    for (const name of "abcdefgh")
      await node.rest("PUT", `buckets/crowded/indexes/${name}`, { fields: { [name]: "number" } });
    await using it = await visit("find?bucket=crowded&scan=1");
    await it.page.locator(row("h")).waitFor();
    for (const [Where, answer] of [
      ['{"n": 1}', "[aria-label=Results] .key-name"],
      ['{"m": 1}', "[role=alert]"],
    ]) {
      await it.page.evaluate(() => scrollTo(0, 0));
      await find(it, { Where });
      await it.page.locator(answer).waitFor();
      expect(await isInView(it.page.locator(answer))).toBe(true);
    }
  });

  test("Find says that a page has ended for its size", async () => {
    await bucketWith("large", Object.fromEntries([..."abcdef"].map((key) => [key, "x".repeat(900_000)])));
    await using it = await visit("find?bucket=large&where={}");
    await it.page.locator(row("a")).waitFor();
    expect(await it.page.locator("main").textContent()).toContain("Large values limit this page to 4 rows.");
    await it.click("Next");
    await it.page.locator(row("f")).waitFor();
    expect(await it.page.locator("main").textContent()).not.toContain("Large values");
    await it.click("Previous");
    await it.page.locator(row("a")).waitFor();
  });

  test("Find shows the plan of its query, with markup as text", async () => {
    await using it = await visit(`find?bucket=towns&scan=1&where=${encodeURIComponent('{"motto":"<b>"}')}`);
    await it.page.locator("summary", { hasText: "Plan" }).click();
    expect(await it.page.locator("details pre").textContent()).toContain('\n  tested on values: motto = "<b>"\n');
  });

  test("Where says that it takes no is(…)", async () => {
    await using it = await visit("find?bucket=towns");
    await find(it, { Where: "{ rank: is({ gte: 5 }) }" });
    expect(await it.page.getByRole("alert").textContent()).toMatch(/^Where: .*without is\(…\)/s);
  });

  test("an error about two settings of a bucket uses the labels of the form", async () => {
    await node.rest("POST", "buckets", { name: "records", integrity: "ledger" });
    await using it = await visit("buckets");
    const refusal = async (fields: Record<string, string>): Promise<string> => {
      await it.submit(fields, /needs a|is refused|only a ledger has/);
      const text = await it.dialog.getByRole("alert").textContent();
      await it.click("Cancel");
      return text;
    };
    for (const [fields, text] of [
      [{ Eviction: "lru" }, "Eviction: This setting needs a Size limit or a Key limit"],
      [
        { Eviction: "lru", "Key limit": "5", Integrity: "ledger" },
        "Eviction: This setting is refused, because a ledger",
      ],
      [{ Batch: "8" }, "Batch: only a ledger"],
    ]) {
      await it.click("New bucket");
      expect(await refusal({ Name: "refused", ...fields })).toStartWith(text);
    }
    await it.click("Settings", row("records"));
    expect(await refusal({ "Default expiry": "1h" })).toStartWith("Default expiry: This setting is refused");
  });

  test("FT.DROPINDEX with DD runs only after a confirmation", async () => {
    await bucketWith("documents", { a: { n: 1 } });
    await say("documents", "FT.CREATE all ON JSON SCHEMA $.n AS n NUMERIC");
    await using it = await visit("commands?bucket=documents");
    await enter(it, "ft.dropindex all dd");
    await it.submit({ "Name of the index": "other" }, /This is not the name/);
    expect(await say("documents", "EXISTS a")).toBe(":1\r\n");
    await it.submit({ "Name of the index": "all" });
    await it.sees(/^OK$/, "[role=log]");
    expect(await say("documents", "EXISTS a")).toBe(":0\r\n");
  });

  test("a reply that arrives after its page was left is in the transcript, but not after a logout", async () => {
    await using it = await visit("commands?bucket=shop");
    const runWhile = async (line: string, meanwhile: () => Promise<void>): Promise<void> => {
      const held = Promise.withResolvers();
      await it.page.route("**/console/commands", (route) => held.resolve(route), { times: 1 });
      await enter(it, line);
      const route = await held.promise;
      const response = await route.fetch();
      await meanwhile();
      await Promise.all([
        it.page.waitForEvent("requestfinished", (one) => one === route.request()),
        route.fulfill({ response }),
      ]);
    };
    await it.sees("Tab completes");
    await runWhile("ECHO away", () => it.visit("buckets").then(() => it.sees("All buckets")));
    expect(it.page.url()).toEndWith("#/buckets");
    await it.visit("commands?bucket=shop");
    await it.sees('"away"', "[role=log]");
    await runWhile("ECHO secret", () => it.click("Log out root").then(() => it.sees("Log in with")));
    await it.visit("commands?bucket=shop", "reader");
    await enter(it, "PING");
    await it.sees("PONG", "[role=log]");
    expect(await it.page.locator("[role=log]").textContent()).not.toContain("secret");
  });

  test("a prefix may be typed as the table prints it, and a star that is a character survives an edit", async () => {
    const starred = { bucket: "shop", prefix: "a*", rights: ["read"] };
    await node.rest("POST", "roles", { name: "starred", grants: [starred] });
    await using it = await visit("users");
    await it.click("New role");
    await it.click("Add a grant");
    await it.submit({ Name: "typed", Buckets: "towns", "Key prefix": "t:*" });
    expect((await node.rest("GET", "roles/typed")).grants).toMatchObject([{ bucket: "towns", prefix: "t:" }]);
    await it.click("Edit", row("typed"));
    await it.submit({ "Key prefix": "t:*:name" }, /Key prefix: .* no pattern/);
    await it.click("Cancel");
    await it.click("Edit", row("starred"));
    await it.dialog.getByLabel("write").check();
    await it.submit();
    expect((await node.rest("GET", "roles/starred")).grants).toMatchObject([{ ...starred, rights: ["read", "write"] }]);
  });

  test("a grant on a bucket with a stray space is refused, and one on an unknown bucket is marked", async () => {
    await using it = await visit("users");
    await it.click("New role");
    await it.click("Add a grant");
    await it.submit({ Name: "spaced", Buckets: "towns " }, /"towns " .* space/);
    await it.submit({ Buckets: "twons" });
    await it.sees("no such bucket", row("spaced"));
    expect(await it.page.locator(row("root")).textContent()).not.toContain("no such bucket");
  });

  test("Keys starts at the prefix of a grant with a pattern, and links to the other prefixes", async () => {
    await bucketWith("tenants", { "t:1": 1, "u:2": 2, other: 3 });
    await using it = await visit("keys", "tenant");
    await it.sees("t:1", ".key-list");
    await it.page.getByRole("link", { name: "u:", exact: true }).click();
    await it.sees("u:2", ".key-list");
  });

  test("a reader gets no empty download of a hash", async () => {
    await say("shop", "HSET hash field value");
    await using it = await visit("keys?bucket=shop&key=hash", "reader");
    await it.sees("field", "[aria-label=Members]");
    expect(await it.buttons()).not.toContain("Download");
  });

  test("a mistyped token does not count as revoked", async () => {
    const { id } = await node.rest("POST", "tokens", { user: "reader", seconds: 60 });
    await using it = await visit("users");
    await it.click("Revoke a token");
    await it.submit({ "Token id": (id[0] === "0" ? "1" : "0") + id.slice(1) }, /typing error/);
    await it.submit({ "Token id": "a".repeat(32) }, /cannot tell/);
    await it.submit({ "Token id": id });
    expect((await node.rest("GET", "tokens")).revoked).toEqual([id]);
  });

  test("Buckets shows the numbered buckets that have keys", async () => {
    await say("7", "SET a 1");
    await using it = await visit("buckets");
    await it.page.locator(row("7")).waitFor();
    expect(await it.page.locator(row("8")).count()).toBe(0);
  });

  test("the error of a new bucket is in view, and names its field", async () => {
    await using it = await visit("buckets");
    await it.click("New bucket");
    for (const [label, text] of Object.entries({ "Size limit": "much", Eviction: "often", History: "60" })) {
      const field = it.dialog.getByLabel(label, { exact: true });
      await it.dialog.getByLabel("Name", { exact: true }).fill("refused");
      await field.fill(text);
      await field.press("Enter");
      await it.sees(text, "dialog [role=alert]");
      expect(await isInView(it.dialog.getByRole("alert"))).toBe(true);
      expect(await it.dialog.getByRole("alert").textContent()).toStartWith(`${label}: `);
      expect(await isInView(field)).toBe(true);
      await field.fill("");
    }
    await it.submit({ Name: "a/b" }, /invalid bucket name/);
    expect(await isInView(it.dialog.getByRole("alert"))).toBe(true);
    expect(await violationsOf(it.page)).toEqual([]);
  });

  test.each(["raft", "quorum"])("a new %s bucket takes every placeholder of its form", async (kind) => {
    await using it = await visit("buckets");
    await it.click("New bucket");
    await it.dialog.getByLabel("Kind").selectOption(kind);
    for (const field of await it.dialog.locator("[placeholder]").all())
      await field.fill(await field.getAttribute("placeholder"));
    await it.submit({ Name: kind });
    expect(await node.rest("GET", `buckets/${kind}`)).toMatchObject({ history: 0, group: "", quotaBytes: 0 });
  });

  test("a size may have a decimal unit or a fraction", async () => {
    await using it = await visit("buckets");
    await it.click("New bucket");
    await it.submit({ Name: "sized", "Size limit": "10MB", "Redis's maxmemory": "1.5 MiB" });
    expect(await node.rest("GET", "buckets/sized")).toMatchObject({ quotaBytes: 1e7, maxmemory: 1.5 * 2 ** 20 });
  });

  test("Log out is in view, also in a low window", async () => {
    await using it = await visit("buckets");
    for (const height of [800, 500]) {
      await it.page.setViewportSize({ width: 1280, height });
      expect(await isInView(it.page.getByRole("button", { name: "Log out" }))).toBe(true);
    }
  });

  test("a long error of a job takes a few lines until it is opened", async () => {
    const queue = node.database.queue("mail");
    await queue.add(1, { id: "long" });
    const worker = queue.work(() => Promise.reject(new PermanentJobError(`${"at a place ".repeat(80)}the end`)), {
      onError: () => undefined,
    });
    await using _ = worker;
    await using it = await visit("queues");
    await it.page.getByRole("link", { name: "Failed jobs" }).click();
    expect((await it.page.locator(row("long")).boundingBox()).height).toBeLessThan(160);
    await it.page.locator(`${row("long")} summary`).click();
    await it.sees("the end");
  });
});

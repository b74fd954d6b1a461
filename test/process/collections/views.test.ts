/** Collections in the console, in headless Chromium, and in the screen of `explore`. */
import { afterAll, expect, test } from "bun:test";
import { ExploreScreen } from "../../../src/cli/terminal/explore-screen.ts";
import { connect } from "../../../src/client.ts";
import { CHROMIUM, launchBrowser, newPage } from "../../console/browser.ts";
import { serve } from "../../server/http/served.ts";
import { until } from "../../until.ts";

const MARKUP = `<img src=x onerror="alert(1)">\u202e`;
const served = await serve();
const database = await connect(`envelopedb://${served.client}`);
afterAll(() => database.close().then(() => served.database.close()));
const bucket = database.bucket("0");
await bucket.call("hset", "doc", [MARKUP, MARKUP, "vector", new Uint8Array(6144).fill(0xff), "title", "Red shoe"]);
await bucket.call(
  "rpush",
  "jobs",
  Array.from({ length: 60 }, (_, i) => `job ${i}`),
);
await bucket.call("sadd", "seen", ["ann"]);
await bucket.call("zadd", "top", [1.5, "bob"]);
await bucket.call("xadd", "visits", ["7-1", "path", "/home"]);

test.skipIf(CHROMIUM === null)("the console lists types, pages through members, and deletes a collection", async () => {
  await using browser = await launchBrowser();
  const page = await newPage(browser);
  const sees = (text: string, within = "tbody") =>
    page.locator(within).getByText(text, { exact: true }).first().waitFor();
  const open = (key: string) => page.getByRole("link", { name: new RegExp(`^${key} `) }).click();
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  await page.goto(`http://${served.address}/console/#/keys`);
  await page.getByRole("link", { name: /^top sorted set · 1 member · \d+ B$/ }).waitFor();
  for (const [key, text] of Object.entries({ seen: "ann", top: "1.5", visits: "7-1", jobs: "job 49" })) {
    await open(key);
    await sees(text);
  }
  await click("Next members");
  await sees("job 59");
  await open("doc");
  await sees(String.raw`<img src=x onerror="alert(1)">\u{202e}`);
  await page.locator("tbody summary").click();
  await page.locator("tbody pre").waitFor();
  expect(await page.locator("img").count()).toBe(0);
  await click("Delete");
  await page.locator("form [type=submit]").click();
  await until(async () => !(await bucket.has("doc")));
});

test("explore turns the pages of a list", async () => {
  const prefix = Buffer.from("j");
  const screen = new ExploreScreen(database, "0", {
    prefix,
    from: prefix,
    separators: ":",
    entriesMax: 9,
    isExact: false,
  });
  const text = () =>
    screen
      .lines({ columns: 100, rows: 60 })
      .map((line) => line.map(({ text }) => text).join(""))
      .join("\n");
  screen.start(() => undefined);
  const steps = {
    u: /jobs +\d+ B +list/,
    enter: /60 elements.*n next.*49 +job 49$/s,
    n: /page 2: p previous.*job 59$/s,
    p: /job 49$/,
  };
  for (const [key, shown] of Object.entries(steps)) {
    screen.press(key);
    await until(() => shown.test(text()));
  }
});

/** A node in this process, and tabs of a browser that use its console. */
import { expect } from "bun:test";
import type { Browser } from "playwright-core";
import { open } from "../../src/embedded.ts";

const PASSWORD = "correct-horse";

export const row = (text: string): string => `tr:has(td:first-child :text-is("${text}"))`;

/** A node with the bucket `shop`. With `users`, there is also `root`. */
export async function startNode({ users = null, tls = {} } = {}) {
  const database = await open({ path: ":memory:", logLevel: "silent" });
  const { http, client } = await database.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0", ...tls });
  const origin = `${"tlsHttp" in tls ? "https" : "http"}://${http}`;
  const ca = "tlsHttp" in tls ? await Bun.file(tls.tlsAuthority).text() : undefined;
  const headers = { "content-type": "application/json" };
  const rest = async (method: string, path: string, body?: object) => {
    const response = await fetch(`${origin}/v1/${path}`, { method, headers, body: JSON.stringify(body), tls: { ca } });
    expect(response.status).toBeLessThan(300);
    const text = await response.text();
    return path === "console/commands" ? text : JSON.parse(text || "null");
  };
  await rest("POST", "buckets", { name: "shop" });
  for (const user of users === null ? [] : [{ name: "root", roles: ["admin", "cluster"] }, ...users]) {
    await rest("POST", "users", { password: PASSWORD, ...user });
    headers.authorization = `Basic ${btoa(`root:${PASSWORD}`)}`;
  }
  return { database, client, origin, rest };
}

/** A tab with its own cookies, in the window of a laptop. */
export async function openTab(browser: Browser, origin: string) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true });
  const dialog = page.locator("dialog");
  const sees = (text: string | RegExp, within = "main") => page.locator(within).getByText(text).first().waitFor();
  return {
    page,
    dialog,
    sees,
    click: (name: string, within = "body") => page.locator(within).getByRole("button", { name, exact: true }).click(),
    buttons: (within = "main") => page.locator(within).getByRole("button").allTextContents(),
    async visit(address: string, user?: string): Promise<void> {
      await page.goto(`${origin}/console/#/${address}`);
      if (user === undefined) return;
      await page.getByLabel("User").fill(user);
      await page.getByLabel("Password").fill(PASSWORD);
      await page.keyboard.press("Enter");
    },
    /** Fills the open dialog and submits it. */
    async submit(fields: Record<string, string> = {}, refusal?: RegExp): Promise<void> {
      for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label, { exact: true }).fill(text);
      await dialog.locator("[type=submit]").click();
      await (refusal === undefined ? dialog.waitFor({ state: "detached" }) : sees(refusal, "dialog"));
    },
    [Symbol.asyncDispose]: () => page.close(),
  };
}

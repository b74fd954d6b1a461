/** Every link between the pages leads somewhere, and so does every page that the code names. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { anchorsOf, codeIn, PAGES, ROOT, textOf } from "./pages.ts";

/** Changed by hand only; what is built from them follows. */
const SOURCES = ["src", "test", "bench", "packaging", "workers"];

function brokenLinks(page: string): string[] {
  const links = [...textOf(page).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = ""]) => link);
  return links.filter((link) => {
    if (/^https?:/.test(link)) return false;
    const [path = "", anchor] = link.split("#");
    const target = path === "" ? page : normalize(join(dirname(page), path));
    if (!existsSync(join(ROOT, target))) return true;
    return anchor !== undefined && !anchorsOf(target).has(anchor);
  });
}

test.each(["README.md", ...PAGES])("the links of %s hold", (page) => {
  expect(brokenLinks(page)).toEqual([]);
});

test("the README has every page", () => {
  const readme = textOf("README.md");
  expect(PAGES.filter((page) => !readme.includes(`(${page})`))).toEqual([]);
});

test("pages that the code names are there", () => {
  const files = SOURCES.flatMap((folder) =>
    (readdirSync(join(ROOT, folder), { recursive: true }) as string[]).map((name) => `${folder}/${name}`),
  );
  const named = files
    .filter((path) => /\.(ts|sh)$/.test(path) && !path.includes("node_modules"))
    .flatMap((path) => [...textOf(path).matchAll(/\bdocs\/[a-z/-]+\.md\b/g)].map(([page]) => ({ path, page })));
  expect(named.length).toBeGreaterThan(5);
  expect(named.filter(({ page }) => !existsSync(join(ROOT, page)))).toEqual([]);
});

test("source files that the pages name are there", () => {
  const missing = PAGES.flatMap((page) =>
    codeIn(textOf(page))
      .filter((code) => /^(src|test|bench)\/[\w./-]+$/.test(code) && !existsSync(join(ROOT, code)))
      .map((path) => ({ page, path })),
  );
  expect(missing).toEqual([]);
});

test("files that the page about the architecture names are there", () => {
  const missing: string[] = [];
  let folder = "";
  for (const name of codeIn(textOf("docs/internals/architecture.md")).filter((code) => /^[\w/-]+\.ts$/.test(code))) {
    // A name alone lies beside the file named before it.
    const path = name.includes("/") ? name : join(folder, name);
    folder = dirname(path);
    if (!existsSync(join(ROOT, "src", path)) && !existsSync(join(ROOT, path))) missing.push(path);
  }
  expect(missing).toEqual([]);
});

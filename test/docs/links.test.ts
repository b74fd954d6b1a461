/** Every link between the pages leads somewhere, and so does every page that the code names. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { anchorsOf, codeIn, PAGES, ROOT, textOf } from "./pages.ts";

/** Changed by hand only; what is built from them follows. */
const SOURCES = ["src", "test", "bench", "packaging", "workers"];

const ALL_PAGES = ["README.md", "CONTRIBUTING.md", ...PAGES];

/** The links to other files in `text`, which is a part of `page`. Their targets are paths from the root. */
function linksIn(page: string, text = textOf(page)): { target: string; anchor: string | undefined }[] {
  return [...text.matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link = ""]) => {
    const [path = "", anchor] = link.split("#");
    return { target: path === "" ? page : normalize(join(dirname(page), path)), anchor };
  });
}

test.each(ALL_PAGES)("the links of %s hold", (page) => {
  const broken = linksIn(page).filter(
    ({ target, anchor }) => !existsSync(join(ROOT, target)) || (anchor !== undefined && !anchorsOf(target).has(anchor)),
  );
  expect(broken).toEqual([]);
});

test("a link that leaves the package says that its target is in the repository", () => {
  const isPacked = (path: string): boolean =>
    path === "README.md" || manifest.files.some((folder) => path.startsWith(`${folder}/`));
  const packed = ALL_PAGES.filter(isPacked);
  expect(packed).toContain("docs/guide/concepts.md");
  expect(packed).toContain("docs/reference/settings.md");
  expect(packed).toContain("docs/internals/binary-protocol.md");
  const leaving = packed.flatMap((page) =>
    linksIn(page, textOf(page).replace(/^.*in the repository.*$/gm, ""))
      .filter(({ target }) => !isPacked(target))
      .map(({ target }) => ({ page, target })),
  );
  expect(leaving).toEqual([]);
});

test("the package has the example files that its pages use", () => {
  const used = ALL_PAGES.flatMap((page) => textOf(page).match(/\bexamples\/[\w.-]+\w/g) ?? []);
  expect(used).toContain("examples/cities.csv");
  expect(used.filter((path) => !manifest.files.includes(dirname(path)))).toEqual([]);
});

test("the README has every page of the guide", () => {
  const readme = textOf("README.md");
  expect(PAGES.filter((page) => page.startsWith("docs/guide/") && !readme.includes(`(${page})`))).toEqual([]);
});

test("another page links to every page", () => {
  const linked = ALL_PAGES.flatMap((page) => linksIn(page).flatMap(({ target }) => (target === page ? [] : target)));
  expect(PAGES.filter((page) => !linked.includes(page))).toEqual([]);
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
  const missing = ALL_PAGES.flatMap((page) =>
    codeIn(textOf(page))
      .filter((code) => /^(src|test|bench|docs|deploy)\/[\w./-]+$/.test(code) && !existsSync(join(ROOT, code)))
      .map((path) => ({ page, path })),
  );
  expect(missing).toEqual([]);
});

test.each(["architecture", "code-map", "modules"])("the files that %s.md names exist", (page) => {
  const missing: string[] = [];
  let folder = "";
  for (const name of codeIn(textOf(`docs/internals/${page}.md`)).filter((code) => /^[\w/-]+\.ts$/.test(code))) {
    // A name alone lies beside the file named before it.
    const path = name.includes("/") ? name : join(folder, name);
    folder = dirname(path);
    if (!existsSync(join(ROOT, "src", path)) && !existsSync(join(ROOT, path))) missing.push(path);
  }
  expect(missing).toEqual([]);
});

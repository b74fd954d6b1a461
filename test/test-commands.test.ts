/** `bun test` and the scripts of the slower tests divide the test files between them. */
import { expect, test } from "bun:test";
import quick from "../bunfig.toml";
import manifest from "../package.json" with { type: "json" };

/** The arguments of a script that select files. */
const filtersOf = (script) =>
  manifest.scripts[script]
    .split(" test:file ")[1]
    .split(" ")
    .filter((word) => word[0] !== "-");

test("every test file is run by exactly one command", () => {
  const files = [...new Bun.Glob("**/*.test.ts").scanSync(import.meta.dir)].map((name) => `test/${name}`);
  const commandCount = (file) =>
    Number(!quick.test.pathIgnorePatterns.some((pattern) => new Bun.Glob(pattern).match(file))) +
    ["test:long", "test:process", "test:planted", "test:package"].filter((script) =>
      filtersOf(script).some((part) => file.includes(part)),
    ).length;
  expect(files).toContain("test/layout.test.ts");
  expect(files.filter((file) => commandCount(file) !== 1)).toEqual([]);
});

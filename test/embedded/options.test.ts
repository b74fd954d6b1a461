/** The options of `open` and `serve` are written out for editors: each is taken, and has the default that its comment names. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseByteSize } from "../../src/core/text/units.ts";
import { nodeSettings, servedSettings } from "../../src/embedded/settings.ts";

const SOURCE = readFileSync(join(import.meta.dir, "../../src/embedded/options.ts"), "utf8").replace(
  /\n +\* ?/g,
  (gap) => (gap.endsWith(" ") ? " " : " *"),
);
const OPTION = /\/\*\* ((?:(?!\*\/).)*) \*\/\n {2}readonly (\w+)\?: ([^;]+);/g;

function optionsOf(name) {
  const start = SOURCE.indexOf(`interface ${name}`);
  const body = SOURCE.slice(start, SOURCE.indexOf("\n}", start));
  return [...body.matchAll(OPTION)].map(([, comment, option, type]) => ({ comment, option, type }));
}

/** `(default: 64 KiB)` → 65536; undefined where the comment names none. */
function defaultIn(comment) {
  const text = /\(default: ([^)]+)\)/.exec(comment)?.[1];
  if (text === undefined || text === "none") return undefined;
  if (/^"|^(true|false)$/.test(text)) return JSON.parse(text);
  return parseByteSize(text.replace(/ |,/g, "")) ?? Number(text.replace(/,/g, ""));
}

test("every option of open is taken and has its default", () => {
  const usual = nodeSettings({ path: "x" });
  const options = optionsOf("OpenOptions").filter(({ option }) => option !== "log");
  expect(options.length).toBeGreaterThan(35);
  for (const { option, comment } of options) {
    const fallback = defaultIn(comment);
    if (fallback !== undefined) expect({ [option]: usual[option] }).toEqual({ [option]: fallback });
    expect(() => nodeSettings({ path: "x", [option]: usual[option] })).not.toThrow();
  }
  expect(() => nodeSettings({ path: "x", noSuch: 1 })).toThrow("noSuch is no option of open");
});

test("every option of serve is taken and has its default", () => {
  const open = nodeSettings({ path: "x" });
  const usual = servedSettings(open, { client: "127.0.0.1:0" });
  const options = optionsOf("ServeOptions");
  expect(options.length).toBeGreaterThan(20);
  for (const { option, comment } of options) {
    const fallback = defaultIn(comment);
    if (fallback !== undefined) expect({ [option]: usual[option] }).toEqual({ [option]: fallback });
    expect(() => servedSettings(open, { client: "127.0.0.1:0", [option]: usual[option] })).not.toThrow();
  }
});

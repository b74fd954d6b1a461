/**
 * Runs examples/semantic-search.ts in a project that has the package. A stand-in for the model counts words. With
 * `EDB_MODELS=1` the example also runs with its real model, which downloads a few hundred megabytes of packages.
 */
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "../../bench/support/processes.ts";

const ROOT = join(import.meta.dir, "../..");
const WORD_COUNTS = `export const pipeline = async () => async (text) => {
  const data = new Float32Array(384);
  for (const word of text.toLowerCase().match(/\\w+/g)) data[Bun.hash.crc32(word) % 384] += 1;
  return { data };
};`;

/** Returns the function that runs the example there, and gives the texts that it finds. */
function exampleIn(project: string): (...args: string[]) => string[] {
  symlinkSync(ROOT, join(project, "node_modules/envelopedb"));
  cpSync(join(ROOT, "examples/semantic-search.ts"), join(project, "search.ts"));
  return (...args) => {
    const { exitCode, stdout, stderr } = Bun.spawnSync([process.execPath, "search.ts", ...args], { cwd: project });
    expect({ exitCode, errors: String(stderr) }).toMatchObject({ exitCode: 0 });
    return String(stdout).match(/(?<=^\d\.\d\d {2}).*/gm) ?? [];
  };
}

test("the example finds articles, also within a topic and after a restart", () => {
  using project = scratchDirectory();
  const library = join(project.path, "node_modules/@huggingface/transformers");
  mkdirSync(library, { recursive: true });
  writeFileSync(join(library, "index.js"), WORD_COUNTS);
  const search = exampleIn(project.path);
  expect(search("track parcel")).toEqual([expect.stringContaining("Track"), expect.any(String), expect.any(String)]);
  expect(search("track card", "billing")).toEqual([expect.stringContaining("card"), expect.stringContaining("refund")]);
});

test.skipIf(process.env["EDB_MODELS"] !== "1")(
  "with its model, the example finds an article by other words",
  () => {
    using project = scratchDirectory();
    writeFileSync(join(project.path, "package.json"), "{}");
    const install = [process.execPath, "add", "@huggingface/transformers@4.3.2"];
    expect(Bun.spawnSync(install, { cwd: project.path }).exitCode).toBe(0);
    const search = exampleIn(project.path);
    expect(search("I want my money back")[0]).toContain("refund");
    expect(search("Where is my package?")[0]).toContain("parcel");
  },
  300_000,
);

/** The committed WebAssembly is what its source compiles to. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "../../bench/support/processes.ts";

const ROOT = join(import.meta.dir, "../..");

test("src/modules/query/vectors/kernel.json is up to date: run `bun run build:kernel`", () => {
  using scratch = scratchDirectory();
  const built = join(scratch.path, "kernel.json");
  expect(Bun.spawnSync([process.execPath, "packaging/build.ts", "kernel", built], { cwd: ROOT }).exitCode).toBe(0);
  expect(readFileSync(built, "utf8")).toBe(readFileSync(join(ROOT, "src/modules/query/vectors/kernel.json"), "utf8"));
});

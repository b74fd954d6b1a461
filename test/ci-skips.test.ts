/** CI accepts only the skips that .ci/permitted-skips lists. */
import { expect, test } from "bun:test";
import { join } from "node:path";

const CHECK = join(import.meta.dir, "../.ci/check-skips");
const SKIP = "(skip) with its model, the example finds an article\n";
const LISTED = `test/process/semantic-search.test.ts:\n${SKIP}`;
const OF_ROOT = "test/process/refusals.test.ts:\n(skip) a data directory is refused > that cannot be written\n";

test.each([
  ["a listed skip passes", LISTED, true],
  ["the format on GitHub is understood", `::group::${LISTED}`, true],
  ["the summary is ignored", `${LISTED}test/a.test.ts:\n1 tests skipped:\n${SKIP}`, true],
  ["the same name in another file fails", `test/a.test.ts:\n${SKIP}`, false],
  ["a skipped driver fails", "(skip) rust needs cargo\n", false],
  ["a skip without a name fails", "", false],
  ["a skip passes only under its condition", OF_ROOT, process.getuid() === 0],
])("%s", (_, output, passes) => {
  expect(Bun.spawnSync([CHECK, "1"], { stdin: Buffer.from(`${output}\n`) }).success).toBe(passes);
});

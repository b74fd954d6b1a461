/**
 * The `slice` of a Uint8Array copies, and the `slice` of a Buffer does not, although its type is a Uint8Array too. So a
 * Buffer must pass `plainBytes` before the source treats it as a Uint8Array. The type checker finds where it does not.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";

// The checker visits every expression of the source, which takes minutes on a busy machine. It has its own process,
// because its twelve million objects would slow down each garbage collection of the later test files.
test("the source takes no Buffer for a Uint8Array", async () => {
  await using checker = Bun.spawn([process.execPath, join(import.meta.dir, "widened-buffers.ts")], { stdout: "pipe" });
  const { fileCount, widened } = await checker.stdout.json();
  expect(fileCount).toBeGreaterThan(500);
  expect(widened).toEqual([]);
}, 900_000);

/**
 * Loaded into a node before its own code (`bun --preload`): at SIGUSR2 an assertion fails in it, where EDB_TEST_DEFECT says:
 * in a `timer`, or in a `promise` that is not awaited.
 */
import { assert } from "../../../src/core/assert.ts";

function fail(): void {
  assert(false, "planted defect");
}

process.on("SIGUSR2", () => {
  if (process.env["EDB_TEST_DEFECT"] === "promise") void Promise.resolve().then(fail);
  else setTimeout(fail, 0);
});

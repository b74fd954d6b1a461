/** Finds objects that something still refers to. */
import { until } from "./until.ts";

/**
 * Resolves once the objects that `use` returns have been collected. A stale word on the stack or an unfinished
 * compilation may keep an object for a while, but only a real reference keeps it for good.
 */
export async function untilCollected(use: () => readonly object[]): Promise<void> {
  const references = weakly(use);
  await until(() => {
    Bun.gc(true);
    return references.every((reference) => reference.deref() === undefined);
  }, 1);
}

function weakly(use: () => readonly object[]): WeakRef<object>[] {
  return use().map((object) => new WeakRef(object));
}

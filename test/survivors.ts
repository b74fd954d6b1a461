/** Finds objects that something still refers to. */

/** A stale word on the stack may keep an object for a while, and a real reference keeps it in every round. */
const ROUNDS_MAX = 10;

/** How many of the objects that `use` returns outlive full collections. */
export async function survivorsOf(use: () => readonly object[]): Promise<number> {
  let references = weakly(use);
  for (let round = 0; round < ROUNDS_MAX && references.length > 0; round++) {
    await new Promise(setImmediate);
    Bun.gc(true);
    references = references.filter((reference) => reference.deref() !== undefined);
  }
  return references.length;
}

function weakly(use: () => readonly object[]): WeakRef<object>[] {
  return use().map((object) => new WeakRef(object));
}

/** A process may have two copies of the error classes, as under Vitest: that of the source, and that of a bundle. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as own from "../../src/client/errors.ts";

async function bundledCopy() {
  const outdir = mkdtempSync(join(tmpdir(), "edb-errors-"));
  try {
    const entrypoints = [join(import.meta.dir, "../../src/client/errors.ts")];
    return await import((await Bun.build({ entrypoints, outdir, minify: true })).outputs[0].path);
  } finally {
    rmSync(outdir, { recursive: true });
  }
}

test("an error is an instance of the same classes in both copies", async () => {
  const other = await bundledCopy();
  const names = Object.keys(own).filter((name) => name.endsWith("Error"));
  for (const [maker, judge] of [
    [own, other],
    [other, own],
    [own, own],
  ]) {
    for (const name of names) {
      const error = new maker[name]("CONFLICT", "never");
      const classes = names.filter((one) => Object.prototype.isPrototypeOf.call(maker[one].prototype, error));
      expect(names.filter((one) => error instanceof judge[one])).toEqual(classes);
    }
  }
});

test("a program's subclass matches only its own instances, and a name or a code makes no instance", async () => {
  const other = await bundledCopy();
  class ConflictError extends own.ConflictError {}
  expect(new ConflictError("") instanceof ConflictError).toBe(true);
  expect(new ConflictError("") instanceof other.ConflictError).toBe(true);
  for (const copy of [own, other]) expect(new copy.ConflictError("") instanceof ConflictError).toBe(false);
  const alike = Object.assign(new Error(), { name: "ConflictError", code: "CONFLICT" });
  for (const value of [alike, { ...new own.ConflictError("") }, Object.create(null), null, undefined, "", 1])
    expect(value instanceof own.ConflictError || value instanceof own.EnvelopeError).toBe(false);
});

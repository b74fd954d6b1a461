/** A program continues after a failed assertion of its database, and the database does not answer any more. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const PROGRAM = join(import.meta.dir, "defective-program.ts");

test.each([0, 1])("every call is rejected after a failed assertion (%p workers)", async (workers) => {
  using directory = temporaryDirectory();
  const child = Bun.spawn([process.execPath, PROGRAM, directory.path, String(workers)], {
    stdout: "pipe",
    stderr: "pipe",
  });
  const [output, errors] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  const said = new Map(
    output
      .trim()
      .split("\n")
      .map((line): [string, string] => {
        const end = line.indexOf(": ");
        return [line.slice(0, end), line.slice(end + 2)];
      }),
  );
  expect(said.get("before")).toBe("ok ok");
  for (const call of ["during", "put", "get", "getSync"])
    expect(said.get(call)).toContain("AssertionError: planted defect");
  expect(said.get("far")).not.toBe("ok");
  expect(said.get("close")).toBe("ok");
  expect(errors).toContain("AssertionError: planted defect");
  await using db = await open({ path: directory.path });
  expect(await db.bucket<number>("b").get("k")).toBeGreaterThanOrEqual(1);
});

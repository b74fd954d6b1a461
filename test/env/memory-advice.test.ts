/** Pages that go back to the kernel. */
import { expect, test } from "bun:test";
import { adviseUnneeded, adviseWritten } from "../../src/env/memory-advice.ts";

const KIB = 1024;

test.skipIf(process.platform !== "linux").each([0, 1, 4095, 65_537])(
  "the pages within a view at offset %d are dropped, and no byte beside it changes",
  (offset) => {
    const bytes = new Uint8Array(new SharedArrayBuffer(1024 * KIB)).fill(1);
    const end = offset + 512 * KIB + 3;
    adviseUnneeded(bytes.subarray(offset, end));
    // Linux gives zeros for a page that it has taken back.
    const [first, last] = [bytes.indexOf(0), bytes.lastIndexOf(0)];
    expect(first).toBeWithin(offset, offset + 64 * KIB + 1);
    expect(last).toBeWithin(end - 64 * KIB - 1, end);
  },
);

test("populated pages keep their content", () => {
  const bytes = new Uint8Array(new SharedArrayBuffer(1024 * KIB)).fill(1, 0, 512 * KIB);
  adviseWritten(bytes);
  expect([bytes.indexOf(0), bytes.lastIndexOf(1)]).toEqual([512 * KIB, 512 * KIB - 1]);
});

import { expect, spyOn, test } from "bun:test";
import { ProgressLine } from "../../src/cli/progress.ts";

test("a bar shows the rate and the time left, also when it begins half-way", () => {
  using now = spyOn(performance, "now").mockReturnValue(0);
  let shown = "";
  const progress = new ProgressLine("backup", "keys", { isTTY: true, write: (text) => (shown = text) });
  progress.update(0, 0.5);
  now.mockReturnValue(10_000);
  progress.update(20_000, 0.75);
  expect(shown).toEndWith("] 75% 20,000 keys, 2,000/s, 10 s left");
});

test("a count that starts again has no negative rate", () => {
  using now = spyOn(performance, "now").mockReturnValue(0);
  let shown = "";
  const progress = new ProgressLine("ledger", "records", { isTTY: false, write: (text) => (shown = text) });
  now.mockReturnValue(10_000);
  progress.update(20_000, 0.75);
  now.mockReturnValue(20_000);
  progress.update(1_000, 0.1);
  expect(shown).toBe("ledger: 10% 1,000 records, 100/s\n");
});

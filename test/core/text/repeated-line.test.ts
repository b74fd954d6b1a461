import { expect, test } from "bun:test";
import { RepeatedLine } from "../../../src/core/text/repeated-line.ts";

test("a line that is written again and again appears once in a while, and says how many were left out", () => {
  let nowMs = 0;
  const seen: unknown[] = [];
  const ignore = (): void => undefined;
  const log = {
    debug: ignore,
    info: ignore,
    error: ignore,
    warn: (text: string, fields: unknown) => seen.push([text, fields]),
  };
  const line = new RepeatedLine({ monotonicMs: () => nowMs }, log, "warn", "full", 1000);
  for (; nowMs < 2500; nowMs += 2) line.write({ at: nowMs });
  expect(seen).toEqual([
    ["full", { at: 0 }],
    ["full", { at: 1000, omitted: 499 }],
    ["full", { at: 2000, omitted: 499 }],
  ]);
});

/** The manual stays short enough to be read. */
import { expect, test } from "bun:test";
import { PAGES, textOf } from "./pages.ts";

/** CONTRIBUTING.md is the one place that states the bound. */
const BOUND = /all pages of `docs\/` together have at most ([\d,]+) words/i;

/** Counts as `wc -w` does: a word is a run of characters between white space. */
function wordCount(text: string): number {
  return text.match(/\S+/g)?.length ?? 0;
}

test("the pages of docs/ together stay within the bound that CONTRIBUTING.md states", () => {
  const [, stated = ""] = BOUND.exec(textOf("CONTRIBUTING.md")) ?? [];
  expect(stated).not.toBe("");
  const total = PAGES.reduce((sum, page) => sum + wordCount(textOf(page)), 0);
  expect(total).toBeLessThanOrEqual(Number(stated.replaceAll(",", "")));
});

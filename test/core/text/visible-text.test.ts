/** Names that look alike are shown differently, and JSON stays the same value. */
import { expect, test } from "bun:test";
import { visibleJson, visibleText } from "../../../src/core/text/visible-text.ts";

test("characters that cannot be seen are escaped, all others stay", () => {
  const cases = {
    "orders-2026 ä 注文 🎉 a'b": "orders-2026 ä 注文 🎉 a'b",
    "a\u202egnp.exe": "a\\u{202e}gnp.exe",
    "an\u200bn": "an\\u{200b}n",
    "a\u00a0b\u3000": "a\\u{a0}b\\u{3000}",
    "\u2066x\u2069\u{e0041}\u3164\u2028\u00ad\ufeff": "\\u{2066}x\\u{2069}\\u{e0041}\\u{3164}\\u{2028}\\u{ad}\\u{feff}",
    "a\tb\n\u007f\ud800": "a\\u{9}b\\u{a}\\u{7f}\\u{d800}",
    "👩‍💻 ❤️ 1️⃣ می‌خواهم क्‍ष": "👩‍💻 ❤️ 1️⃣ می‌خواهم क्‍ष",
    "ann\u200d 1\ufe0f": "ann\\u{200d} 1\\u{fe0f}",
    "a\\u{202e}": "a\\\\u{202e}",
  };
  for (const [text, shown] of Object.entries(cases)) expect([text, visibleText(text)]).toEqual([text, shown]);
});

test("JSON reads the same and holds no such character", () => {
  const value = { "a\u202eb": ["\u200b\u{e0041}\u007f", "line\n\u2028", "ä 🎉"], n: 1 };
  const json = visibleJson(JSON.stringify(value, null, 2));
  expect(JSON.parse(json)).toEqual(value);
  expect(json).toMatch(/^[\n -~ä🎉]*$/u);
  expect(json).toContain("ä 🎉");
});

/** The steps of a thread share their buffers. A use beyond the end of a step is an assertion, not a wrong hit. */
import { expect, spyOn, test } from "bun:test";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { entriesOf, partsOf } from "../../../src/indexing/entry-format.ts";
import { documentOf } from "../../../src/indexing/json-document.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { stepOf } from "../../../src/modules/query/run/gathered.ts";
import { keptAnswer, queryStep } from "../../../src/modules/query/run/query-step.ts";
import { WrittenRows } from "../../../src/modules/query/run/written-rows.ts";

const INDEX = { ...parseDefinition("n", { fields: { n: "number" } }), number: 1 };

/** Each key is the number in its document. */
function newRows(): WrittenRows {
  const part = partsOf(INDEX)[0]!;
  const valueAt = (key: string): Uint8Array => utf8(`{"n":${key}}`);
  const entries = ["1", "2"].flatMap((key) => entriesOf(part, { key, document: documentOf(valueAt(key)) }));
  return new WrittenRows({ head: part.head, entries }, (key) => ({ key, value: valueAt(text(key)), expiryMs: 0 }));
}

function step(n: number, rows = newRows()) {
  const { query, plans } = planQuery([INDEX], { where: { n } }, { readable: [""] });
  return queryStep(rows, { ...stepOf(plans[0].source, query), visitsMax: 1000, wasteMax: 1000 }, plans[0].index);
}

const keysOf = (answer): string[] => keptAnswer(answer).hits.map(({ key }) => text(key));

test("the page of a step cannot be read after the next step", () => {
  const first = step(1);
  const second = step(2);
  expect(() => keysOf(first)).toThrow("a page is read before its buffer is used again");
  expect(keysOf(second)).toEqual(["2"]);
});

test("a step cannot begin within another one", () => {
  const rows = newRows();
  using _ = spyOn(rows, "lookUp").mockImplementation(() => void step(2));
  expect(() => step(1, rows)).toThrow("no step begins within another step");
});

test("a step that fails gives the buffers back", () => {
  const rows = newRows();
  using _ = spyOn(rows, "foundAt").mockImplementation(() => {
    throw new Error("damage");
  });
  expect(() => step(1, rows)).toThrow("damage");
  expect(keysOf(step(2))).toEqual(["2"]);
});

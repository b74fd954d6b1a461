/** The parts of a request for totals. Whatever the parser accepts can be computed. */
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import type { Random } from "../../../src/core/random.ts";
import { documentOf } from "../../../src/indexing/json-document.ts";
import { parseParts } from "../../../src/modules/query/language/parts.ts";
import { parseQuery } from "../../../src/modules/query/language/query.ts";
import { Totals } from "../../../src/modules/query/totals/totals.ts";
import { type FuzzTarget, nearly } from "../target.ts";

const ODD = [null, true, 0, -1, 1.5, 1e300, "", "a[", "__proto__", [], [[]], [2, 1], [1, "2"], {}, { rawJSON: "1" }];
const DOCUMENT = utf8('{"n":5,"at":"2027-01-09T10:00:00Z","items":[{"n":1.5,"at":0}]}');

function anyParts(random: Random): Uint8Array {
  const usually = (...usual: unknown[]) => random.pick(random.chance(0.93) ? usual : ODD);
  const field = () => usually("n", "at", "items.n", "items[0].at");
  const ranges = () => usually([usually(1), usually(10.5)], [usually("2026-12-31"), usually("2027-01-09T11:00+01:00")]);
  const periods = () => ({
    unit: usually("hour", "week", "year"),
    timeZone: usually(undefined, "Asia/Kolkata", "+05:30"),
  });
  const part = () => ({
    ...(random.chance(0.3) ? { count: usually(true) } : { [random.pick(["sum", "average", "min", "max"])]: field() }),
    by: usually(undefined, field(), { field: field(), ranges: ranges() }, { field: field(), ...periods() }),
    top: usually(undefined, undefined, 3),
  });
  return utf8(JSON.stringify(usually({ a: usually(part()) }, { a: part(), b: part() })));
}

export const TOTAL_PARTS: FuzzTarget = {
  name: "parts of totals",
  refusals: ["INVALID_ARGUMENT", "TOO_LARGE"],
  make: (random) => nearly(anyParts, random),
  take(input) {
    const parts = [...parseParts(text(input)).values()];
    const { wanted } = parseQuery([], {}, { readable: [""], parts });
    const totals = new Totals(JSON.parse(JSON.stringify(wanted.parts)));
    totals.addDocument(documentOf(DOCUMENT), { bytes: DOCUMENT, start: 0, end: 0 });
    for (const { values, results } of totals.results(1)) JSON.parse(`[${results.concat(values ?? [])}]`);
    return 1;
  },
};

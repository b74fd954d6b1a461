/** One step of a scan of the keys. Any thread. */
import { CLOSE_BRACE, JSON_DEPTH_MAX, OPEN_BRACE } from "../../../core/bytes/json-text.ts";
import type { KeyScan, QueryStep, Scope } from "../../../indexing/query-types.ts";
import { type Counter, type Rows, type Stretch, type Version, walkStep } from "../../../indexing/rows.ts";
import { conjunctsOf } from "../language/where.ts";
import type { StepMatches } from "./matches.ts";
import { KeySlice } from "./sinks.ts";

/** A longer value may be nested too deeply for a query. */
const UNCHECKED_BYTES_MAX = 2 * JSON_DEPTH_MAX;

/** Returns the `from` of the next step, or null at the end. Throws CORRUPTION. */
export function scanKeys(
  rows: Rows,
  step: QueryStep,
  scan: KeyScan,
  found: StepMatches,
  from: string | null,
): string | null {
  const isCount = found.isTotal && found.sink.fields.length === 0 && scan.sorted === null;
  const counter = isCount && takesAllJson(scan, step.scope) ? counterOf(found) : undefined;
  const walk = { space: "values", ranges: scan.ranges, isReverse: step.scope.isReverse, from, counter } as const;
  const key = new KeySlice();
  return walkStep(rows, walk, found.budget, (row, isDocument) => {
    const version = found.read(row);
    key.set(row.keyMemory, row.keyStart, row.keyStart, row.keyEnd);
    if (isDocument || (step.isUnchecked === true && looksLikeJson(version))) return void found.add("", key, version);
    const document = found.documentOf(version);
    if (document !== null && found.matches(document)) found.addDocument(document, key, version);
    if (found.isSpent) found.budget.left = 0;
  });
}

/** Whether every JSON value in the ranges of the scan is a match. */
export function takesAllJson({ filter }: KeyScan, { hashFields }: Scope): boolean {
  return hashFields === null && conjunctsOf(filter).length === 0;
}

function counterOf(found: StepMatches): Counter {
  const take = ({ count }: Stretch): true => {
    found.matchCount += count;
    return true;
  };
  return { take };
}

/** Whether a value is likely an object, and so short that JSON.parse accepts it only if a query does. */
function looksLikeJson({ bytes, start, end }: Version): boolean {
  const byteCount = end - start;
  return (
    byteCount >= 2 && byteCount <= UNCHECKED_BYTES_MAX && bytes[start] === OPEN_BRACE && bytes[end - 1] === CLOSE_BRACE
  );
}

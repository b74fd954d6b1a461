/** One step that reads the candidates which the node has chosen from posting lists (listed-page.ts). Any thread. */
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { Candidate, CandidateScan } from "../../../indexing/query-types.ts";
import type { Version } from "../../../indexing/rows.ts";
import { testOf } from "../language/filter.ts";
import type { StepMatches } from "./matches.ts";
import { KeySlice } from "./sinks.ts";

/** One for the thread. */
const BATCH = new KeyBatch();

/** Takes the candidate at this place of the batch. */
type Judge = (candidate: Candidate, at: number, version: Version) => void;

/** Returns the key of the last candidate that it has read, or null if no further one is needed. Throws CORRUPTION. */
export function scanCandidates(rows: QueriedRows, scan: CandidateScan, found: StepMatches): string | null {
  const { list, areSorted } = scan;
  const judge = judgeFor(scan, found);
  for (let first = 0; first < list.length; first += BATCH_KEYS_MAX) {
    BATCH.count = 0;
    for (const [key] of list.slice(first, first + BATCH_KEYS_MAX)) BATCH.addKey(bytesOfString(key));
    rows.lookUp(BATCH);
    for (let at = 0; at < BATCH.count; at++) {
      const version = rows.foundAt(at);
      if (version === null) found.budget.left -= 1;
      else judge(list[first + at]!, at, found.read(version));
      if (first + at + 1 === list.length || (areSorted && found.matchCount === found.sink.limit)) return null;
      if (found.isSpent || rows.isStepOver?.() === true) return list[first + at]![0];
    }
  }
  return null;
}

/** The entries say what their own version holds, so only the other conditions are tested on that one. */
function judgeFor({ unlisted, sorted }: CandidateScan, found: StepMatches): Judge {
  const key = new KeySlice();
  const testsUnlisted = unlisted && testOf(unlisted);
  const readsFields = unlisted !== null || found.sink.fields.length > 0 || sorted.length > 0;
  return ([, values, stampHigh, stampLow], at, version) => {
    key.set(BATCH.bytes, BATCH.ends[at]!, BATCH.ends[at]!, BATCH.ends[at + 1]!);
    const isOwn = version.stampHigh === stampHigh && version.stampLow === stampLow;
    if (isOwn && !readsFields) return void found.add(values, key, version);
    const document = found.documentOf(version);
    if (document === null || testsUnlisted?.(document) === false) return;
    if (isOwn || found.matches(document)) found.addDocument(document, key, version, values);
  };
}

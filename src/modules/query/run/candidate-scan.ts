/**
 * The two kinds of steps that a search by lists takes in a shard (listed-page.ts). One lists the entries of a term, and
 * reads no value. The other reads the candidates that the node has chosen. Any thread.
 */
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { willCopy } from "../../../core/read-meter.ts";
import { frequencyAt, isLaterEntry, keyStartOf } from "../../../indexing/entry-format.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { Candidate, Candidates, Listing, QueryStep } from "../../../indexing/query-types.ts";
import { Budget, type Version, walkStep } from "../../../indexing/rows.ts";
import { ListWriter } from "../../../indexing/term-list-format.ts";
import { isCovered, UNREAD_PER_VISIT } from "./entry-walk.ts";
import { type Test, testOf } from "../language/filter.ts";
import { PlacedKey, type StepHits } from "./matches.ts";

/** A step ends when its piece of a list has so many bytes. */
const PIECE_BYTES_MAX = 256 * 1024;
/** Without ranks, a long list may prove needless beside a short one. So it begins with a short step. */
const FIRST_SHARE = 1 / 8;

// One of each for the thread.
const WRITER = new ListWriter();
const BATCH = new KeyBatch();

/** Takes the candidate at this place of the batch. */
type Judge = (candidate: Candidate, at: number, version: Version) => void;

export interface ListedPiece {
  readonly listed: Uint8Array;
  /** The documents that have their first entry of the term in this piece. */
  readonly matchCount: number;
  readonly reached: string | null;
}

/** Throws CORRUPTION. */
export function listEntries(rows: QueriedRows, step: QueryStep, { gives, termBytes }: Listing): ListedPiece {
  const { plan, from } = step;
  const budget = new Budget(gives !== "ranks" && from === null ? step.visitsMax * FIRST_SHARE : step.visitsMax);
  let matchCount = 0;
  WRITER.byteCount = 0;
  const reached = walkStep(rows, { space: "entries", ranges: plan.ranges, isReverse: false, from }, budget, (entry) => {
    const { bytes, start, end } = entry;
    budget.left += 1 - 1 / UNREAD_PER_VISIT;
    const keyOffset = keyStartOf(bytes, start, end);
    if (!isCovered(plan, entry, keyOffset) || (gives === "ranks" && frequencyAt(bytes, start) === 0)) return;
    if (!isLaterEntry(entry, termBytes, false)) matchCount += 1;
    willCopy(WRITER.add(entry, keyOffset, gives), PIECE_BYTES_MAX);
    if (WRITER.byteCount >= PIECE_BYTES_MAX) budget.left = 0;
  });
  return { listed: WRITER.copy(), matchCount, reached };
}

/** Returns the key of the last candidate that it has read, or null if no further one is needed. Throws CORRUPTION. */
export function readCandidates(rows: QueriedRows, step: QueryStep, found: StepHits, given: Candidates): string | null {
  const { list, unlisted, arePlaced } = given;
  const { budget } = found;
  const judge = judgeFor(step, found, unlisted && testOf(unlisted));
  for (let first = 0; first < list.length; first += BATCH_KEYS_MAX) {
    BATCH.count = 0;
    for (const [key] of list.slice(first, first + BATCH_KEYS_MAX)) BATCH.addKey(bytesOfString(key));
    rows.lookUp(BATCH);
    for (let at = 0; at < BATCH.count; at++) {
      const version = rows.foundAt(at);
      if (version === null) budget.left -= 1;
      else judge(list[first + at]!, at, found.read(version));
      if (first + at + 1 === list.length || (arePlaced && step.limit > 0 && found.hitCount === step.limit)) return null;
      if (budget.left <= 0 || rows.isStepOver?.() === true) return list[first + at]![0];
    }
  }
  return null;
}

/** The entries say what their own version holds, so only the other conditions are tested on that one. */
function judgeFor({ plan, aggregate }: QueryStep, found: StepHits, testsUnlisted: Test | null): Judge {
  const key = new PlacedKey();
  const readsFields = testsUnlisted !== null || plan.grouping || aggregate || plan.sorted!.length > 0;
  return ([, values, stampHigh, stampLow], at, version) => {
    key.set(BATCH.bytes, BATCH.ends[at]!, BATCH.ends[at]!, BATCH.ends[at + 1]!);
    const isOwn = version.stampHigh === stampHigh && version.stampLow === stampLow;
    if (isOwn && !readsFields) return found.add(values, key, version);
    const document = found.documentOf(version);
    if (document === null || testsUnlisted?.(document) === false) return;
    if (isOwn || found.matches(document)) found.addMatch(document, key, version, values);
  };
}

/**
 * Begins a query on the thread of its shards. The first step usually gives the page, which then needs no race and no
 * copy. Otherwise the race runs here for a bounded time, and a node continues it from the answers, so that no checked
 * step is taken twice. Shard thread.
 */
import { LentPage, PageBuffer } from "../../../core/bytes/page-buffer.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { isUnready, type Progress, type Unready } from "../../../indexing/index-reads.ts";
import type { FoundPage, QueryAnswer, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import { cursorsOf } from "../language/cursors.ts";
import { PAGE_BYTES_MAX } from "../language/query.ts";
import { beginsWithValues, nullEntries } from "../plan/nulls-last.ts";
import type { PlannedQuery } from "../plan/planner.ts";
import { signatureOfSource } from "../plan/sources.ts";
import { stepOf } from "./gathered.ts";
import { takesAllJson } from "./key-scan.ts";
import { keptAnswer } from "./query-step.ts";
import { type Answered, fingerprintOf, firstWasteMax, race } from "./race.ts";

/** The hits of several steps. One for the thread. */
const MERGED = new PageBuffer();
/** The thread serves no other request during these rounds. */
const ROUNDS_MAX = 8;
/** Hits of so many bytes fit into any page with their framing and cursor. The node decides about more. */
const HIT_BYTES_MAX = PAGE_BYTES_MAX / 4;

export interface LocalShards {
  readonly shards: readonly number[];
  readonly visitsMax: number;
  /** The reader parses each value of a short page, and can leave out those that are no JSON. */
  readonly parsesValues?: boolean;
  /** Throws CORRUPTION and TOO_LARGE. */
  read(shard: number, step: QueryStep): StepAnswer | Unready;
}

/** With `mayBeShort`, a page may end with its step. A page is valid until the next step. Throws like `read`. */
export function firstSteps(
  planned: PlannedQuery,
  local: LocalShards,
  mayBeShort: boolean,
): FoundPage | Progress | Unready {
  const { query, plans } = planned;
  const { scope, after, wanted } = query;
  const { source, index } = plans[0]!;
  const scan = source.kind === "nullsLast" && beginsWithValues(source, query) ? source.scan : source;
  const isOpenEnded = query.until === null && !scope.isBackward;
  const mayBePage = local.shards.length === 1 && wanted.kind === "page" && wanted.offset === 0 && isOpenEnded;
  if (!mayBePage || (scan.kind !== "keys" && scan.kind !== "ranges") || scan.sorted !== null)
    return pageOf(firstRounds(planned, local));
  const hasCompetitors = planned.competitorsOf(plans[0]!).length > 0;
  const nulls = source.kind === "nullsLast" ? nullEntries(source) : undefined;
  // Checking the syntax is a quarter of a loop over all values.
  const isUnchecked =
    mayBeShort && local.parsesValues === true && !wanted.keysOnly && scan.kind === "keys" && takesAllJson(scan, scope);
  const { visitsMax } = local;
  const { sink } = stepOf(scan, query);
  const wasteMax = firstWasteMax(hasCompetitors);
  // biome-ignore format: a list
  const first = local.read(local.shards[0]!, { scope, scan, sink, from: null, after, before: null, visitsMax, wasteMax, isUnchecked, nulls: nulls ?? undefined });
  // A loop of short pages would never give a competitor its turn.
  if (!isPage(first, wanted.limit, mayBeShort && !hasCompetitors) || (first.reached === null && nulls === null))
    return pageOf(firstRounds(planned, local, isUnchecked ? null : first));
  const page = first.hits.buffer;
  page.count = Math.min(page.count, wanted.limit);
  const ends = {
    after,
    first: after === null || page.count === 0 ? undefined : page.positionAt(0),
    last: first.reached === null ? null : page.positionAt(page.count - 1),
  };
  const { cursor, previous } = cursorsOf(scope, ends, () => signatureOfSource(source, scope));
  return { page: first.hits, cursor, previous, index: index?.name ?? null, examined: first.examinedCount, isUnchecked };
}

/** Also for totals. `first` is the answer to the very first step, if that has been taken. Throws like `read`. */
export function firstRounds(
  planned: PlannedQuery,
  local: LocalShards,
  first: StepAnswer | Unready | null = null,
): Answered | Progress | Unready {
  const { visitsMax } = local;
  const running = race(planned, local.shards);
  const rounds: (QueryAnswer | Unready)[][] = [];
  let next = running.next([]);
  for (let byteCount = 0, visitCount = 0; !next.done && rounds.length < ROUNDS_MAX && visitCount < visitsMax; ) {
    const { steps, wasteMax } = next.value;
    const answers = caught(() =>
      steps.map(({ shard, step }) => {
        const answer = (rounds.length === 0 && first) || local.read(shard, { ...step, visitsMax, wasteMax });
        return isUnready(answer) ? answer : keptAnswer(answer);
      }),
    );
    // The race may survive the error. But only a failed request reports damage, so the node repeats the round.
    if (answers instanceof EnvelopeError && rounds.length > 0) break;
    if (answers instanceof EnvelopeError) throw answers;
    rounds.push(answers);
    for (const answer of answers) {
      if (isUnready(answer)) continue;
      const { hits, reached, examinedCount, wastedCount } = answer;
      for (const { key, value } of hits) byteCount += key.length + value.length;
      // A step that has paused before the end of its share has used up its visits or its time.
      const isSpent = reached !== null && wastedCount < wasteMax && !hasFilledPage(answer, steps[0]!.step);
      visitCount += (isSpent ? visitsMax : Math.max(examinedCount, wastedCount)) / local.shards.length;
    }
    if (byteCount > HIT_BYTES_MAX) break;
    next = running.next(answers);
  }
  if (!next.done) return { fingerprint: fingerprintOf(planned), rounds };
  return isUnready(next.value) ? { unready: next.value.unready } : next.value;
}

function pageOf(outcome: Answered | Progress | Unready): FoundPage | Progress | Unready {
  if (!("page" in outcome)) return outcome;
  const { page, cursor, previous, index, examined } = outcome;
  return { page: new LentPage(MERGED.fill(page.hits)), cursor, previous, index, examined };
}

function hasFilledPage({ matchCount }: QueryAnswer, { scan, sink }: Pick<QueryStep, "scan" | "sink">): boolean {
  return sink.kind === "page" && matchCount === sink.limit && "sorted" in scan && scan.sorted === null;
}

/** Whether the answer of a bucket's only shard needs no merge and no further step. */
function isPage(
  answer: StepAnswer | Unready,
  limit: number,
  mayBeShort: boolean,
): answer is StepAnswer & { readonly hits: LentPage } {
  if (isUnready(answer) || answer.hasWide || answer.hasMistyped || answer.hasNulls) return false;
  const { hits, reached } = answer;
  if (!(hits instanceof LentPage) || hits.buffer.byteCount > HIT_BYTES_MAX) return false;
  const { count } = hits.buffer;
  return reached === null || count > limit || (count > 0 && mayBeShort);
}

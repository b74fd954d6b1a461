/** Runs planned queries over shards in memory (memory-rows.ts). Steps pass through JSON, as they do between threads. */
import { byteString } from "../../../src/core/bytes/bytes.ts";
import { numberIn } from "../../../src/indexing/entry-format.ts";
import { countedBy } from "../../../src/modules/query/language/parts.ts";
import { newAnswer, newStep, oldAnswer, oldStep } from "../../../src/modules/query/run/previous-release.ts";
import { keptAnswer, queryStep } from "../../../src/modules/query/run/query-step.ts";
import { race } from "../../../src/modules/query/run/race.ts";

export const ALL_KEYS = { readable: [""] };

/** The terms of totals with these parts, or of a page without any. */
export const termsOf = (...parts) => ({
  ...ALL_KEYS,
  parts: parts[0] && parts.map((part) => ({ by: null, bins: null, top: null, ...part })),
});

/** The terms of a count, by a field or of all matches. */
export const counting = (by = null) => termsOf({ function: "count", by });

const sent = (value) => JSON.parse(JSON.stringify(value));

/**
 * With "slow" instead of a number of visits, the disk ends each step. With `asOld`, steps and answers travel in the
 * form of the previous release. `change` may replace an answer.
 */
export function raced(shards, planned, how = {}) {
  const { visitsMax = 1000, wasteMax = Infinity, asOld = false, change = (answer) => answer } = how;
  const answerOf = (rows, step) => {
    rows.timelyVisits = visitsMax === "slow" ? 4 : Infinity;
    const defined = rows.indexes.find(({ number }) => number === numberIn(step.scan.head));
    const index = defined ? { ...defined, marksStale: true } : null;
    if (!asOld) return keptAnswer(queryStep(rows, sent(step), index));
    const arrived = newStep(sent(oldStep(step)));
    return newAnswer(oldAnswer(keptAnswer(queryStep(rows, arrived, index)), arrived), step);
  };
  const running = race(planned, [...shards.keys()]);
  let next = running.next([]);
  let isListed = false;
  for (let count = 0; !next.done; count++) {
    if (count > 20_000) throw new Error("the query makes no progress");
    const bounds = {
      visitsMax: visitsMax === "slow" ? 1000 : visitsMax,
      wasteMax: Math.min(wasteMax, next.value.wasteMax),
    };
    const answers = next.value.steps.map(({ shard, step }) =>
      change(answerOf(shards[shard], { ...step, ...bounds }), step),
    );
    isListed ||= answers.some(({ listed }) => listed?.length > 0);
    next = running.next(answers);
  }
  const { hits, matchCount, totals } = next.value.page;
  const groups = totals && new Map(countedBy(planned.query.wanted) ? totals.counts() : []);
  return { ...next.value, keys: hits.map(({ key }) => byteString(key)), count: matchCount, groups, isListed };
}

/** Runs one plan without competitors. `request` replaces parts of the query, and of the page that it wants. */
export function alone(shards, { query }, plan, how = {}, { after = query.after, ...page } = {}) {
  const changed = { ...query, after, wanted: { ...query.wanted, ...page } };
  return raced(shards, { query: changed, plans: [{ ...plan, standsBy: undefined }], competitorsOf: () => [] }, how);
}

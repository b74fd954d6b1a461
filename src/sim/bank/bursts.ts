/**
 * Tellers that send several transactions to one node at the same instant, so that the node merges their commits. Each
 * transaction must still behave as if it had run alone.
 */
import { ownedResult } from "../../cluster/commit/read-results.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { gather } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { Condition } from "../../record/transaction-format.ts";
import { readAtOnce, type Request, submit, transact, write } from "../requests.ts";
import type { Task } from "../tasks.ts";
import { waiterOf } from "../../cluster/api/request.ts";
import {
  BUCKETS,
  newTransfer,
  noteOutcome,
  readAll,
  readingOf,
  roundOf,
  type Teller,
  textOf,
  writingTo,
} from "./teller.ts";

type Place = Parameters<typeof readingOf>[0];

const NEVER_HOLDS: Condition = { kind: "present", key: utf8("never") };
const SET_COUNT = 16;
const SET_KEYS = 3;
const HOLD_MS = 20;

export const BURST_TASKS: readonly ((teller: Teller) => Task)[] = [
  transferTogether,
  transferTogether,
  takeRoundTwice,
  putSets,
  putSets,
  putSetsAfterPut,
];

/** Some transfers have a condition that fails. The others read their accounts, and must see their own postings. */
function* transferTogether(teller: Teller): Task {
  const { books, random } = teller;
  const transfers = Array.from({ length: random.between(2, 6) }, () => ({
    ...newTransfer(teller),
    isDoomed: random.chance(0.2),
  }));
  const requests = transfers.map(({ operations, isDoomed }) =>
    transact(BUCKETS[0], {
      conditions: isDoomed ? [NEVER_HOLDS] : [],
      operations: [...operations, ...operations.map(readingOf)],
    }),
  );
  for (const [i, result] of (yield* atOnce(teller, requests, random.chance(0.3))).entries()) {
    const { id, operations, isDoomed } = transfers[i]!;
    noteOutcome(teller, id, result);
    if (result.kind === "error" ? result.code === "CONFLICT" && !isDoomed : isDoomed)
      books.violations.push(`transfer ${id} was judged by the conditions of another`);
    if (result.kind !== "results") continue;
    const journals = result.results.slice(operations.length).map(textOf);
    if (!operations.every(({ value }, place) => journals[place]?.endsWith(text(value))))
      books.violations.push(`transfer ${id} got the results of another`);
  }
}

/** Each of two transactions writes one key if both are absent. */
function* takeRoundTwice(teller: Teller): Task {
  const round = roundOf(teller);
  const keys = [utf8(`round/${round}/a`), utf8(`round/${round}/b`)];
  const conditions = keys.map((key) => ({ kind: "absent", key }) as const);
  const requests = keys.map((key) =>
    transact(BUCKETS[0], {
      conditions,
      operations: [writingTo({ bucket: BUCKETS[0], key }, CommandType.put, String(teller.books.now()))],
    }),
  );
  for (const { kind } of yield* atOnce(teller, requests, false)) if (kind === "results") teller.books.tookRound(round);
}

/** Like MSETs: the keys of a set get equal values, which name the set. */
function* putSets(teller: Teller): Task {
  const { random } = teller;
  const requests = Array.from({ length: random.between(2, 5) }, () => putSet(teller, random.below(SET_COUNT)));
  // A new set is read back in the same pipeline.
  const own = SET_COUNT + teller.books.now();
  const reads = placesOf(own).map(({ bucket, key }) => readAtOnce(bucket, key, "linearizable", false));
  const isPipeline = random.chance(0.5);
  const [written, ...found] = yield* atOnce(teller, [putSet(teller, own), ...reads, ...requests], isPipeline);
  if (isPipeline && written?.kind === "results" && found.some(({ kind }) => kind === "nil"))
    teller.books.violations.push(`a connection does not see its set ${own}`);
  yield* checkSet(teller, random.below(SET_COUNT));
}

/** One connection sends a plain put, which a hold delays, and then two sets. The first set overwrites that put. */
function* putSetsAfterPut(teller: Teller): Task {
  const { books } = teller;
  const sets = [SET_COUNT + books.now(), SET_COUNT + books.now()];
  const first = placesOf(sets[0]!)[0]!;
  const put = write(first.bucket, writingTo(first, CommandType.put, `early:${books.now()}`));
  const results = yield* atOnce(teller, [put, ...sets.map((set) => putSet(teller, set))], true, first);
  if (results[0]?.kind === "ok" && results[1]?.kind === "results") yield* checkSet(teller, sets[0]!);
}

function putSet({ books }: Teller, set: number): Request {
  const value = `${set}:${books.now()}`;
  const operations = placesOf(set).map((place) => writingTo(place, CommandType.put, value));
  return transact(BUCKETS[0], { conditions: [], operations, isBulk: true });
}

function* checkSet({ books }: Teller, set: number): Task {
  const values = new Set(yield* readAll(placesOf(set)));
  if (values.size > 1 || values.values().some((value) => value !== "" && !value.startsWith(`${set}:`)))
    books.violations.push(`set ${set} has the values ${[...values].join(", ")}`);
}

function placesOf(set: number): Place[] {
  return Array.from({ length: SET_KEYS }, (_, i) => ({ bucket: BUCKETS[0], key: utf8(`set/${set}/${i}`) }));
}

/** Returns no results if the teller gives up. Plain writes of the key `held` are delayed meanwhile. */
function* atOnce(
  { books }: Teller,
  requests: readonly Request[],
  isPipeline: boolean,
  held?: Place,
): Task<readonly Result[]> {
  const answer = yield (node, waiter, tag, ordering) => {
    const send = (place: number, done: (result: Result) => void): void => {
      const keep = (result: Result): void => done(ownedResult(result));
      if (isPipeline) requests[place]!(node, waiterOf(keep), 0, ordering);
      else submit(requests[place]!, node, keep);
    };
    const hold = held && node.interactive.hold([{ ...held, isExclusive: true }], HOLD_MS);
    const sendAll = (): void =>
      gather(requests.length, send, (results) => {
        hold?.release();
        books.noteMerged(node, node.status.figures()["transactions_merged"]!);
        waiter.resolve(tag, { kind: "results", results });
      });
    if (hold === undefined) sendAll();
    else hold.take(false, sendAll);
  };
  return answer.kind === "results" ? answer.results : [];
}

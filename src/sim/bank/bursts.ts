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
import { type Request, submit, transact, write } from "../requests.ts";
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

const NEVER_HOLDS: Condition = { kind: "present", key: utf8("never") };
const SET_COUNT = 16;
const SET_KEYS = 3;

export const BURST_TASKS: readonly ((teller: Teller) => Task)[] = [
  transferTogether,
  transferTogether,
  takeRoundTwice,
  putSets,
  putSets,
  transferAfterPosting,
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
  const { books, random } = teller;
  const placesOf = (set: number) =>
    Array.from({ length: SET_KEYS }, (_, i) => ({ bucket: BUCKETS[0], key: utf8(`set/${set}/${i}`) }));
  const requests = Array.from({ length: random.between(2, 5) }, () => {
    const set = random.below(SET_COUNT);
    const value = `${set}:${books.now()}`;
    const operations = placesOf(set).map((place) => writingTo(place, CommandType.put, value));
    return transact(BUCKETS[0], { conditions: [], operations, isBulk: true });
  });
  yield* atOnce(teller, requests, random.chance(0.3));
  const set = random.below(SET_COUNT);
  const values = new Set(yield* readAll(placesOf(set)));
  if (values.size > 1 || values.values().some((value) => value !== "" && !value.startsWith(`${set}:`)))
    books.violations.push(`set ${set} has the values ${[...values].join(", ")}`);
}

/** One connection sends a plain write, and then transfers. Those on the same account must see the write. */
function* transferAfterPosting(teller: Teller): Task {
  const { books } = teller;
  const transfers = [newTransfer(teller), newTransfer(teller)];
  const account = transfers[0]!.operations[0]!;
  const id = books.begin([transfers[0]!.from]);
  const requests = transfers.map(({ operations }) =>
    transact(BUCKETS[0], { conditions: [], operations: [...operations, readingOf(operations[0]!)] }),
  );
  const posting = write(account.bucket, writingTo(account, CommandType.append, `${id}:0;`));
  const results = yield* atOnce(teller, [posting, ...requests], true);
  for (const [i, result] of results.entries()) noteOutcome(teller, transfers[i - 1]?.id ?? id, result);
  const [posted, first] = results;
  if (
    posted?.kind === "integer" &&
    first?.kind === "results" &&
    !`;${textOf(first.results.at(-1)!)}`.includes(`;${id}:`)
  )
    books.violations.push(`a transfer has overtaken posting ${id} of its connection`);
}

/** Returns no results if the teller gives up. */
function* atOnce({ books }: Teller, requests: readonly Request[], isPipeline: boolean): Task<readonly Result[]> {
  const answer = yield (node, waiter, tag, ordering) => {
    const send = (place: number, done: (result: Result) => void): void => {
      const keep = (result: Result): void => done(ownedResult(result));
      if (isPipeline) requests[place]!(node, waiterOf(keep), 0, ordering);
      else submit(requests[place]!, node, keep);
    };
    gather(requests.length, send, (results) => {
      books.noteMerged(node, node.status.figures()["transactions_merged"]!);
      waiter.resolve(tag, { kind: "results", results });
    });
  };
  return answer.kind === "results" ? answer.results : [];
}

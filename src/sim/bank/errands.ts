/** The operations of a teller. Each is a generator that yields a request to its node and gets the result. */
import type { LockedWork } from "../../cluster/commit/job.ts";
import { ReadResults } from "../../cluster/commit/read-results.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Ordering, Waiter } from "../../cluster/api/request.ts";
import type { Moment, Moments } from "../../cluster/moments/moments.ts";
import { Write, type WriteOptions } from "../../cluster/api/write.ts";
import { decodePage, decodeRows, type Row, type RowPlace } from "../../core/reports/backup-row-format.ts";
import { EMPTY_BYTES, text, utf8 } from "../../core/bytes/bytes.ts";
import { retryOf } from "../../core/errors.ts";
import type { Random } from "../../core/random.ts";
import type { Stamp } from "../../core/stamp.ts";
import { CommandType, type Once, rangeOf } from "../../record/command-format.ts";
import { OK, type Result } from "../../record/result.ts";
import type { Condition, Transaction, TransactionOperation } from "../../record/transaction-format.ts";
import type { Books } from "./books.ts";
import { AUDIT_SCRIPT, pipeline, ROUND_SCRIPT, TRANSFER_SCRIPT } from "./script-requests.ts";

const ACCOUNT_COUNT = 8;
/** Nothing else uses these buckets. Accounts alternate between them. */
const BUCKETS = ["14", "15"] as const;
/** Together more than one command may write, so that they are staged. */
const REPORT_COUNT = 4;
const REPORT_BYTES = 5000;
const ROUND_MS = 150;
const MOMENT_MS = 1000;
const ALL_ACCOUNTS = {
  prefix: utf8("account/"),
  lower: null,
  upper: null,
  isReverse: false,
  keysOnly: false,
  entriesMax: ACCOUNT_COUNT,
  bytesMax: 1 << 20,
};
const BACKUP_PAGE_BYTES = 16 * 1024;
const ONCE_TRIES = 4;
const SESSION_MS = 600_000;

type Request = (coordinator: Coordinator, ordering: Ordering, waiter: Waiter) => void;
export type Errand<Outcome = void> = Generator<Request, Outcome, Result>;

export interface Desk {
  readonly books: Books;
  readonly random: Random;
  nowMs(): number;
  /** The last command of its session; null: it has none. */
  once: Once | null;
}

export const ERRANDS: readonly ((desk: Desk) => Errand<unknown>)[] = [
  transfer,
  transfer,
  transferOnce,
  transferIfUnchanged,
  transferLocked,
  transferInteractively,
  transferByScripts,
  takeRoundByScript,
  postAlone,
  readAccount,
  readAccount,
  audit,
  scanMoment,
  backUp,
  takeRound,
  takeRound,
  report,
];

function* transfer(desk: Desk): Errand {
  const { id, operations } = newTransfer(desk);
  noteOutcome(desk, id, yield transact({ conditions: [], operations }));
}

/** Repeats a transfer whose outcome is unknown. */
function* transferOnce(desk: Desk): Errand {
  if (desk.once === null) {
    const opened = yield (coordinator, _, waiter) => coordinator.clients.openSession("", SESSION_MS, waiter, 0);
    if (opened.kind !== "integer") return;
    desk.once = { session: Number(opened.value), sequence: 0 };
  }
  desk.once = { session: desk.once.session, sequence: desk.once.sequence + 1 };
  const { id, operations } = newTransfer(desk);
  for (let tries = 0; tries < ONCE_TRIES; tries++) {
    const result = yield transact({ conditions: [], operations }, { once: desk.once, isVersioned: false });
    if (result.kind !== "error") return desk.books.acknowledged(id);
  }
}

function* transferIfUnchanged(desk: Desk): Errand {
  const { id, operations: appends } = newTransfer(desk);
  const conditions: Condition[] = [];
  const operations: TransactionOperation[] = [];
  for (const { bucket, key, value } of appends) {
    const found = yield (coordinator, ordering, waiter) => {
      const ref = coordinator.buckets.ref(bucket);
      coordinator.keysOf(ref).readStamped(ordering, ref, rangeOf(key), false, waiter, 0);
    };
    if (found.kind === "error") return;
    conditions.push(
      found.kind === "stamped"
        ? { kind: "stamp", bucket, key, high: found.stampHigh, low: found.stampLow }
        : { kind: "absent", bucket, key },
    );
    operations.push(write(CommandType.put, { bucket, key }, textOf(found) + text(value)));
  }
  noteOutcome(desk, id, yield transact({ conditions, operations }));
}

function* transferLocked(desk: Desk): Errand {
  const { id, operations } = newTransfer(desk);
  const work: LockedWork = {
    keys: operations.map(({ bucket, key }) => ({ bucket, key, isExclusive: true })),
    run: (workspace) => ({ kind: "results", results: operations.map((one) => workspace.execute(one.bucket, one)) }),
  };
  noteOutcome(desk, id, yield (coordinator, ordering, waiter) => coordinator.transactLocked(ordering, work, waiter, 0));
}

/** Reads all accounts in an interactive transaction, by key or as a range, and then makes a transfer in it. */
function* transferInteractively(desk: Desk): Errand {
  const { books, random } = desk;
  const { id, operations } = newTransfer(desk);
  const places = Array.from({ length: ACCOUNT_COUNT }, (_, account) => placeOf(account));
  const reads = places.map((place) => ({ kind: "read", ...place, metadataOnly: false }) as const);
  const askedAt = books.now();
  const result = yield ({ interactive }, _, waiter) => {
    const transaction = interactive.begin({ timeoutMs: MOMENT_MS, owner: "", mayLock: () => true });
    const journals: string[] = [];
    transaction.start(() => undefined);
    if (random.chance(0.3)) transaction.range(BUCKETS[0], { ...ALL_ACCOUNTS, limit: 0 }, () => undefined);
    for (const part of [reads.slice(0, 3), reads.slice(3)]) {
      transaction.execute(BUCKETS[0], [{ conditions: [], operations: part }], 1 << 20, (groups) => {
        const [found] = groups.kind === "results" ? groups.results : [];
        if (found?.kind === "results") journals.push(...found.results.map(textOf));
        if (journals.length === ACCOUNT_COUNT) books.checkTotal(journals, askedAt, "an interactive transaction");
      });
    }
    transaction.execute(BUCKETS[0], [{ conditions: [], operations }], 1 << 20, () => undefined);
    transaction.commit(undefined, (outcome) => waiter.resolve(0, outcome));
  };
  noteOutcome(desk, id, result);
}

/** Pipelines up to two transfers and an audit, which must show them. */
function* transferByScripts(desk: Desk): Errand {
  const transfers = Array.from({ length: desk.random.below(3) }, () => newTransfer(desk));
  const accounts = Array.from({ length: ACCOUNT_COUNT }, (_, account) => placeOf(account));
  const call = (source: string, args: string[]) => ({ source, bucket: BUCKETS[0], keys: ["account/0"], args });
  const askedAt = desk.books.now();
  const answer = yield pipeline([
    ...transfers.map(({ operations }) =>
      call(
        TRANSFER_SCRIPT,
        operations.flatMap(({ bucket, key, value }) => [bucket, text(key), text(value)]),
      ),
    ),
    call(
      AUDIT_SCRIPT,
      accounts.flatMap(({ bucket, key }) => [bucket, text(key)]),
    ),
  ]);
  if (answer.kind !== "results") return;
  for (const [i, { id }] of transfers.entries()) noteOutcome(desk, id, answer.results[i]!);
  const audited = answer.results.at(-1)!;
  if (audited.kind !== "bytes") return;
  const journals = text(audited.bytes).split("\r\n")[1]!.split("|");
  desk.books.checkTotal(journals, askedAt, "a script");
  const isMissed = transfers.some(
    ({ id }, i) => answer.results[i]!.kind !== "error" && !`;${journals.join("")}`.includes(`;${id}:`),
  );
  if (isMissed) desk.books.violations.push("a script does not see the one before it in its pipeline");
}

function* takeRoundByScript({ books, random, nowMs }: Desk): Errand {
  const round = Math.floor(nowMs() / ROUND_MS);
  const keys = [`round/${round}/${random.chance(0.5) ? "a" : "b"}`];
  const answer = yield pipeline([
    { source: ROUND_SCRIPT, bucket: BUCKETS[0], keys, args: [`round/${round}/*`, String(books.now())] },
  ]);
  const [reply] = answer.kind === "results" ? answer.results : [];
  if (reply?.kind === "bytes" && text(reply.bytes) === "+OK\r\n") books.tookRound(round);
}

/** A write outside of any transaction. */
function* postAlone(desk: Desk): Errand {
  const account = desk.random.below(ACCOUNT_COUNT);
  const id = desk.books.begin([account]);
  const { bucket, key } = placeOf(account);
  const posting = new Write().set(CommandType.append, rangeOf(key), rangeOf(utf8(`${id}:0;`)));
  noteOutcome(
    desk,
    id,
    yield (coordinator, ordering, waiter) => {
      const ref = coordinator.buckets.ref(bucket);
      coordinator.keysOf(ref).write(ordering, ref, posting, waiter, 0);
    },
  );
}

function* readAccount({ books, random }: Desk): Errand {
  const account = random.below(ACCOUNT_COUNT);
  const { bucket, key } = placeOf(account);
  const askedAt = books.now();
  const found = yield (coordinator, ordering, waiter) => {
    coordinator.clients.setReadMode(ordering, random.chance(0.5) ? "follower" : "linearizable", 0);
    const ref = coordinator.buckets.ref(bucket);
    coordinator.keysOf(ref).read(ordering, ref, rangeOf(key), false, waiter, 0);
    coordinator.clients.executeReads();
  };
  if (found.kind !== "error") books.checkAccount(account, textOf(found), askedAt);
}

/** Reads all accounts in one transaction. False if that has failed. */
export function* audit({ books }: Desk): Errand<boolean> {
  const askedAt = books.now();
  const journals = yield* readAll(Array.from({ length: ACCOUNT_COUNT }, (_, account) => placeOf(account)));
  if (journals !== null) books.checkTotal(journals, askedAt, "a transaction");
  return journals !== null;
}

/** Takes a moment, and scans all accounts as of it through another node. */
function* scanMoment({ books }: Desk): Errand {
  const askedAt = books.now();
  const stamp = (yield* takeMoment({ leaseMs: MOMENT_MS }))?.stamp;
  if (stamp === undefined) return;
  const journals = new Map<string, string>();
  const scanned = yield ({ moments, status: { shardCount } }, _, waiter) => {
    const pages = new ReadResults(BUCKETS.length * shardCount, 0, (all) =>
      waiter.resolve(0, all.find(({ kind }) => kind === "error") ?? OK),
    );
    const resolve = (tag: number, page: Result): void => {
      if (page.kind === "entries") for (const { key, value } of page.entries) journals.set(text(key), text(value));
      pages.resolve(tag, page);
    };
    for (const [i, name] of BUCKETS.entries())
      for (let shard = 0; shard < shardCount; shard++)
        moments.at(stamp).scan({ name }, shard, ALL_ACCOUNTS, { resolve }, i * shardCount + shard);
  };
  if (scanned.kind === "error") return;
  books.checkTotal(accountsIn(journals), askedAt, "a snapshot");
}

/** Takes a whole backup of the accounts and then an incremental one. Each must restore a total of zero. */
function* backUp({ books }: Desk): Errand {
  const journals = new Map<string, string>();
  const pins: Moment[] = [];
  for (const how of ["a backup", "an incremental backup"]) {
    const askedAt = books.now();
    const since = pins.at(-1)?.stamp ?? null;
    const pin = yield* takeMoment({ leaseMs: MOMENT_MS, isDurable: true });
    if (pin === null) break;
    pins.push(pin);
    const rows = yield* backupRows(pin.stamp, since);
    if (rows === null) break;
    // The versions of a key come newest first.
    for (const { key, value } of rows.toReversed()) journals.set(text(key), text(value ?? EMPTY_BYTES));
    books.checkTotal(accountsIn(journals), askedAt, how);
  }
  for (const pin of pins) yield ({ moments }, _, waiter) => moments.release(pin, (result) => waiter.resolve(0, result));
}

/** Of both buckets; null after an error. */
function* backupRows(stamp: Stamp, since: Stamp | null): Errand<Row[] | null> {
  const rows: Row[] = [];
  let shardCount = 1;
  for (const name of BUCKETS) {
    for (let shard = 0, place: RowPlace | null = null; shard < shardCount; shard += place === null ? 1 : 0) {
      const read = { type: "backup", stamp, since, place, bytesMax: BACKUP_PAGE_BYTES } as const;
      const result: Result = yield (coordinator, _, waiter) => {
        shardCount = coordinator.status.shardCount;
        coordinator.backups.read(shard, { ...read, bucket: coordinator.buckets.ref(name).id }, (page) =>
          waiter.resolve(0, page),
        );
      };
      if (result.kind !== "bytes") return null;
      const page = decodePage(result.bytes);
      rows.push(...decodeRows(page.rows, "a page of a backup"));
      place = page.next;
    }
  }
  return rows;
}

function* takeMoment(terms: Parameters<Moments["take"]>[0]): Errand<Moment | null> {
  const taken: Moment[] = [];
  yield ({ moments }, _, waiter) =>
    moments.take(terms, (moment) => {
      if (!("kind" in moment)) taken.push(moment);
      waiter.resolve(0, OK);
    });
  return taken[0] ?? null;
}

function accountsIn(journals: ReadonlyMap<string, string>): string[] {
  return Array.from({ length: ACCOUNT_COUNT }, (_, account) => journals.get(text(placeOf(account).key)) ?? "");
}

/** Writes one of two keys if neither exists, by conditions on the keys or on their range. */
function* takeRound({ books, random, nowMs }: Desk): Errand {
  const round = Math.floor(nowMs() / ROUND_MS);
  const keys = [utf8(`round/${round}/a`), utf8(`round/${round}/b`)];
  const operations = [write(CommandType.put, { bucket: BUCKETS[0], key: keys[random.below(2)]! }, String(books.now()))];
  const ranges = [{ low: utf8(`round/${round}/`), high: utf8(`round/${round}/z`), count: 0 }];
  const conditions = keys.map((key) => ({ kind: "absent", key }) as const);
  const result = yield transact(
    random.chance(0.5) ? { conditions, operations } : { conditions: [], ranges, operations },
  );
  if (result.kind === "results") books.tookRound(round);
}

/** Writes several long values that are equal, like MSET, or reads them, like MGET. */
function* report({ books, random }: Desk): Errand {
  const places = Array.from({ length: REPORT_COUNT }, (_, i) => ({ bucket: BUCKETS[0], key: utf8(`report/${i}`) }));
  if (random.chance(0.3)) {
    const value = String(books.now()).padEnd(REPORT_BYTES, ".");
    const operations = places.map((place) => write(CommandType.put, place, value));
    const bulk = { count: REPORT_COUNT, operationAt: (place: number) => operations[place]! };
    if (random.chance(0.5)) yield transact({ conditions: [], operations, isBulk: true });
    else
      yield (coordinator, ordering, waiter) => {
        const ref = coordinator.buckets.ref(BUCKETS[0]);
        coordinator.keysOf(ref).transactBulk(ordering, ref, bulk, waiter, 0);
      };
  } else if (new Set(yield* readAll(places)).size > 1)
    books.violations.push("values that were written together differ");
}

function* readAll(places: readonly Place[]): Errand<readonly string[] | null> {
  const operations = places.map((place) => ({ kind: "read", ...place, metadataOnly: false }) as const);
  const found = yield transact({ conditions: [], operations, isBulk: true });
  return found.kind === "results" && found.results.every(({ kind }) => kind !== "error")
    ? found.results.map(textOf)
    : null;
}

interface Place {
  readonly bucket: string;
  readonly key: Uint8Array;
}

type Writing = Extract<TransactionOperation, { kind: "write" }> & Place;

function placeOf(account: number): Place {
  return { bucket: BUCKETS[account % BUCKETS.length]!, key: utf8(`account/${account}`) };
}

function newTransfer({ books, random }: Desk): { readonly id: number; readonly operations: readonly Writing[] } {
  const from = random.below(ACCOUNT_COUNT);
  const to = (from + random.between(1, ACCOUNT_COUNT - 1)) % ACCOUNT_COUNT;
  const id = books.begin([from, to]);
  const amount = random.between(1, 99);
  return {
    id,
    operations: [
      write(CommandType.append, placeOf(from), `${id}:${-amount};`),
      write(CommandType.append, placeOf(to), `${id}:${amount};`),
    ],
  };
}

function noteOutcome({ books }: Desk, id: number, result: Result): void {
  if (result.kind !== "error") books.acknowledged(id);
  // A damaged leader refuses a command that the other replicas execute.
  else if (retryOf(result.code) !== "unknown" && result.code !== "CORRUPTION") books.refused(id);
}

function write(type: CommandType, place: Place, value: string): Writing {
  return { kind: "write", type, modifiers: 0, ...place, value: utf8(value), expiryMs: 0 };
}

function transact(transaction: Transaction, options?: WriteOptions): Request {
  return (coordinator, ordering, waiter) => {
    const ref = coordinator.buckets.ref(BUCKETS[0]);
    coordinator.keysOf(ref).transact(ordering, ref, transaction, waiter, 0, options);
  };
}

function textOf(result: Result): string {
  return result.kind === "version" || result.kind === "stamped" ? text(result.value) : "";
}

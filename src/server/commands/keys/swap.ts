/**
 * SWAPDB: one transaction reads all keys of two buckets and writes each to the other. Watches, histories and rights
 * stay with the buckets, and the limits of a transaction apply. Main thread only.
 */
import { kindRefusal } from "../../../core/bucket-kinds.ts";
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import type { InteractiveTransaction, PageQuery } from "../../../cluster/interactive/interactive.ts";
import { bytesOfString, byteString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import { CommandType, MODIFIER_PERSIST } from "../../../record/command-format.ts";
import { errorResult, orThrow, type Result, type ScanEntry } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED } from "../../command-api/command-rights.ts";
import { bucketRights, keyRights } from "../../access/operation-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry } from "../../command-api/command-table.ts";
import { NO_SUCH_DATABASE } from "../../command-api/texts.ts";
import { type Waiting, awaited } from "../../../core/waiting.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { selectedName } from "../../access/bucket-name.ts";
import { transactionOptionsOf } from "./interactive.ts";

/** Each key is written in both buckets, and a transaction writes 10,000. */
const KEYS_MAX = 5_000;
const TIMEOUT_MS = 10_000;
const ATTEMPTS_MAX = 8;

type Found = ScanEntry & { readonly bucket: string };

// biome-ignore format: a table
export const SWAP_COMMANDS: readonly CommandEntry[] = [
  command("swapdb <number> <number>", 3, "Exchanges the keys of two small databases", swapdb,
    { rights: { kind: "everywhere", rights: bucketRights("emptyBucket") | keyRights("rename") }, audit: AUDITED,
      loss: { effect: "Each of the two buckets loses its keys to the other." },
      flags: "write fast @keyspace @dangerous", exclusive: true, docs: "server 4.0.0 O(N)" }),
];

function swapdb(client: ConnectedClient, request: RequestArguments): void {
  const numbers = [request.integer(1), request.integer(2)];
  const invalid = numbers.findIndex((number) => number === null || BigInt.asIntN(32, number) !== number);
  if (invalid >= 0) return client.replyError(`ERR invalid ${invalid === 0 ? "first" : "second"} DB index`);
  if (!numbers.every((number) => NUMBERED_BUCKETS.includes(String(number)))) return client.replyError(NO_SUCH_DATABASE);
  replyOutcome(client, swap(client, numbers.map(String)));
}

function* swap(client: ConnectedClient, numbers: readonly string[]): Waiting {
  const { coordinator } = client;
  yield* coordinator.buckets.refresh();
  const buckets = numbers.map((number) => selectedName(coordinator, number));
  if (buckets[0] === buckets[1]) return;
  for (const name of buckets) {
    const refusal = kindRefusal(coordinator.buckets.ref(name).settings, "transactions", "SWAPDB");
    if (refusal !== null) throw invalidArgument(refusal);
  }
  const options = transactionOptionsOf(client, TIMEOUT_MS);
  let transaction = client.coordinator.interactive.begin(options);
  for (let attemptCount = 1; ; attemptCount++) {
    const result = yield* attempt(transaction, buckets, client.limits.valueBytesMax);
    const isContended = result.kind === "error" && (result.code === "CONFLICT" || result.code === "DEADLOCK");
    if (!isContended || attemptCount === ATTEMPTS_MAX) {
      transaction.rollBack("has ended");
      orThrow(result);
      return;
    }
    transaction = transaction.repeated(options);
  }
}

/** A failed call makes all later ones fail. A refused move does not, so the results are checked. */
function* attempt(transaction: InteractiveTransaction, buckets: readonly string[], bytesMax: number): Waiting<Result> {
  const found: Found[] = [];
  yield (resume) => transaction.start(() => resume());
  for (const bucket of buckets) {
    let lower: PageQuery["lower"] = null;
    do {
      const query: PageQuery = { prefix: EMPTY_BYTES, lower, upper: null, isReverse: false, keysOnly: false, limit: 0 };
      const page = yield* awaited<Result>((done) => transaction.range(bucket, query, done));
      if (page.kind !== "entries") return page;
      for (const entry of page.entries) found.push({ ...entry, bucket });
      const byteCount = found.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      if (found.length > KEYS_MAX || byteCount > bytesMax)
        return errorResult(
          "TOO_LARGE",
          `SWAPDB moves at most ${KEYS_MAX} keys and ${bytesMax} bytes; nothing was done`,
        );
      lower = page.isCut ? { key: page.entries.at(-1)!.key, isInclusive: false } : null;
    } while (lower !== null);
  }
  const operations = operationsOf(found, buckets);
  const groups = [{ conditions: [], operations }];
  const result = yield* awaited<Result>((done) =>
    transaction.execute(buckets[0]!, groups, Number.POSITIVE_INFINITY, done),
  );
  return firstError(result) ?? (yield* awaited<Result>((done) => transaction.commit(undefined, done)));
}

/** Strings are written again, and collections are moved. Two collections with one key need a third name. */
function operationsOf(found: readonly Found[], buckets: readonly string[]): TransactionOperation[] {
  const other = (bucket: string): string => buckets[1 - buckets.indexOf(bucket)]!;
  const strings = found.filter(({ keyType }) => keyType === undefined);
  const collections = Map.groupBy(
    found.filter(({ keyType }) => keyType !== undefined),
    ({ key }) => byteString(key),
  );
  const names = new Set(found.map(({ key }) => byteString(key)));
  let spare = "swapdb";
  while (names.has(spare)) spare += "-";
  const move = (bucket: string, key: Uint8Array, value: Uint8Array): TransactionOperation => {
    return {
      kind: "write",
      type: CommandType.rename,
      modifiers: 0,
      bucket,
      toBucket: other(bucket),
      key,
      value,
      expiryMs: 0,
    };
  };
  const moves = [...collections.values()].flatMap(([first, second]) => {
    const { bucket, key } = first!;
    if (second === undefined) return [move(bucket, key, key)];
    const third = bytesOfString(spare);
    return [
      move(bucket, key, third),
      move(second.bucket, key, key),
      { ...move(second.bucket, third, key), toBucket: second.bucket },
    ];
  });
  return [
    ...strings.map(({ bucket, key }) => writeOf(CommandType.delete, bucket, { key, value: EMPTY_BYTES, expiryMs: 0 })),
    ...moves,
    ...strings.map((entry) => writeOf(CommandType.put, other(entry.bucket), entry)),
  ];
}

function firstError(result: Result): Result | undefined {
  if (result.kind === "results") return result.results.map(firstError).find(Boolean);
  return result.kind === "error" ? result : undefined;
}

function writeOf(type: CommandType, bucket: string, { key, value, expiryMs }: ScanEntry): TransactionOperation {
  // A key without an expiry does not get the default of the other bucket.
  const modifiers = type === CommandType.put ? MODIFIER_PERSIST : 0;
  return { kind: "write", type, modifiers, bucket, key, value, expiryMs };
}

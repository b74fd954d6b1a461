/**
 * The operations on the keys of quorum buckets (`Keys` in coordinator.ts). Any node coordinates them. Everything that
 * depends on one order of writes is refused here. Main thread only.
 */
import { copyBytes, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import { slabBytes, slabCopy } from "../../../core/bytes/slab-bytes.ts";
import { whyRefused } from "../../../core/bucket-kinds.ts";
import type { Level } from "../../../core/levels.ts";
import { stampMs } from "../../../core/stamp.ts";
import { globMatches, globPrefix } from "../../../core/text/glob.ts";
import { awaited, run, type Waiting } from "../../../core/waiting.ts";
import { rowOfCall } from "../../../keys/collections/commands.ts";
import { isCollectionWrite } from "../../../keys/collections/writes.ts";
import { invalid } from "../../../keys/command.ts";
import { writeRow } from "../../../keys/command-table.ts";
import { type ByteRange, CommandType, rangeOf } from "../../../record/command-format.ts";
import { newVersion } from "../../../record/quorum-version-format.ts";
import { meanMs } from "../../../record/key-count.ts";
import {
  type Done,
  errorAmong,
  errorResult,
  NIL,
  NO_ENTRIES,
  type PageResult,
  type Result,
} from "../../../record/result.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import {
  ABANDONED,
  type ConnectionOrdering,
  type Operation as RoutedOperation,
} from "../../../cluster/api/operation.ts";
import type { BucketRef, ShardPage, ShardScan, Waiter } from "../../../cluster/api/request.ts";
import { Write } from "../../../cluster/api/write.ts";
import type { Bulk } from "../../../cluster/commit/job.ts";
import { BULK_READ_BYTES_MAX, ReadResults } from "../../../cluster/commit/read-results.ts";
import type { KeyUse } from "../../../cluster/key-use/key-use.ts";
import { PAGE_BYTES_MAX } from "../../../cluster/routing/dispatcher.ts";
import { ExpiryChange, type KeyReadRequest, KeyWrite } from "./key-operations.ts";
import { OwnRead } from "./own-read.ts";
import type { OperationRunner } from "./operation-runner.ts";
import { PageOperation, type PageQuery } from "./page-operation.ts";
import { SKEW_MS_MAX } from "./quorum-host.ts";
import { SCAN } from "./replica-frame-format.ts";
import { ALL_PARTITIONS } from "../../../cluster/members/token-ring.ts";

/** The keys of a command on many keys that are under way at once. */
const PORTION_KEYS = 512;
/** A random key is one of this many first keys. */
const SAMPLE_KEYS = 1024;

const NO_TRANSACTION = invalid(
  whyRefused(
    "quorum",
    "transactions",
    "a transaction, an atomic batch, a condition or a command on several collections",
  ),
);
const NO_PAST = invalid(whyRefused("quorum", "past", "a snapshot, history or change feed"));
const STAMP_AHEAD = invalid("the stamp of the write is more than an hour ahead of this node's clock");
const TOO_LARGE = errorResult("TOO_LARGE", "the value is longer than the cluster takes: see valueBytesMax");

export class QuorumKeys {
  readonly #operations: OperationRunner;
  readonly #keyUse: KeyUse;

  constructor(operations: OperationRunner, keyUse: KeyUse) {
    this.#operations = operations;
    this.#keyUse = keyUse;
  }

  /** A session is ignored: a retry is a new write. */
  write(ordering: ConnectionOrdering, ref: BucketRef, write: Write, waiter: Waiter, tag: number): void {
    const operations = this.#operations;
    const { type, modifiers, expiryMs, isVersioned } = write;
    const isExpiry = (type === CommandType.expire && modifiers === 0) || type === CommandType.persist;
    if (type !== CommandType.put && type !== CommandType.delete && !isExpiry)
      return waiter.resolve(tag, refusalOf(write));
    if (ordering.fixedStamp !== null && stampMs(ordering.fixedStamp) > operations.wallMs() + SKEW_MS_MAX)
      return waiter.resolve(tag, STAMP_AHEAD);
    if (type === CommandType.put && write.value.end - write.value.start > operations.parts.valueBytesMax)
      return waiter.resolve(tag, TOO_LARGE);
    if (this.#keyUse.isOn) this.#keyUse.count(ref.name, write.key, true);
    const request = { ordering, ref, key: keyCopy(write.key), waiter, tag };
    let operation: ExpiryChange | KeyWrite;
    if (isExpiry) {
      operation = new ExpiryChange(operations, request);
      operation.expiryMs = type === CommandType.persist ? 0 : Math.max(1, expiryMs);
    } else {
      const isDelete = type === CommandType.delete;
      operation = new KeyWrite(operations, request, newVersion(isDelete ? null : write.value, expiryMs));
      operation.isDelete = isDelete;
    }
    operation.isVersioned = isVersioned;
    operations.parts.counts.writes += 1;
    operations.runInOrder(operation, ordering.id, request.key);
  }

  read(
    ordering: ConnectionOrdering,
    ref: BucketRef,
    key: ByteRange,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
  ): void {
    this.#read({ ordering, ref, key: keyCopy(key), waiter, tag, metadataOnly, isStamped: false });
  }

  readStamped(
    ordering: ConnectionOrdering,
    ref: BucketRef,
    key: ByteRange,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
  ): void {
    this.#read({ ordering, ref, key: keyCopy(key), waiter, tag, metadataOnly, isStamped: true });
  }

  /** Takes only one command on several keys, such as MSET. It works key by key, and is not atomic. */
  transact(ordering: ConnectionOrdering, ref: BucketRef, transaction: Transaction, waiter: Waiter, tag: number): void {
    const { operations, conditions, isBulk } = transaction;
    const isOneCommand = isBulk === true && operations.every(({ bucket }) => bucket === undefined);
    if (!isOneCommand || conditions.length > 0) return waiter.resolve(tag, NO_TRANSACTION);
    const bulk = { count: operations.length, operationAt: (place: number) => operations[place]! };
    run(this.#bulk(ordering, ref, bulk, bulk.count, (result) => waiter.resolve(tag, result)));
  }

  transactBulk(ordering: ConnectionOrdering, ref: BucketRef, bulk: Bulk, waiter: Waiter, tag: number): void {
    run(this.#bulk(ordering, ref, bulk, PORTION_KEYS, (result) => waiter.resolve(tag, result)));
  }

  watch(_ordering: ConnectionOrdering, _ref: BucketRef, _key: Uint8Array, waiter: Waiter, tag: number): void {
    waiter.resolve(tag, invalid(whyRefused("quorum", "transactions", "WATCH")));
  }

  page(ref: BucketRef, _shard: number, page: ShardPage, waiter: Waiter, tag: number): void {
    const { after, examineMax, mode, level = ref.settings.readLevel } = page;
    const pattern = page.pattern && slabCopy(page.pattern);
    const range = {
      prefix: pattern === null ? EMPTY_BYTES : globPrefix(pattern),
      lower: after && { key: after, isInclusive: false },
    };
    const resultOf: PageQuery["resultOf"] = (entries, next) => {
      const matches = pattern === null ? entries : entries.filter(({ key }) => globMatches(pattern, key));
      const byteCount = matches.reduce((sum, { key, valueBytes }) => sum + key.length + valueBytes, 0);
      const keys = mode === "keys" && (page.only ?? "string") === "string" ? matches.map(({ key }) => key) : [];
      const counted: PageResult = { kind: "page", keys, matchCount: matches.length, byteCount, next };
      if (mode !== "expiries") return counted;
      const nowMs = this.timeOf();
      const ttls = matches.flatMap(({ expiryMs }) => (expiryMs === 0 ? [] : Math.max(0, expiryMs - nowMs)));
      const sumMs = ttls.reduce((sum, ms) => sum + ms, 0);
      return { ...counted, expiries: { expiring: ttls.length, ttlMs: meanMs(sumMs, ttls.length) } };
    };
    this.#scan(
      ref,
      { ...firstKeys(examineMax), ...range, level, partition: page.partition, account: page.account },
      resultOf,
      waiter,
      tag,
    );
  }

  /** The whole bucket counts as one shard: that of its reference. */
  scan(ref: BucketRef, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void {
    if (shard !== ref.shard) return waiter.resolve(tag, NO_ENTRIES);
    const resultOf: PageQuery["resultOf"] = (entries, lastKey) =>
      entries.length === 0 && lastKey !== null
        ? null
        : { kind: "entries", entries, isCut: lastKey !== null, isOwned: true };
    this.#scan(ref, scan, resultOf, waiter, tag);
  }

  sample(ref: BucketRef, _shard: number, waiter: Waiter, tag: number, level?: Level): void {
    const resultOf: PageQuery["resultOf"] = (entries, lastKey) => {
      if (entries.length === 0) return lastKey === null ? NIL : null;
      return { kind: "bytes", bytes: entries[this.#operations.parts.node.random.below(entries.length)]!.key };
    };
    this.#scan(ref, { ...firstKeys(SAMPLE_KEYS), level }, resultOf, waiter, tag);
  }

  timeOf(): number {
    return this.#operations.expiryTimeMs();
  }

  /** Executes an operation that was routed before this node knew that its bucket is a quorum bucket. */
  takeOver({ work, shard, ordering, waiter, tag }: RoutedOperation, ref: BucketRef): void {
    const read = work.kind === "read" ? work.read : null;
    if (ordering !== null && work.kind === "write") this.write(ordering, ref, work, waiter, tag);
    else if (read?.type === "stamped" && read.isWatched) waiter.resolve(tag, NO_TRANSACTION);
    else if (ordering !== null && (read?.type === "get" || read?.type === "stamped"))
      this.#read({
        ordering,
        ref,
        key: read.key,
        waiter,
        tag,
        metadataOnly: read.metadataOnly,
        isStamped: read.type === "stamped",
      });
    else if (read?.type === "page") this.page(ref, shard, read, waiter, tag);
    else if (read?.type === "scan") this.scan(ref, shard, read, waiter, tag);
    else if (read?.type === "sample") this.sample(ref, shard, waiter, tag);
    else waiter.resolve(tag, NO_PAST);
  }

  #read(request: KeyReadRequest): void {
    if (this.#keyUse.isOn) this.#keyUse.count(request.ref.name, rangeOf(request.key), false);
    this.#operations.parts.counts.reads += 1;
    OwnRead.start(this.#operations, request);
  }

  #scan(ref: BucketRef, given: ShardScan, resultOf: PageQuery["resultOf"], waiter: Waiter, tag: number): void {
    const { level = ref.settings.readLevel, partition = ALL_PARTITIONS } = given;
    const account = given.account ?? this.#operations.parts.node.memory.open("passing");
    const scan = decodeWhole(SCAN, encodeWhole(SCAN, { ...given, partition }))!;
    this.#operations.run(new PageOperation(this.#operations, ref, { scan, level, account, resultOf }, waiter, tag));
  }

  *#bulk(ordering: ConnectionOrdering, ref: BucketRef, bulk: Bulk, portionKeys: number, done: Done): Waiting {
    const results: Result[] = [];
    const write = new Write();
    let bytesLeft = BULK_READ_BYTES_MAX;
    let mayHaveWritten = false;
    for (let first = 0; first < bulk.count; first += portionKeys) {
      if (ordering.hasEnded) return done(ABANDONED);
      const count = Math.min(portionKeys, bulk.count - first);
      const isRead = bulk.operationAt(first).kind === "read";
      const portion = yield* awaited<readonly Result[]>((resume) => {
        const collected = new ReadResults(count, bytesLeft, resume);
        for (let place = 0; place < count; place++) {
          const one = bulk.operationAt(first + place);
          if (one.kind === "read") this.read(ordering, ref, rangeOf(one.key), one.metadataOnly, collected, place);
          else
            this.write(
              ordering,
              ref,
              write.set(one.type, rangeOf(one.key), rangeOf(one.value), one.modifiers, one.expiryMs),
              collected,
              place,
            );
        }
      });
      mayHaveWritten ||=
        !isRead && portion.some((result) => result.kind !== "error" || result.code === "UNKNOWN_OUTCOME");
      const failure = errorAmong(portion);
      if (failure?.kind === "error")
        return done(
          mayHaveWritten
            ? errorResult("UNKNOWN_OUTCOME", `some keys may have been written; one failed: ${failure.message}`)
            : failure,
        );
      for (const result of portion) {
        results.push(result);
        if (result.kind === "version") bytesLeft -= result.value.length;
      }
    }
    done({ kind: "results", results });
  }
}

function keyCopy({ bytes, start, end }: ByteRange): Uint8Array {
  const key = slabBytes(end - start);
  copyBytes(bytes, start, end, key, 0);
  return key;
}

function firstKeys(entriesMax: number): ShardScan {
  return {
    prefix: EMPTY_BYTES,
    lower: null,
    upper: null,
    isReverse: false,
    keysOnly: true,
    entriesMax,
    bytesMax: PAGE_BYTES_MAX,
  };
}

function refusalOf({ type, value }: Write): Result {
  if (type === CommandType.transaction) return NO_TRANSACTION;
  const row = isCollectionWrite(type) ? rowOfCall(value) : writeRow(type)?.call;
  const name = UNNAMED_WRITES.get(type) ?? row?.syntax.split(/[ |]/)[0]?.toUpperCase() ?? "this command";
  return invalid(whyRefused("quorum", isCollectionWrite(type) ? "collections" : "computedWrites", name));
}

const UNNAMED_WRITES: ReadonlyMap<number, string> = new Map([
  [
    CommandType.conditionalPut,
    "a put with a condition, the old value or a kept expiry (SET with NX, XX, GET or KEEPTTL)",
  ],
  [CommandType.putIfEqual, "SET with IFEQ"],
  [CommandType.expire, "EXPIRE with NX, XX, GT or LT"],
  [CommandType.getExpire, "GETEX"],
  [CommandType.jsonEdit, "an edit of a JSON value"],
  [CommandType.jsonShrink, "an edit of a JSON value"],
  [CommandType.increment, "a counter (INCR)"],
  [CommandType.incrementExpiring, "a counter (INCR)"],
]);

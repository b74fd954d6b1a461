/**
 * Reads one page of a scan of a quorum bucket. It asks enough nodes that every partition has its level, and merges
 * their pages up to the key that all of them have reached. A scan repairs nothing, and shows no single moment. Main
 * thread only.
 */
import type { KeyBound } from "../../../core/key-bounds.ts";
import { compareBytes, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { encodeWhole } from "../../../core/bytes/message-fields.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import { resultBytes } from "../../../record/result-bytes.ts";
import type { Level } from "../../../core/levels.ts";
import { expiryIn, isLiveAt, isVersion, valueIn } from "../../../record/quorum-version-format.ts";
import type { EntriesResult, ErrorResult, Result, ScanEntry } from "../../../record/result.ts";
import type { BucketRef, Waiter } from "../../../cluster/api/request.ts";
import { ownedPage } from "./local-shard.ts";
import { Operation, type OperationRunner } from "./operation-runner.ts";
import { Poll } from "./poll.ts";
import { type Ask, AskKind, type ReplicaScan, SCAN } from "./replica-frame-format.ts";
import type { Quorum, RingBucket } from "../../../cluster/members/token-ring.ts";
import { ValueAccounts } from "./value-accounts.ts";

/** After a page without a visible key, the next one examines at least this many keys. */
const SEARCH_PAGE = { entriesMax: 512, bytesMax: 128 * 1024 } as const;

export interface LiveEntry extends ScanEntry {
  /** Also known if the scan reads only keys. */
  readonly valueBytes: number;
}

export interface PageQuery {
  readonly scan: ReplicaScan;
  readonly level: Level;
  readonly account: MemoryAccount;
  /**
   * Makes the result from the visible keys. `lastKey` is the last key that was examined, or null at the end of the
   * range. If the function returns null, the scan continues behind that key.
   */
  resultOf(entries: readonly LiveEntry[], lastKey: Uint8Array | null): Result | null;
}

class ScanPoll extends Poll {
  /** The size of all pages. Those that have found no room are dropped. */
  byteCount = 0;
  hasRoom = true;
  readonly #accounts: ValueAccounts;
  readonly #pages: EntriesResult[] = [];
  readonly #ended: (pages: readonly EntriesResult[], failure: ErrorResult | null) => void;

  constructor(
    context: OperationRunner,
    quorum: Quorum,
    ask: Ask,
    accounts: ValueAccounts,
    ended: (pages: readonly EntriesResult[], failure: ErrorResult | null) => void,
  ) {
    super(context, quorum, ask);
    this.#accounts = accounts;
    this.#ended = ended;
  }

  protected answered(result: Result): void {
    if (result.kind !== "entries") return;
    this.byteCount += resultBytes(result);
    this.hasRoom &&= this.#accounts.takeForRead(this.byteCount);
    if (this.hasRoom) this.#pages.push(ownedPage(result));
  }

  protected ended(failure: ErrorResult | null): void {
    this.#ended(this.#pages.splice(0), failure);
  }
}

export class PageOperation extends Operation {
  readonly #query: PageQuery;
  readonly #accounts: ValueAccounts;
  #scan: ReplicaScan;

  /** The query must own its bytes. */
  constructor(context: OperationRunner, ref: BucketRef, query: PageQuery, waiter: Waiter, tag: number) {
    super(context, ref, waiter, tag);
    this.#query = query;
    this.#accounts = new ValueAccounts(this, query.account, context.accountOf(query.level));
    this.#scan = query.scan;
  }

  protected override release(): void {
    this.#accounts.end(this.hasFailed);
    super.release();
  }

  protected attempt({ id, owners }: RingBucket): void {
    const { context } = this;
    const scan = this.#scan;
    const madeMs = context.wallMs();
    const ask = {
      kind: AskKind.scan,
      epoch: context.ring.epoch,
      bucket: id,
      madeMs,
      key: EMPTY_BYTES,
      body: encodeWhole(SCAN, scan),
    };
    const accounts = this.#accounts;
    const poll = new ScanPoll(
      context,
      owners.quorum(scan.partition, this.#query.level),
      ask,
      accounts,
      (pages, failure) => {
        if (failure !== null) return this.fail(failure);
        if (!poll.hasRoom) return accounts.waitToRead(poll.byteCount);
        const { entries, lastKey } = merged(pages, this.#query.scan, context.expiryTimeMs());
        const result = this.#query.resultOf(entries, lastKey);
        if (result !== null) {
          accounts.delivered(resultBytes(result));
          return this.finish(result);
        }
        const behind: KeyBound = { key: lastKey!, isInclusive: false };
        this.#scan = { ...scan, ...SEARCH_PAGE, [scan.isReverse ? "upper" : "lower"]: behind };
        this.renewDeadline();
        this.start();
      },
    );
    poll.begin();
  }
}

function merged(
  pages: readonly EntriesResult[],
  { isReverse, keysOnly, entriesMax, bytesMax }: ReplicaScan,
  nowMs: number,
) {
  const order = (a: Uint8Array, b: Uint8Array): number => (isReverse ? compareBytes(b, a) : compareBytes(a, b));
  const ends = pages.flatMap(({ entries, isCut }) => (isCut ? entries.slice(-1) : [])).map(({ key }) => key);
  const endKey = ends.sort(order)[0] ?? null;
  // The winner of each key comes first.
  const all = pages
    .flatMap(({ entries }) => entries)
    .sort((a, b) => order(a.key, b.key) || compareBytes(b.value, a.value));
  const entries: LiveEntry[] = [];
  let lastKey: Uint8Array | null = null;
  let byteCount = 0;
  for (const { key, value: version, expiryMs: headerValueBytes } of all) {
    if (endKey !== null && order(key, endKey) > 0) break;
    if (lastKey !== null && compareBytes(key, lastKey) === 0) continue;
    if (entries.length > 0 && (entries.length >= entriesMax || byteCount >= bytesMax)) return { entries, lastKey };
    lastKey = key;
    if (!isVersion(version) || !isLiveAt(nowMs, version)) continue;
    const value = valueIn(version);
    entries.push({ key, expiryMs: expiryIn(version), value, valueBytes: keysOnly ? headerValueBytes : value.length });
    byteCount += key.length + value.length;
  }
  return { entries, lastKey: endKey };
}

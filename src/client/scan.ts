/**
 * Scans a bucket: the node sends pages as long as it has credits, and gets one more for each consumed page. If the
 * connection is lost, another node continues after the last returned entry.
 */
import { compareBytes, concatBytes, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import type { EnvelopeError } from "../core/errors.ts";
import { NO_PARTITIONS } from "../core/levels.ts";
import { SCANS_OF_CONNECTION_MAX } from "../wire/binary-format.ts";
import type { ScanReplyEntry } from "../wire/binary-messages.ts";
import type { BinaryReply } from "../wire/binary-reply-format.ts";
import type { ScanAtRequest, ScanBound, ScanRequest } from "../wire/binary-request-format.ts";
import { TUPLE_ESCAPE } from "../core/text/tuple-format.ts";
import type { RetryingCaller } from "./transport/retrying-caller.ts";
import type { Channel } from "./transport/channel.ts";
import type { ScanOptions } from "./database.ts";
import { InvalidArgumentError, OverloadedError, ProtocolError } from "./errors.ts";
import { rangeKey } from "./keys.ts";
import type { CallDeadline } from "./transport/call-deadline.ts";
import { deadlineError, judge, type Outcome } from "./transport/retry-policy.ts";

/** Pages in flight or waiting to be consumed. */
const PAGES_AHEAD = 2;

type AnyScan = ScanRequest | ScanAtRequest;
type Page = Extract<BinaryReply, { type: "page" }>;

/** Finishes all entries of a page at once. Null leaves them as they are stored. */
export type PageDecoder<Decoded> = (entries: readonly ScanReplyEntry[]) => readonly Decoded[] | null;

/** Each key is a copy; values may be views of a frame. */
export async function* scanPages<Decoded = never>(
  caller: RetryingCaller,
  request: AnyScan,
  options: ScanOptions,
  decode?: PageDecoder<Decoded>,
): AsyncGenerator<readonly (ScanReplyEntry | Decoded)[], void, undefined> {
  const walk = new Walk(caller, request, options);
  try {
    for (let page = await walk.next(); page !== null; page = await walk.next()) {
      yield decode?.(page.entries) ?? page.entries.map(withOwnKey);
    }
  } finally {
    walk.end();
  }
}

function withOwnKey(entry: ScanReplyEntry): ScanReplyEntry {
  const { key, expiryMs, value, version, keyType } = entry;
  return (version ?? keyType) === undefined ? { key: key.slice(), expiryMs, value } : { ...entry, key: key.slice() };
}

class Walk {
  readonly #caller: RetryingCaller;
  readonly #options: ScanOptions;
  #request: AnyScan;
  #stream: PageStream | null = null;
  #isOver = false;

  constructor(caller: RetryingCaller, request: AnyScan, options: ScanOptions) {
    this.#caller = caller;
    this.#request = request;
    this.#options = options;
  }

  /** The next page; null at the end. Call it when the last page has been consumed. */
  async next(): Promise<Page | null> {
    if (this.#isOver) return null;
    const deadline = this.#caller.deadline(this.#options);
    try {
      const page = await this.#caller.openCalls.requesting(this.#page(deadline));
      this.#passed(page);
      return page;
    } finally {
      deadline.release();
    }
  }

  end(): void {
    this.#isOver = true;
    this.#stream?.end();
    this.#stream = null;
  }

  async #page(deadline: CallDeadline): Promise<Page> {
    let avoided: Channel | null = null;
    let last: EnvelopeError | null = null;
    const { nodes, routes } = this.#caller;
    const isQuorum = routes.isQuorum(this.#request.bucket);
    const refusers = new Set<string>();
    let preferred: string | null = null;
    if (this.#stream === null)
      preferred = isQuorum ? nodes.nearNode() : nodes.forQueries(routes.leaderOfAll(this.#request.bucket));
    for (let attempt = 0; ; attempt++) {
      const stream: PageStream = this.#stream ?? (await this.#open(preferred, avoided, deadline));
      const outcome = await stream.next(deadline);
      if (outcome === null) throw deadlineError(deadline, false, last);
      const verdict = judge(outcome, true);
      if (verdict.kind === "done") return pageOf(verdict.reply);
      this.#stream = null;
      if (verdict.kind === "failed") throw verdict.error;
      last = verdict.error;
      avoided = stream.channel;
      preferred = isQuorum ? nodes.nearNode() : null;
      if (isQuorum && last.code === "NO_QUORUM") {
        preferred = await nodes.otherThan(refusers.add(avoided.node), deadline);
        if (preferred === null) throw last;
      } else await deadline.sleep(nodes.pauseMs(attempt));
    }
  }

  async #open(preferred: string | null, avoided: Channel | null, deadline: CallDeadline): Promise<PageStream> {
    if (this.#caller.isClosed) throw this.#caller.closedError();
    const { nodes, settings } = this.#caller;
    const queue = ScanQueue.of(nodes);
    for (;;) {
      const channel =
        (preferred === null ? null : nodes.channelThat((other) => other.node === preferred && hasRoom(other))) ??
        nodes.channelThat((other) => other !== avoided && hasRoom(other)) ??
        // The node may still be busy with a scan that has just been closed here.
        nodes.channelThat(hasRoom) ??
        (await this.#caller.channel(null, avoided, deadline).catch((cause: unknown) => {
          // Pass the wake-up on, because this scan may have been woken for a slot that it does not take.
          queue.wakeOne();
          throw cause;
        }));
      // A slot may have become free during the wait for a channel.
      const free = hasRoom(channel) ? channel : nodes.channelThat(hasRoom);
      if (free !== null) {
        const request = this.#caller.leveledFor(free, this.#request, false);
        this.#stream = new PageStream(free, request, deadline.traceparent, queue);
        return this.#stream;
      }
      await queue.wait(deadline, settings.waitingMax);
    }
  }

  /** Remembers where another node would have to continue. */
  #passed({ entries, isLast }: Page): void {
    const key = entries.at(-1)?.key.slice();
    const rest = key === undefined ? this.#request : restOfScan(this.#request, key, entries.length);
    if (isLast) this.#stream = null;
    if (isLast || rest === null) this.end();
    else this.#request = rest;
  }
}

/**
 * The scan that continues after `count` entries and the key `lastKey`. Null without such a key, or if the limit is
 * reached.
 */
export function restOfScan<Scan extends AnyScan>(scan: Scan, lastKey: Uint8Array | null, count: number): Scan | null {
  if (lastKey === null || (scan.limit > 0 && count >= scan.limit)) return null;
  const bound: ScanBound = { key: lastKey, isInclusive: false };
  const limit = scan.limit === 0 ? 0 : scan.limit - count;
  return scan.isReverse ? { ...scan, limit, upper: bound } : { ...scan, limit, lower: bound };
}

/** The scans that wait because the limit of open scans is reached. */
export class ScanQueue {
  static readonly #ofOwner = new WeakMap<object, ScanQueue>();
  readonly #waiters = new Set<(isWoken: true) => void>();

  /** `owner`: the object whose scans share a limit. */
  static of(owner: object): ScanQueue {
    const queue = ScanQueue.#ofOwner.get(owner) ?? new ScanQueue();
    ScanQueue.#ofOwner.set(owner, queue);
    return queue;
  }

  /**
   * Resolves when a scan has ended. Rejects at the deadline, because then the program has probably left its scans open.
   */
  async wait(deadline: CallDeadline, waitingMax: number): Promise<void> {
    if (this.#waiters.size >= waitingMax) throw tooManyScans();
    let waiter: ((isWoken: true) => void) | null = null;
    const isWoken = await deadline.until<true>((finish) => {
      waiter = finish;
      this.#waiters.add(finish);
    });
    if (isWoken !== null) return;
    // A wake-up that came together with the deadline belongs to the next waiter.
    if (waiter === null || !this.#waiters.delete(waiter)) this.wakeOne();
    throw deadline.over === "abort" ? deadlineError(deadline, false, null) : tooManyScans();
  }

  wakeOne(): void {
    const [first] = this.#waiters;
    if (first !== undefined && this.#waiters.delete(first)) first(true);
  }
}

function tooManyScans(): EnvelopeError {
  const limit = `${SCANS_OF_CONNECTION_MAX} scans are open, as many as a connection may have`;
  return new OverloadedError(`${limit}; leave a loop, or call \`return()\` of an iterator, before the next one`);
}

const openScans = new WeakMap<Channel, number>();

function hasRoom(channel: Channel): boolean {
  return (openScans.get(channel) ?? 0) < SCANS_OF_CONNECTION_MAX;
}

/** The pages of one scan on one channel, in order. */
class PageStream {
  readonly channel: Channel;
  readonly #id: number;
  readonly #queue: ScanQueue;
  readonly #outcomes: Outcome[] = [];
  #deliver: ((outcome: Outcome) => void) | null = null;
  /** True if the last returned page has not been replaced by a credit yet. */
  #isOwed = false;

  #isOver = false;

  constructor(channel: Channel, request: AnyScan, traceparent: string | undefined, queue: ScanQueue) {
    this.#queue = queue;
    this.channel = channel;
    openScans.set(channel, (openScans.get(channel) ?? 0) + 1);
    this.#id = channel.send(request, {
      traceparent,
      replied: (reply) => this.#take({ kind: "reply", reply }),
      lost: (reason, wasSent) => this.#take({ kind: "lost", reason, wasSent }),
    });
  }

  /** Null after the timeout. */
  async next(deadline: CallDeadline): Promise<Outcome | null> {
    if (deadline.over !== null) return null;
    if (this.#isOwed) this.channel.grant(this.#id, 1);
    this.#isOwed = true;
    const ready = this.#outcomes.shift();
    if (ready !== undefined) return ready;
    const outcome = await deadline.until<Outcome>((finish) => {
      this.#deliver = finish;
    });
    this.#deliver = null;
    return outcome;
  }

  end(): void {
    this.channel.drop(this.#id);
    this.#over();
  }

  #over(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    openScans.set(this.channel, (openScans.get(this.channel) ?? 1) - 1);
    this.#queue.wakeOne();
  }

  #take(outcome: Outcome): void {
    if (outcome.kind === "lost" || outcome.reply.type !== "page" || outcome.reply.isLast) this.#over();
    if (this.#deliver === null) this.#outcomes.push(outcome);
    else {
      this.#deliver(outcome);
      this.#deliver = null;
    }
  }
}

function pageOf(reply: BinaryReply): Page {
  if (reply.type === "page") return reply;
  throw new ProtocolError(`the node answers a scan with ${reply.type}`);
}

export function wireScan(bucket: string, options: ScanOptions): ScanRequest {
  const { prefix, start, end, reverse, limit, keysOnly } = options;
  if (options.partition !== undefined) throw new InvalidArgumentError(NO_PARTITIONS);
  if (limit !== undefined && (!Number.isSafeInteger(limit) || limit < 1)) {
    throw new InvalidArgumentError("limit is a whole number from 1");
  }
  const first = prefix === undefined ? EMPTY_BYTES : rangeKey(prefix);
  // The bytes of ["a"] also begin those of ["a\0"], where they are followed by the escape.
  const ends = Array.isArray(prefix) ? [concatBytes([first, Uint8Array.of(TUPLE_ESCAPE)])] : [];
  const [upper] = end === undefined ? ends : [rangeKey(end), ...ends].sort(compareBytes);
  return {
    type: "scan",
    deadlineMs: 0,
    bucket,
    prefix: first,
    lower: start === undefined ? null : { key: rangeKey(start), isInclusive: true },
    upper: upper === undefined ? null : { key: upper, isInclusive: false },
    isReverse: Boolean(reverse),
    keysOnly: Boolean(keysOnly),
    limit: limit ?? 0,
    pageEntries: 0,
    credits: PAGES_AHEAD,
  };
}

/**
 * The end of one feed in one shard as this node knows it, and the reads of that feed. Reads are linearizable; a few run at a time,
 * which bounds their memory. Main thread only.
 */
import type { FeedRequest } from "../../bridge/shard-protocol.ts";
import { ByteReader } from "../../core/byte-reader.ts";
import { EMPTY_BYTES } from "../../core/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Clock } from "../../env/clock.ts";
import { FEED_PAGE, type FeedPage } from "../../record/feed-format.ts";
import type { Result } from "../../record/result.ts";
import type { Dispatcher } from "../dispatcher.ts";
import { EMPTIED } from "./token-format.ts";

const READS_MAX = 4;
/** Each attempt waits for a leader. After the last one the watch fails, and its client tries another node. */
const ATTEMPTS_MAX = 4;
const RETRY_MS = 100;

type Query = Omit<FeedRequest, "type" | "bucket">;

export const HEAD_QUERY: Query = { after: null, prefix: EMPTY_BYTES, isExact: false, withPrevious: false };
export const SWITCHED_OFF = "`changes` was switched off meanwhile; read the keys again and watch from now";

export interface FeedRead {
  readonly query: Query;
  /** The page is valid during the call. */
  done(page: FeedPage | EnvelopeError): void;
}

export class FeedTail {
  readonly shard: number;
  readonly epoch: number;
  /** Every change up to this sequence has been offered to the watches that it may concern. */
  position: number;
  /** The head at the last check. */
  checkedHead = 0;
  isChecking = false;
  readonly #bucket: number;
  readonly #dispatcher: Dispatcher;
  readonly #clock: Clock;
  readonly #queue = new Set<FeedRead>();
  #openCount = 0;
  #isStarting = false;

  constructor(shard: number, { bucket, epoch, head }: FeedPage, dispatcher: Dispatcher, clock: Clock) {
    this.shard = shard;
    this.epoch = epoch;
    this.position = head;
    this.#bucket = bucket;
    this.#dispatcher = dispatcher;
    this.#clock = clock;
  }

  read(read: FeedRead): void {
    this.#queue.add(read);
    this.#startReads();
  }

  /** Has no effect on a read that has begun. */
  cancel(read: FeedRead): void {
    this.#queue.delete(read);
  }

  /** A refusal may come during the call. It continues this loop instead of starting another one. */
  #startReads(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const read of this.#queue) {
      if (this.#openCount >= READS_MAX) break;
      this.#queue.delete(read);
      this.#openCount += 1;
      this.#attempt(read, 1);
    }
    this.#isStarting = false;
  }

  #attempt(asked: FeedRead, attempt: number): void {
    const read = { type: "feed", bucket: this.#bucket, ...asked.query } as const;
    this.#dispatcher.submitOwn(this.shard, { kind: "read", read }, (result) => {
      const page = this.#pageOf(result);
      if (page instanceof EnvelopeError && page.code !== "HISTORY_GONE" && attempt < ATTEMPTS_MAX) {
        this.#clock.after(RETRY_MS * attempt, () => this.#attempt(asked, attempt + 1));
        return;
      }
      this.#openCount -= 1;
      asked.done(page);
      this.#startReads();
    });
  }

  #pageOf(result: Result): FeedPage | EnvelopeError {
    if (result.kind === "error" && result.code === "FENCED") return new EnvelopeError("HISTORY_GONE", EMPTIED);
    const page = feedPageOf(result);
    const wasOff = page instanceof EnvelopeError ? page.code === "INVALID_ARGUMENT" : page.epoch !== this.epoch;
    return wasOff ? new EnvelopeError("HISTORY_GONE", SWITCHED_OFF) : page;
  }
}

export function feedPageOf(result: Result): FeedPage | EnvelopeError {
  if (result.kind === "error") return new EnvelopeError(result.code, result.message);
  const bytes = result.kind === "bytes" ? result.bytes : EMPTY_BYTES;
  try {
    return FEED_PAGE.read(new ByteReader("PROTOCOL", "a page of changes").over(bytes));
  } catch (cause) {
    if (cause instanceof EnvelopeError) return cause;
    throw cause;
  }
}

/** The counters of the client port, for INFO. Main thread only. */
import type { Result } from "../../record/result.ts";

/** Only DEBUG ERROR can produce more distinct words than this. */
const ERROR_WORDS_MAX = 128;
const SAMPLE_MS_MIN = 1_000;

type Counts = readonly [commands: number, receivedBytes: number, sentBytes: number];

export class Traffic {
  readonly startedMs: number;
  receivedBytes = 0;
  sentBytes = 0;
  /** Replies that are errors. */
  errorCount = 0;
  /** The number of error replies, by their first word. */
  readonly errors = new Map<string, number>();
  acceptedCount = 0;
  refusedCount = 0;
  /** Clients cut off because they did not read their replies for too long. */
  slowReaderCount = 0;
  /** The clients that watch keys for a transaction now. */
  watchingCount = 0;
  /** Keys that the reads of Redis clients have found, and have not found. */
  hitCount = 0;
  missCount = 0;
  /** The number of RANDOMKEY commands so far. */
  samplesAsked = 0;
  /** The commands of closed connections, minus all commands before the last reset of the counters. */
  pastCommandCount = 0;
  /** All connections of the HTTP port, and those of them that count towards `connectionsMax`. */
  httpConnectionCount = 0;
  otherConnectionCount = 0;
  #sample: { readonly ms: number; readonly counts: Counts; readonly rates: Counts };

  constructor(startedMs: number) {
    this.startedMs = startedMs;
    this.#sample = { ms: startedMs, counts: [0, 0, 0], rates: [0, 0, 0] };
  }

  /** The rates per second since the previous sample. Within a second of that one, it returns the same again. */
  sampleRates(nowMs: number, commandCount: number): Counts {
    const { ms, counts: earlier, rates } = this.#sample;
    if (nowMs - ms < SAMPLE_MS_MIN) return rates;
    const counts = [commandCount, this.receivedBytes, this.sentBytes] as const;
    // A reset may have lowered the counters.
    const rate = (at: 0 | 1 | 2): number => (1000 * Math.max(0, counts[at] - earlier[at])) / (nowMs - ms);
    this.#sample = { ms: nowMs, counts, rates: [rate(0), rate(1), rate(2)] };
    return this.#sample.rates;
  }

  /** Takes the result of a read of one key. As in Redis, a key of the wrong type is a hit. */
  noteLookUp(result: Result): void {
    if (result.kind === "nil") this.missCount += 1;
    else if (result.kind !== "error" || result.code === "WRONGTYPE") this.hitCount += 1;
  }

  /** `text`: of the reply, without its minus. */
  noteError(text: string): void {
    this.errorCount += 1;
    const [word = ""] = text.split(" ", 1);
    const count = this.errors.get(word) ?? 0;
    if (count > 0 || this.errors.size < ERROR_WORDS_MAX) this.errors.set(word, count + 1);
  }

  /** Implements CONFIG RESETSTAT. `acceptedCount` is not reset, because it numbers the connections. */
  reset(): void {
    this.receivedBytes = 0;
    this.sentBytes = 0;
    this.errorCount = 0;
    this.errors.clear();
    this.refusedCount = 0;
    this.hitCount = 0;
    this.missCount = 0;
  }
}

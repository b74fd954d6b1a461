/**
 * Sends traced operations to a collector, in batches, one request at a time. A slow or absent collector never delays a
 * client: operations beyond the queue's limit and those of a failed request are dropped and counted. Main thread only.
 */
import { RepeatedLine } from "../../core/text/repeated-line.ts";
import type { TraceContext } from "../../core/reports/trace-context.ts";
import type { Clock, Timer } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { encodeSpans, type SpanSource, type TracedOperation } from "./otlp-format.ts";

export const QUEUED_OPERATIONS_MAX = 4096;
const BATCH_OPERATIONS_MAX = 256;
const GATHER_MS = 200;
const PAUSE_AFTER_FAILURE_MS = 2_000;
const CLOSE_MS_MAX = 500;

/** Resolves to the reason of a failure, or null. Never rejects. */
type Post = (json: string) => Promise<string | null>;

export class SpanExport {
  /** Counts operations, not spans. */
  readonly counts = { exported: 0, dropped: 0 };
  readonly #source: SpanSource;
  readonly #post: Post;
  readonly #clock: Clock;
  readonly #failureLine: RepeatedLine;
  readonly #queue: TracedOperation[] = [];
  /** Not null while a request is planned or under way. */
  #timer: Timer | null = null;
  #sending: Promise<unknown> = Promise.resolve();

  constructor(source: SpanSource, post: Post, clock: Clock, log: Logger) {
    this.#source = source;
    this.#post = post;
    this.#clock = clock;
    this.#failureLine = new RepeatedLine(clock, log, "warn", "spans could not be exported");
  }

  add(trace: TraceContext, error: string | null, operation: TracedOperation["operation"]): void {
    if (this.#queue.length === QUEUED_OPERATIONS_MAX) this.counts.dropped += 1;
    else this.#queue.push({ trace, error, operation });
    if (this.#timer === null) this.#sendAfter(GATHER_MS);
  }

  /** Sends the rest, but does not wait long for the collector. */
  async close(): Promise<void> {
    this.#timer?.cancel();
    const sent = Promise.all([this.#sending, this.#send(this.#queue.splice(0))]);
    await Promise.race([sent, new Promise<void>((resolve) => this.#clock.after(CLOSE_MS_MAX, resolve))]);
  }

  #sendAfter(ms: number): void {
    this.#timer = this.#clock.after(ms, () => {
      this.#sending = this.#sendBatch();
    });
  }

  async #sendBatch(): Promise<void> {
    const isSent = await this.#send(this.#queue.splice(0, BATCH_OPERATIONS_MAX));
    const left = this.#queue.length;
    if (!isSent) this.#sendAfter(PAUSE_AFTER_FAILURE_MS);
    else if (left > 0) this.#sendAfter(left < BATCH_OPERATIONS_MAX ? GATHER_MS : 0);
    else this.#timer = null;
  }

  async #send(batch: readonly TracedOperation[]): Promise<boolean> {
    if (batch.length === 0) return true;
    const why = await this.#post(encodeSpans(this.#source, batch));
    this.counts[why === null ? "exported" : "dropped"] += batch.length;
    if (why !== null) this.#failureLine.write({ why });
    return why === null;
  }
}
